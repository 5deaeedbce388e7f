import fs from 'node:fs';
import path from 'node:path';
import type { MemberReport } from '../../src/engine/model/member-report.ts';
import type { PickReport } from '../../src/engine/model/pick-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { type Envelope, runJson } from '../helpers/cli.ts';
import { type Base, EARLY } from './base.ts';
import { type Behaviour, Cluster } from './cluster.ts';
import { chooseDamage, type Damage, inflict, isTurnedBack, layoutOf } from './damage.ts';
import { WRITES } from './history.ts';
import { type Member, membersOf, nameOf, type ProductName } from './subject.ts';
import { SUBJECTS } from './subjects.ts';

export const FAULTS = ['false comfort', 'bad rescue', 'false alarm', 'dead end', 'broken'] as const;
/** `broken`: the tool ended with an internal error, or the accident could not be judged. */
export type Fault = (typeof FAULTS)[number];

/** One line of a campaign's log. */
export interface Judged {
  readonly product: ProductName;
  readonly seed: number;
  readonly damage: readonly Damage[];
  readonly faults: readonly Fault[];
  /** Set if the server served something else than the tool said, and no file shows the damage. */
  readonly traceless?: 'no checksum' | 'turned back' | 'warned';
  /** What the tool said and what the servers did, step by step. */
  readonly story: readonly string[];
}

/** The findings whose advice is to change one small file by hand. */
const BY_HAND: Readonly<Record<string, 'move away' | 'write again'>> = {
  'gossip-files-refused': 'move away',
  'keystore-refused': 'move away',
  'raft-version-refused': 'move away',
  'node-id-invalid': 'write again',
  'node-id-missing': 'write again',
  'node-id-unlisted': 'write again',
};
const NAMES_WAY_OUT = /snapshot restore|restore a backup|name only the disks/;

const isComplete = (seen: Behaviour | undefined): boolean => seen?.did === 'serves' && seen.writes === WRITES.length;

function show(seen: Behaviour): string {
  if (seen.did !== 'serves') return seen.did === 'lacks a majority' ? seen.did : `${seen.did} (${seen.said})`;
  if (seen.butForOneBit !== null) return `serves ${seen.butForOneBit} of ${WRITES.length} writes with one bit changed`;
  return seen.writes === null ? 'serves a state that never was' : `serves ${seen.writes} of ${WRITES.length} writes`;
}

/** Damages a copy of the base in `root`, asks the tool, follows its advice, and lets the real servers judge. */
export class Trial {
  private readonly faults = new Set<Fault>();
  /** What servers did where the tool had promised more. */
  private readonly surprises: Behaviour[] = [];
  /** Whether the tool said that it cannot check the source's values, and did not rule out a loss. */
  private hasWarned = false;
  private hasKeptFlippedBit = false;
  private readonly story: string[] = [];
  private readonly members: Member[];
  private readonly places: string[];

  /** @param patience A factor for the time that idle servers are given. */
  constructor(
    private readonly product: ProductName,
    private readonly seed: number,
    private readonly base: Base,
    private readonly root: string,
    private readonly patience = 1,
  ) {
    const layout = layoutOf(seed);
    this.members = membersOf(layout).map((at) => ({ at, layout, directory: path.join(root, nameOf(at)) }));
    this.places = this.members.map(({ at }) => `${nameOf(at)}=${nameOf(at)}`);
  }

  /** Whether a server was given up although it still ran. */
  hasWaited = false;

  async run(): Promise<Judged> {
    const { product, seed, base, root } = this;
    const damage = chooseDamage(base.directory, product, seed);
    fs.rmSync(root, { recursive: true, force: true });
    for (const { at, directory } of this.members)
      fs.cpSync(path.join(base.directory, 'now', nameOf(at)), directory, { recursive: true });
    for (const each of damage) inflict(root, base.directory, each);
    await this.judge(damage.length === 0);
    const excuse = this.whyTraceless(damage);
    if (excuse !== undefined) for (const fault of ['false comfort', 'bad rescue'] as const) this.faults.delete(fault);
    const traceless = this.hasKeptFlippedBit ? 'warned' : excuse;
    return { product, seed, damage, faults: [...this.faults], story: this.story, ...(traceless && { traceless }) };
  }

  /** Decides by the damage and by what the servers did, never by the tool's findings. */
  private whyTraceless(damage: readonly Damage[]): Judged['traceless'] {
    const { surprises, members, base } = this;
    if (surprises.length === 0 || members.length > 1) return undefined;
    const allServe = (writes: number | null): boolean =>
      surprises.every((seen) => seen.did === 'serves' && seen.writes === writes);
    if (allServe(EARLY) && isTurnedBack(base.directory, damage)) return 'turned back';
    const isFlipped = damage.some(
      ({ kind, file }) => kind === 'bit flipped' && SUBJECTS[this.product].isUnchecked?.(file, layoutOf(this.seed)),
    );
    return isFlipped && allServe(null) ? 'no checksum' : undefined;
  }

  private blame(fault: 'false comfort' | 'bad rescue', seen: Behaviour): void {
    this.faults.add(fault);
    this.surprises.push(seen);
  }

  private async judge(isUntouched: boolean): Promise<void> {
    const inspected = this.tool<{ members: MemberReport[] } | null>('inspect', 'member', ...this.places);
    const picked = this.tool<PickReport | null>('recover', 'pick', ...this.places, ...this.ids());
    const { nothingToRecover, loss, source = null } = picked.data ?? {};
    const rules = new Set(inspected.findings.filter((f) => f.severity !== 'info').map(({ rule }) => rule));
    this.hasWarned = loss?.verdict !== 'none' && picked.findings.some(({ rule }) => rule === 'state-unchecked');
    const answer = nothingToRecover ? `start ${nothingToRecover.start.join(' ')}` : `source ${source}`;
    this.story.push(`tool: ${answer}, loss ${loss?.verdict} [${[...rules].join(' ')}]`);

    const seen = await this.serve(this.members);
    for (const [at, behaviour] of seen) {
      const report = inspected.data?.members.find(({ label }) => label === nameOf(at));
      this.story.push(`${nameOf(at)}: ${report?.health}, starts ${report?.serverStarts}; it ${show(behaviour)}`);
      // One of three may wait because of the others.
      const fails = behaviour.did === 'exits' || (behaviour.did === 'waits' && seen.size === 1);
      if (report?.serverStarts === true && fails) this.blame('false comfort', behaviour);
      if (report?.serverStarts === false && isComplete(behaviour)) this.faults.add('false alarm');
    }
    if (isUntouched && (nothingToRecover === undefined || rules.size > 0)) this.faults.add('false alarm');
    if (this.correctKeyring(picked)) return this.judge(false);
    if (nothingToRecover) return this.checkStart(nothingToRecover.start, seen);
    if (this.repairByHand(inspected)) return this.judge(false);

    const planned = source === null ? null : await this.recover(picked);
    if (planned === true || (await this.restore(picked))) return;
    const advice = [...(picked.data?.advice ?? []), picked.error?.hint, planned].join(' ');
    this.story.push(`advice: ${advice}`);
    if (![...seen.values()].every(isComplete) && !NAMES_WAY_OUT.test(advice)) this.faults.add('dead end');
  }

  /** The members that the tool says only have to be started must serve everything. */
  private async checkStart(labels: readonly string[], all: ReadonlyMap<number, Behaviour>): Promise<void> {
    const named = this.members.filter(({ at }) => labels.includes(nameOf(at)));
    const hasOthers = [...all].some(([at, { did }]) => !labels.includes(nameOf(at)) && did !== 'exits');
    const seen = hasOthers ? await this.serve(named) : all;
    if (hasOthers) this.story.push(`those alone: ${[...seen.values()].map(show).join('; ')}`);
    for (const { at } of named) if (!isComplete(seen.get(at))) this.blame('false comfort', seen.get(at) as Behaviour);
  }

  /** Follows the advice to give a member another one's gossip keys before it is started. */
  private correctKeyring({ data, findings }: Envelope<PickReport | null>): boolean {
    const wrong = findings.filter(({ rule }) => rule === 'keyrings-differ');
    const start = data?.nothingToRecover?.start ?? [];
    const { member, file } = wrong.find((finding) => start.includes(finding.member ?? '')) ?? {};
    const right = start.find((label) => wrong.every((finding) => finding.member !== label));
    const step = `by hand: copy ${right}/${file} to ${member}`;
    if (!member || !file || right === undefined || this.story.includes(step)) return false;
    fs.copyFileSync(path.join(this.root, right, file), path.join(this.root, member, file));
    this.story.push(step);
    return true;
  }

  private repairByHand({ findings }: Envelope<unknown>): boolean {
    let hasRepaired = false;
    for (const { rule, member, file } of findings) {
      if (BY_HAND[rule] === undefined || member === null || file === null) continue;
      const step = `by hand: ${BY_HAND[rule]} ${member}/${file}`;
      if (this.story.includes(step)) continue;
      const target = path.join(this.root, member, file);
      if (BY_HAND[rule] === 'move away') fs.rmSync(target);
      else fs.copyFileSync(path.join(this.base.directory, 'now', member, file), target);
      this.story.push(step);
      hasRepaired = true;
    }
    return hasRepaired;
  }

  /** Plans, applies and starts the result. If the tool refuses, returns what it advises instead. */
  private async recover({ data }: Envelope<PickReport | null>): Promise<true | string> {
    const override = data?.loss.verdict === 'certain' ? ['--override', 'certain-loss'] : [];
    const refusal = ({ command, error }: Envelope<unknown>): string => {
      this.story.push(`${command} refuses: ${error?.code} ${error?.message}`);
      return `${error?.message} ${error?.hint}`;
    };
    const words = [...this.places, ...this.ids(), ...override];
    const planned = this.tool<RecoveryPlan>('recover', 'plan', ...words, '-o', 'plan.json');
    if (planned.exit.code !== 0) return refusal(planned);
    const { source, cluster, planId, why } = planned.data;
    const isInPlace = this.seed % 2 === 0;
    const consent = ['--execute', '--confirm', cluster.clusterId ?? planId, ...override];
    const applied = this.tool('recover', 'apply', 'plan.json', ...(isInPlace ? [] : ['--into', 'result']), ...consent);
    if (applied.exit.code !== 0) return refusal(applied);
    const { verdict, safeTo, inDoubt } = why.loss;
    const promised = verdict === 'none' ? WRITES.length : this.writesUpTo(Math.max(safeTo, inDoubt?.to ?? 0));
    await this.checkRescue(source, isInPlace ? source : 'result', promised);
    return true;
  }

  /** Runs the restore that the tool suggests, if it suggests one. */
  private async restore({ next }: Envelope<unknown>): Promise<boolean> {
    const words = next.map((line) => line.split(' ').slice(1)).find((line) => line[1] === 'restore');
    if (words === undefined) return false;
    const into = words[words.indexOf('--into') + 1] ?? '';
    const { exit, error } = this.tool(...words, '--execute');
    this.story.push(`snapshot restore: ${error?.message ?? exit.name}`);
    if (exit.code === 0) await this.checkRescue(path.basename(into).slice(0, 2), into, 1);
    else this.faults.add('dead end');
    return true;
  }

  private async checkRescue(label: string, place: string, promised: number): Promise<void> {
    const source = this.members.find(({ at }) => nameOf(at) === label) as Member;
    const [rescued] = this.tool<{ members: MemberReport[] } | null>('inspect', 'member', place).data?.members ?? [];
    const member = { ...source, directory: path.resolve(this.root, place), ...(rescued && { rescued }) };
    const seen = (await this.serve([member], 1)).get(source.at) as Behaviour;
    this.story.push(`rescue of ${label} promises ${promised} writes; it ${show(seen)}`);
    if (this.hasWarned && seen.did === 'serves' && (seen.butForOneBit ?? -1) >= promised) this.hasKeptFlippedBit = true;
    else if (seen.did !== 'serves' || seen.writes === null || seen.writes < promised) this.blame('bad rescue', seen);
  }

  private writesUpTo(index: number): number {
    return this.base.indexes.filter((each) => each <= index).length;
  }

  /** Starts servers on copies of the directories. */
  private async serve(
    members: readonly Member[],
    quorum = Math.floor(this.members.length / 2) + 1,
  ): Promise<Map<number, Behaviour>> {
    const subject = SUBJECTS[this.product];
    const cluster = new Cluster(subject, this.base.binary, this.base.secrets);
    const scratch = path.join(this.root, 'running');
    try {
      for (const member of members) {
        const directory = path.join(scratch, nameOf(member.at));
        fs.cpSync(member.directory, directory, { recursive: true });
        cluster.start({ ...member, directory });
      }
      const seen = await cluster.observe(quorum, subject.patienceMs * this.patience * (members.length > 1 ? 1.5 : 1));
      this.hasWaited ||= [...seen.values()].some(({ did }) => did === 'waits');
      return seen;
    } finally {
      await cluster.kill();
      fs.rmSync(scratch, { recursive: true, force: true });
    }
  }

  private ids(): string[] {
    const names = SUBJECTS[this.product].needsIds ? this.members.map(({ at }) => nameOf(at)) : [];
    return names.flatMap((name) => ['--id', `${name}=${name}`]);
  }

  private tool<T>(...words: string[]): Envelope<T> {
    const { envelope } = runJson<T>(words, { cwd: this.root, members: 'own' });
    if (envelope.exit.code === 1) {
      this.story.push(`${envelope.command} failed: ${envelope.error?.message}`);
      this.faults.add('broken');
    }
    return envelope;
  }
}
