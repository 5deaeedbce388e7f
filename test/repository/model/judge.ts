// Takes the steps of a sequence in a world, and checks the promises of a repository after each. It knows only what the
// clients were told and what the tool has reported, and nothing about how the tool decides.
import assert from 'node:assert/strict';
import { readCatalog } from '../../../src/engine/workflows/repository/catalog.ts';
import { FORMAT_MARK } from '../../../src/engine/workflows/repository/format-mark.ts';
import type { Target } from '../../../src/engine/workflows/repository/history/target.ts';
import { readObject } from '../../../src/engine/workflows/repository/object-store.ts';
import { withoutSuffix } from '../../../src/engine/workflows/repository/record.ts';
import { drawSteps, type Step } from './steps.ts';
import type { Outcome, Restored, World } from './world.ts';

type StepOf<Kind extends Step['kind']> = Extract<Step, { kind: Kind }>;

/** How often each promise was put to the test. */
export type Counts = Record<string, number>;

const isPrefix = (keys: readonly string[], of: readonly string[]): boolean => keys.every((key, at) => of[at] === key);
const hasRule = (restored: Restored, ...rules: string[]): boolean =>
  restored.keys !== null && restored.findings.some(({ rule }) => rules.includes(rule));

export async function runSequence(seed: number, world: World, counts: Counts, log?: (line: string) => void) {
  const judge = new Judge(world, counts);
  try {
    for (const [at, step] of drawSteps(seed).entries()) {
      log?.(`${at} ${JSON.stringify(step)}`);
      await judge.take(step).catch((error: Error) => {
        error.message = `seed ${seed}, step ${at} (${step.kind}): ${error.message}`;
        throw error;
      });
    }
  } finally {
    await world.end();
  }
}

class Judge {
  /** The keys of the running cluster, and those that each earlier one had at its end. */
  private keys: string[] = [];
  private readonly earlierClusters: string[][] = [];
  private written = 0;
  /** What the tool last reported as backed up. */
  private acknowledged: { keys: string[]; index: number } | null = null;
  private readonly moments: { atMs: number; keys: string[]; isShipped: boolean }[] = [];
  private readonly lost = new Map<string, Buffer>();
  /** Set from the loss of an object until it is put back or a new backup is complete. */
  private mayLack = false;
  /** Set if the operator had unexplained objects removed while something was lost. */
  private wasDiscarded = false;
  private hasLost = false;
  private isUnchecked = false;
  private isShipping = false;
  private hasWrongClock = false;
  /** Set if a new cluster had the ids and exactly the position of the old one, which no snapshot can show. */
  private hadTwin = false;
  /** Set while the newest backup is of such a cluster. Only their times then order the snapshots of the two. */
  private endsWithTwin = false;
  /** How often the cluster had been replaced when the tool last reported a backup. */
  private replacementsSeen = 0;
  private isEmptySuccessor = false;
  /** Set if such a successor has passed for the old cluster. A shipper compares their entries, and may still refuse it. */
  private hasPassedForOld = false;
  private isRefused = false;
  /** Set while the cluster is one that the tool has made from the backups, or that they have taken. */
  private mustBeAccepted = false;
  /** Set if the tool has made the cluster, and has recorded that. */
  private isRecorded = false;
  /** Set while the cluster was founded anew, and something shows that. */
  private mustBeRefused = false;
  private mustNameReplacement = false;

  constructor(
    private readonly world: World,
    private readonly counts: Counts,
  ) {}

  async take(step: Step): Promise<void> {
    await this.act(step);
    await this.noteMoment();
    await this.checkNewest();
    this.count(step.kind);
  }

  private async noteMoment(): Promise<void> {
    await this.catchUp();
    await this.world.pause();
    this.moments.push({
      atMs: this.world.nowMs(),
      keys: [...this.keys],
      isShipped: this.isShipping && !this.isRefused,
    });
    await this.world.pause();
  }

  private count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  private async act(step: Step): Promise<unknown> {
    const { world } = this;
    if ('clockErrorMs' in step && step.clockErrorMs !== 0) this.hasWrongClock = true;
    switch (step.kind) {
      case 'write':
        return this.write(step.count);
      case 'save':
        return this.note(await world.save(step));
      case 'save-lagging':
        return this.saveLagging(step);
      case 'follow':
        if (!this.isShipping) await world.startShipper(step.clockErrorMs);
        return (this.isShipping = true);
      case 'stop':
        if (this.isShipping) await world.stopShipper(step.isKilled);
        return (this.isShipping = false);
      case 'outage':
        return this.outage(step);
      case 'cut-off':
        return this.cutOff(step);
      case 'unmount':
        return this.unmount(step);
      case 'compact':
        return world.compact();
      case 'restore-and-continue':
        return this.restoreAndContinue(step);
      case 'wipe':
        await world.replaceCluster('nothing', false);
        this.replaceKeys([]);
        this.isEmptySuccessor = true;
        return this.write(step.count);
      case 'create-again':
        return this.createAgain(step);
      case 'rewind':
        return this.rewind(step);
      case 'wrong-clock':
        return this.writeWithWrongClock(step);
      case 'override':
        return this.override();
      case 'lose':
        return this.lose(step);
      case 'put-back':
        return this.putBack();
      case 'prune':
        return this.prune(step);
      case 'restore-before':
        return this.checkBefore(step.share);
    }
  }

  private async write(count: number): Promise<void> {
    const keys = Array.from({ length: count }, () => `k${String(++this.written).padStart(4, '0')}`);
    await this.world.write(keys);
    this.keys.push(...keys);
  }

  private replaceKeys(keys: string[]): void {
    this.earlierClusters.push(this.keys);
    this.keys = [...keys];
    [this.mustBeAccepted, this.mustBeRefused, this.isRecorded, this.hasPassedForOld] = [false, false, false, false];
  }

  private async override(): Promise<void> {
    [this.isRefused, this.isEmptySuccessor, this.mustBeRefused, this.hasPassedForOld] = [false, false, false, false];
    await this.note(await this.world.save({ overrides: ['other-cluster'] }));
  }

  private async createAgain({ count, hasNewIds }: StepOf<'create-again'>): Promise<void> {
    const { world, acknowledged } = this;
    if (world.createAgain === undefined) return;
    const isWatched = this.isShipping && !this.isRefused && (acknowledged?.keys.length ?? 0) >= 10;
    const keepsIds = await world.createAgain(hasNewIds);
    this.replaceKeys([]);
    this.isEmptySuccessor = true;
    // With the old ids, only somebody who looks before it has overtaken the old cluster can tell them apart.
    this.mustBeRefused = acknowledged !== null && this.lost.size === 0 && (!keepsIds || isWatched);
    if (isWatched) await this.catchUp();
    await this.write(count);
  }

  private async rewind({ share, count, hasRepository, isUndone }: StepOf<'rewind'>): Promise<void> {
    const { world } = this;
    const keys = world.rewind && (await this.restoreListed(share));
    if (keys === undefined) return;
    const [before, wasAccepted] = [this.keys, this.mustBeAccepted];
    const undo = await world.rewind!(hasRepository);
    const takeOver = async (kept: string[], mustBeAccepted: boolean): Promise<void> => {
      this.replaceKeys(kept);
      [this.isEmptySuccessor, this.mustBeAccepted] = [false, mustBeAccepted && this.lost.size === 0];
      this.isRecorded = this.mustBeAccepted;
      // The record admits these servers again, although nobody has looked yet.
      this.isRefused &&= !this.isRecorded;
      await this.write(count);
      await this.catchUp();
      if (this.isShipping && this.mustBeAccepted) this.count('changes that a shipper has followed');
    };
    await takeOver(keys, true);
    if (!isUndone) return;
    await undo();
    await takeOver(before, wasAccepted);
  }

  private async writeWithWrongClock({ clockErrorMs, count, isCorrected }: StepOf<'wrong-clock'>): Promise<void> {
    const { world } = this;
    world.setShipperClocks?.(clockErrorMs);
    await this.write(count);
    await this.noteMoment();
    await this.write(count);
    await this.catchUp();
    if (isCorrected) world.setShipperClocks?.(0);
  }

  private async catchUp(): Promise<void> {
    if (!this.isShipping) return;
    const outcome = await this.world.catchUp(this.isUnchecked);
    this.isUnchecked = false;
    assert.notEqual(outcome, 'failed', 'no shipper has caught up');
    await this.note(outcome);
  }

  private async note(outcome: Outcome): Promise<void> {
    const before = this.acknowledged;
    assert.notEqual(outcome, 'failed');
    if (outcome === 'refused') {
      assert.ok(this.isRefused || this.earlierClusters.length > 0, 'the only cluster was refused');
      assert.ok(!this.mustBeAccepted, 'the backups have refused their own cluster');
      this.isRefused = true;
      return this.count('refusals');
    }
    assert.ok(!(this.isRefused && this.isEmptySuccessor) || (await this.hasLostAll()), 'a refusal has ended by itself');
    assert.ok(!this.mustBeRefused, 'a cluster that was created again was accepted');
    const isFarBehind = before !== null && before.keys.length >= 20 && this.keys.length <= 2;
    const isOther = before !== null && !isPrefix(before.keys, this.keys);
    if (this.isEmptySuccessor && isOther && this.lost.size === 0)
      assert.ok(!isFarBehind, 'an empty cluster was accepted');
    const index = await this.world.index();
    // A restored cluster that has overtaken the old one can look like its continuation.
    if (isOther && (index < before.index || this.isRecorded) && this.lost.size === 0) this.mustNameReplacement = true;
    const [newest] = (await readCatalog(this.world.store)).timelines;
    assert.ok(this.hasLost || newest!.number <= this.earlierClusters.length + 1, 'one cluster has two timelines');
    const wasReplaced = isOther || this.earlierClusters.length > this.replacementsSeen;
    this.replacementsSeen = this.earlierClusters.length;
    this.hadTwin ||= wasReplaced && index === before?.index && !this.isShipping;
    this.endsWithTwin = index === before?.index && (wasReplaced || this.endsWithTwin);
    this.acknowledged = { keys: [...this.keys], index };
    this.hasPassedForOld = !this.isShipping && (this.hasPassedForOld || (this.isEmptySuccessor && isOther));
    [this.mayLack, this.isRefused, this.isEmptySuccessor] = [false, false, false];
    this.mustBeAccepted = this.lost.size === 0 && !this.hasPassedForOld;
  }

  /** Whether the repository had nothing left that names a cluster, before it took the last snapshot. */
  private async hasLostAll(): Promise<boolean> {
    const [newest, earlier] = (await readCatalog(this.world.store)).timelines;
    return this.lost.size > 0 && earlier === undefined && newest!.number > 1;
  }

  private assertOnceHeld(keys: readonly string[]): void {
    const isReal = [this.keys, ...this.earlierClusters].some((cluster) => isPrefix(keys, cluster));
    assert.ok(isReal, `the restore gives a state that no cluster ever had: ${keys.join(' ')}`);
  }

  /** A restore returns every write that the repository has acknowledged, or says what is missing. */
  private async checkNewest(): Promise<void> {
    if (this.acknowledged === null) return;
    const restored = await this.world.restore({});
    if (restored.keys !== null) this.assertOnceHeld(restored.keys);
    if (restored.keys !== null && isPrefix(this.acknowledged.keys, restored.keys)) {
      if (this.mustNameReplacement && !this.mayLack) {
        assert.ok(hasRule(restored, 'history-replaced'), 'the restore does not say that the cluster was replaced');
        this.count('restores that name a replacement');
      }
      return this.count('complete restores');
    }
    if (restored.keys !== null && this.endsWithTwin && this.hasWrongClock)
      return this.count('twins in the wrong order');
    const result = restored.keys === null ? restored.error : `${restored.keys.length} keys`;
    assert.ok(this.mayLack, `nothing is lost, and a restore of ${this.acknowledged.keys.length} keys gives ${result}`);
    const isSaid =
      restored.keys === null ||
      hasRule(restored, 'entries-missing', 'earlier-history') ||
      restored.findings.some(({ file }) =>
        [...this.lost.keys()].some((name) => withoutSuffix(name) === withoutSuffix(file ?? '')),
      );
    assert.ok(
      isSaid,
      `the restore gives ${result} of ${this.acknowledged.keys.length}, and does not say what is missing`,
    );
    this.count('restores that say what is missing');
  }

  private async checkBefore(share: number): Promise<void> {
    const moment = this.moments[Math.floor(share * this.moments.length)]!;
    const restored = await this.world.restore({ beforeMs: moment.atMs });
    if (restored.keys === null && restored.offers !== undefined) return this.checkOffers(restored.offers);
    if (restored.keys === null) return this.count('times refused');
    this.assertOnceHeld(restored.keys);
    if (this.hadTwin) return;
    assert.ok(
      !isPrefix(moment.keys, restored.keys.slice(0, -1)) || restored.keys.length === 0,
      'the restore to a time keeps later writes',
    );
    // A warning is no excuse for dropping writes that a shipper had stored by then.
    if (hasRule(restored, 'time-imprecise') && !(moment.isShipped && !this.hasLost))
      return this.count('times with a warning');
    assert.deepEqual(restored.keys, moment.keys, 'the restore to a time gives another state');
    this.count(this.hasWrongClock ? 'times reached despite a wrong clock' : 'times reached');
  }

  private async checkOffers(offers: readonly Target[]): Promise<void> {
    assert.ok(this.hasWrongClock || this.hadTwin, 'a time is in doubt, although no clock was wrong');
    for (const offer of this.mayLack || this.lost.size > 0 ? [] : offers)
      assert.notEqual((await this.world.restore(offer)).keys, null, `${JSON.stringify(offer)} is offered in vain`);
    this.count('times in doubt');
  }

  private async saveLagging({ count }: StepOf<'save-lagging'>): Promise<void> {
    const frozen = { keys: [...this.keys], index: await this.world.index() };
    const findings = await this.world.saveLagging(() => this.write(count).then(() => this.catchUp()));
    assert.notDeepEqual(findings, [], 'the snapshot of a member without a majority has no warning');
    const isCounted = findings?.every(({ rule }) => rule !== 'snapshot-unplaced') === true;
    const wasReplaced = this.earlierClusters.length > this.replacementsSeen;
    this.hadTwin ||= isCounted && wasReplaced && frozen.index === this.acknowledged?.index;
    if (isCounted && !isPrefix(frozen.keys, this.acknowledged?.keys ?? [])) this.acknowledged = frozen;
    // In a disaster, no shipper is left to take a better snapshot afterwards.
    await this.checkNewest();
  }

  private async outage({ count, restartsShipper, losesAnswers }: StepOf<'outage'>): Promise<void> {
    const { world } = this;
    let writtenAtMs = 0;
    const claimedMs = await world.outage(losesAnswers, async () => {
      await this.write(count);
      writtenAtMs = world.nowMs();
      await world.pause();
      if (!this.isShipping || !restartsShipper) return;
      await world.stopShipper(true);
      await world.startShipper(0);
    });
    if (!this.hasWrongClock) assert.ok(claimedMs <= writtenAtMs, 'the metrics call a backup fresh that lacks writes');
  }

  private async cutOff({ count, hasStandby }: StepOf<'cut-off'>): Promise<void> {
    const { world } = this;
    if (!this.isShipping || this.isRefused || world.cutOffShippers === undefined) return;
    const cutAtMs = world.nowMs();
    let isCovered = false;
    const claimedMs = await world.cutOffShippers(
      () => this.write(count),
      async () => {
        // A shipper that has owed a snapshot gets it from the majority, with the writes that its member lacks.
        const { backups } = await readCatalog(world.store);
        const index = await world.index();
        isCovered = backups.some(
          ({ record }) => record.index >= index && Date.parse(record.completeAt ?? '') > cutAtMs,
        );
        if (!hasStandby) return;
        await world.startShipper(0);
        await this.catchUp();
        this.count('takeovers from a member that is cut off');
      },
    );
    if (!this.hasWrongClock && !isCovered)
      assert.ok(claimedMs <= cutAtMs, 'a member that is cut off vouches for the backup');
  }

  private async unmount({ count }: StepOf<'unmount'>): Promise<void> {
    const { world } = this;
    if (!this.isShipping || world.unmount === undefined) return;
    const goneAtMs = world.nowMs();
    const { claimedMs, written } = await world.unmount(() => this.write(count));
    assert.deepEqual(written, [], 'a shipper has begun another repository');
    if (!this.hasWrongClock) assert.ok(claimedMs <= goneAtMs, 'a shipper vouches for a repository that is gone');
  }

  /** Restores an entry of the newest range, and returns its keys. */
  private async restoreListed(share: number): Promise<string[] | undefined> {
    const range = (await readCatalog(this.world.store)).timelines[0]?.ranges[0];
    if (range === undefined) return undefined;
    const until = range.to.index - Math.floor(Math.max(0, share - 0.3) * (range.to.index - range.from.index));
    const restored = await this.world.restore({ until });
    if (restored.keys === null) assert.fail(`entry ${until} is listed, and cannot be restored: ${restored.error}`);
    this.assertOnceHeld(restored.keys);
    return restored.keys;
  }

  private async restoreAndContinue({ share, movesHost }: StepOf<'restore-and-continue'>): Promise<void> {
    const keys = await this.restoreListed(share);
    if (keys === undefined) return;
    await this.world.replaceCluster('restored', movesHost && this.isShipping);
    this.replaceKeys(keys);
    this.isEmptySuccessor = false;
    await this.write(1);
    await this.catchUp();
    // Most operators do what the refusal says.
    if (this.isRefused && this.written % 4 !== 0) await this.override();
  }

  /** Something has to show that an object existed, so a snapshot and its record are never both lost. */
  private async lose({ share, folder }: StepOf<'lose'>): Promise<void> {
    const { store } = this.world;
    const stems = new Set([...this.lost.keys()].map(withoutSuffix));
    const names: string[] = [];
    for (const each of folder === 'log' ? ['log', 'recent'] : [folder])
      for await (const { name } of store.list(each))
        if (!stems.has(withoutSuffix(name)) && name !== FORMAT_MARK.name) names.push(name);
    // The record sorts before its snapshot, and is to be chosen as often.
    const name = names[Math.max(0, Math.floor(share * names.length) - (this.written % 2))];
    if (name === undefined) return;
    this.lost.set(name, (await readObject(store, name, Infinity))!);
    await this.remove([name]);
    this.hasLost = true;
    [this.mayLack, this.isUnchecked, this.mustNameReplacement] = [true, true, false];
    // The lost object may be the only one that knows the cluster.
    [this.mustBeAccepted, this.mustBeRefused] = [false, false];
    await this.checkNewest();
  }

  private remove(names: readonly string[]): Promise<unknown> {
    return this.world.lose?.(names) ?? this.world.store.remove(names);
  }

  /** Whatever a prune did meanwhile, the newest state has to be whole again. */
  private async putBack(): Promise<void> {
    for (const [name, content] of this.lost)
      if ((await this.world.store.get(name)) === null) await this.world.store.put(name, [content]);
    this.lost.clear();
    this.mayLack &&= this.wasDiscarded;
    this.wasDiscarded &&= this.mayLack;
  }

  /** Prune never shrinks what the retention promises. */
  private async prune({ keep, share, failsAt, removesUnexplained, keepDaily }: StepOf<'prune'>): Promise<void> {
    const { world } = this;
    const first = share === undefined ? this.moments.length : Math.floor(share * this.moments.length);
    const period = this.hasWrongClock || removesUnexplained ? [] : this.moments.slice(first);
    const newest = (await readCatalog(world.store)).backups.filter(
      ({ defect, isUnplaced }) => defect === null && !isUnplaced,
    );
    const targets = [
      ...(removesUnexplained && this.lost.size > 0 ? [] : [{}]),
      ...world.sample(period).map(({ atMs }) => ({ beforeMs: atMs })),
      ...world.sample(newest.slice(0, keep ?? 0)).map(({ record, timeline }) => ({ until: record.index, timeline })),
    ];
    const restoreAll = async () => {
      const results: (string[] | null)[] = [];
      for (const target of targets) results.push((await world.restore(target)).keys);
      return results;
    };
    const before = await restoreAll();
    const keepWithinMs = share === undefined ? undefined : world.nowMs() - this.moments[first]!.atMs + world.slackMs;
    await world.prune({ keep, keepWithinMs, keepDaily, removesUnexplained }, failsAt);
    this.mustNameReplacement = false;
    this.wasDiscarded ||= removesUnexplained && this.lost.size > 0;
    for (const [at, keys] of (await restoreAll()).entries()) {
      if (before[at] === null) continue;
      assert.deepEqual(keys, before[at], `prune has changed the restore of ${JSON.stringify(targets[at])}`);
      this.count('states that prune kept');
    }
    if (!this.mayLack || this.wasDiscarded) return;
    // What could not be explained has to be there still, in case that the lost objects are found.
    const lost = new Map(this.lost);
    await this.putBack();
    await this.checkNewest();
    await this.remove([...lost.keys()]);
    for (const [name, content] of lost) this.lost.set(name, content);
    this.mayLack = true;
  }
}
