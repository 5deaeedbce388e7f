import { expandFaults, type Preset } from '../presets.ts';
import { NOTHING_LOST, type Scenario, type ScenarioResult, USUAL } from '../scenario.ts';
import { showFault, type Fault } from '../fault.ts';
import { longestPause, type Recorder } from '../timeline.ts';
import type { LabStage } from '../stage/lab-stage.ts';
import { sleep } from '../../../system/wait.ts';
import { type LinkFault, NO_FAULT } from '../../lab/faults.ts';
import type { LabMemberStatus, Link, Order } from '../../lab/orders.ts';
import { allLinks } from '../../lab/partition.ts';
import { pickOne } from '../traffic.ts';

/** An injected fault and the members that it affected. */
export interface Begun {
  readonly fault: Fault;
  readonly atMs: number;
  readonly members: readonly string[];
}

/** A shorter cut may end before the leader notices that it has lost its majority. */
const LEAST_CUT_MS = 5000;
/** The leader must have stepped down during this last part of a cut. */
const LOOKED_AT_MS = 600;

/** The leader and its term at one moment. */
export type Leading = Pick<LabMemberStatus, 'id' | 'term'>;

/** Checks from the samples that an isolated leader stepped down, and that a follower's clock caused no election. */
export function checkLeadership(
  recorder: Pick<Recorder, 'samples' | 'check'>,
  begun: readonly Begun[],
  before: Leading,
  after: Leading,
): void {
  for (const { fault, atMs, members } of begun) {
    if (fault.kind !== 'disconnect' || fault.forMs < LEAST_CUT_MS || !members.includes(before.id)) continue;
    const endMs = atMs + fault.forMs;
    const seen = recorder.samples
      .filter((sample) => sample.atMs > endMs - LOOKED_AT_MS && sample.atMs < endMs)
      .map((sample) => sample.lanes.get(before.id) ?? 'down');
    const led = seen.filter((state) => state === 'leader').length;
    recorder.check(
      'a leader that is cut off steps down',
      seen.length === 0 ? null : led === 0,
      seen.length === 0
        ? `${before.id} was not observed in the last ${LOOKED_AT_MS} ms of the cut`
        : `${before.id} led in ${led} of the last ${seen.length} samples before the cut ended`,
    );
  }
  const isClockAlone =
    begun.length > 0 && begun.every(({ fault, members }) => fault.kind === 'clock' && !members.includes(before.id));
  if (isClockAlone)
    recorder.check(
      'the clock of a follower causes no election',
      after.id === before.id && after.term === before.term,
      `leader ${before.id} of term ${before.term ?? '-'}, then ${after.id} of term ${after.term ?? '-'}`,
    );
}

/** An active fault and the members that it affects. */
interface Active {
  readonly fault: Fault;
  readonly members: readonly string[];
  /** For `flapping`: whether the links are currently cut. */
  isCut: boolean;
}

type MemberFaults = Extract<Order, { kind: 'faults' }>['faults'];
type Signal = Extract<Order, { kind: 'kill' }>['signal'];

/** Faults that are a signal to the process. */
const SIGNALS: Partial<Record<Fault['kind'], Signal>> = { kill: 'SIGKILL', stop: 'SIGTERM', pause: 'SIGSTOP' };

/**
 * Starts and ends faults. Several can be active at once, so every change recalculates the faults of all links and
 * members.
 */
class FaultBoard {
  private readonly active = new Set<Active>();

  constructor(private readonly stage: LabStage) {}

  /** Injects each fault at its time, and resolves when the last one has ended. */
  async carryOut(faults: readonly Fault[]): Promise<Begun[]> {
    const startMs = this.stage.nowMs();
    return Promise.all(
      faults.map(async (fault) => {
        await this.stage.pause(Math.max(0, startMs + fault.atMs - this.stage.nowMs()));
        return this.inject(fault);
      }),
    );
  }

  /** Runs one fault from start to end. */
  private async inject(fault: Fault): Promise<Begun> {
    const members = await this.resolveTargets(fault);
    const what = `${showFault(fault)}${members.join(', ') === fault.target ? '' : ` (${members.join(', ')})`}`;
    const entry: Active = { fault, members, isCut: true };
    this.active.add(entry);
    const atMs = this.stage.recorder.fault(what);
    this.stage.options.history.fault(fault.kind, what, 'start');
    try {
      const signal = SIGNALS[fault.kind];
      await (signal === undefined ? this.set() : this.signal(members, signal));
      await this.hold(entry);
    } finally {
      this.active.delete(entry);
      this.stage.recorder.fault(`end: ${what}`);
      this.stage.options.history.fault(fault.kind, what, 'end');
    }
    await this.finish(entry);
    return { fault, atMs, members };
  }

  private async resolveTargets(fault: Fault): Promise<string[]> {
    const { members, options } = this.stage;
    if (fault.target === 'all') return [...members];
    if (members.includes(fault.target)) return [fault.target];
    const leader = await this.stage.leader();
    if (fault.target === 'leader') return [leader];
    const others = members.filter((id) => id !== leader);
    return fault.target === 'followers' ? others : [pickOne(others, options.random)];
  }

  private async signal(members: readonly string[], signal: Signal): Promise<void> {
    await this.stage.order({ kind: 'kill', ids: [...members], signal });
  }

  private async hold(entry: Active): Promise<void> {
    const { fault, members } = entry;
    const endsAt = this.stage.nowMs() + fault.forMs;
    if (fault.kind === 'flapping') {
      while (this.stage.nowMs() < endsAt) {
        await this.stage.pause(Math.min(fault.everyMs / 2, endsAt - this.stage.nowMs()));
        entry.isCut = !entry.isCut;
        await this.set();
      }
    } else if (fault.kind === 'restart-storm') {
      while (this.stage.nowMs() < endsAt) {
        await this.signal(members, 'SIGKILL');
        await sleep(50);
        await this.revive(members);
        await this.stage.pause(Math.min(fault.everyMs, Math.max(0, endsAt - this.stage.nowMs())));
      }
    } else {
      await this.stage.pause(fault.forMs);
    }
  }

  private async finish({ fault, members }: Active): Promise<void> {
    if (fault.kind === 'pause') await this.signal(members, 'SIGCONT');
    else if (!['kill', 'stop', 'restart-storm'].includes(fault.kind)) await this.set();
    await this.revive(members);
  }

  /** Restarts the members that were killed, or that exited because their disk failed. */
  private async revive(members: readonly string[]): Promise<void> {
    const { members: all } = await this.stage.status();
    for (const entry of all) if (members.includes(entry.id) && entry.pid === null) await this.stage.start(entry.id);
  }

  /** Sends the current faults of every link and member to the lab. */
  private async set(): Promise<void> {
    const byFault = new Map<string, { fault: LinkFault; links: Link[] }>();
    for (const link of allLinks(this.stage.members)) {
      const fault = this.linkFault(link.from, link.to);
      const key = JSON.stringify(fault);
      byFault.set(key, { fault, links: [...(byFault.get(key)?.links ?? []), link] });
    }
    for (const { fault, links } of byFault.values()) await this.stage.order({ kind: 'links', links, fault });
    for (const id of this.stage.members) await this.stage.order({ kind: 'faults', id, faults: this.memberFaults(id) });
  }

  private linkFault(from: string, to: string): LinkFault {
    const merged = { ...NO_FAULT };
    for (const { fault, members, isCut } of this.active) {
      const touches = members.includes(from) || members.includes(to);
      if (fault.kind === 'disconnect' && touches) merged.mode = merged.mode === 'cut' ? 'cut' : fault.how;
      if (fault.kind === 'one-way' && members.includes(from)) merged.mode = 'cut';
      if (fault.kind === 'flapping' && isCut && touches) merged.mode = 'cut';
      if (fault.kind === 'split') {
        const [one, other] = [from, to].map((id) => findSplitPart(fault.sizes, id, members, this.stage.members));
        if (one !== other) merged.mode = merged.mode === 'cut' ? 'cut' : fault.how;
      }
      if (fault.kind === 'delay' && touches) {
        merged.delayMs = Math.min(60_000, merged.delayMs + fault.delayMs);
        merged.jitterMs = Math.max(merged.jitterMs, fault.jitterMs);
        merged.bytesPerSecond ??= fault.bytesPerSecond;
      }
    }
    return merged;
  }

  private memberFaults(id: string): MemberFaults {
    const mine = [...this.active].filter((entry) => entry.members.includes(id)).map((entry) => entry.fault);
    const disk = new Map<string, NonNullable<MemberFaults['disk']>[number]>();
    for (const fault of mine)
      if (fault.kind === 'disk')
        for (const part of fault.parts)
          disk.set(part, { part, delayMs: fault.delayMs, fails: fault.fails, lands: fault.lands });
    const clock = mine.find((fault) => fault.kind === 'clock');
    return {
      messages: mine.flatMap((fault) =>
        fault.kind === 'messages' ? [{ action: fault.action, chance: fault.chance, kinds: fault.messageKinds }] : [],
      ),
      disk: [...disk.values()],
      ...(clock === undefined ? {} : { clock: { rate: clock.rate, wallOffsetMs: clock.wallOffsetMs } }),
    };
  }
}

/** The part of a split that a member is in. Members fill the parts in order, with the targets last. */
export function findSplitPart(
  sizes: readonly number[],
  id: string,
  targets: readonly string[],
  members: readonly string[],
): number {
  const others = members.filter((member) => !targets.includes(member));
  const place = [...others, ...members.filter((member) => targets.includes(member))].indexOf(id);
  let end = 0;
  return sizes.findIndex((size) => place < (end += size));
}

const AFTERWARDS_MS = 1500;

async function runFaults(stage: LabStage, faults: readonly Fault[]): Promise<ScenarioResult> {
  const { recorder } = stage;
  const leader = await stage.leader();
  const before = await stage.member(leader);
  const begunMs = stage.nowMs();
  const begun = await recorder.phase('faults', async () => {
    recorder.setZero(stage.nowMs(), faults[0] === undefined ? 'no fault' : showFault(faults[0]));
    return new FaultBoard(stage).carryOut(faults);
  });
  await recorder.phase('catch up', async () => {
    const endedAt = stage.nowMs();
    await stage.leader(60_000);
    await stage.acknowledgedAfter(endedAt, 60_000);
    await stage.pause(AFTERWARDS_MS);
    checkLeadership(recorder, begun, before, await stage.member(await stage.leader()));
  });
  const first = begun.find((hit) => hit.members.includes(leader) && takesLeader(hit.fault));
  return {
    rto: {
      ms: longestPause(stage.traffic.endings, begunMs),
      from: 'last acknowledged write before the longest pause',
      to: 'first acknowledged write after it',
    },
    election: {
      ms: first === undefined ? null : stage.election(first.atMs).ms,
      from: 'the fault hits the leader',
      to: 'first write acknowledged after the gap that it causes',
    },
    ...(first?.fault.kind === 'stop' && { leaderLoss: 'graceful' }),
    broken: `${faults.map(showFault).join('; ')}.`,
    done: 'The faults were ended; nothing else was done.',
    proven: 'The cluster serves again, no acknowledged write was lost, and the members agree.',
  };
}

/** Whether this fault forces an election when it affects the leader. */
function takesLeader(fault: Fault): boolean {
  return (
    ['kill', 'stop', 'pause', 'disconnect', 'one-way', 'split', 'flapping', 'restart-storm'].includes(fault.kind) ||
    (fault.kind === 'disk' && fault.fails !== null)
  );
}

/** Injects the faults that the drill file lists. */
export const listedFaults: Scenario = {
  ...USUAL,
  name: 'faults',
  topic: 'faults of your own',
  title: 'the faults of the drill file',
  seconds: 20,
  scales: true,
  limits: { rtoMs: 60_000, ...NOTHING_LOST },
  run: (stage) => runFaults(stage, expandFaults(stage.file)),
};

/** A named fault as a drill of its own. */
export function presetScenario({ faults, ...preset }: Preset): Scenario {
  const lastsMs = Math.max(...faults.map((fault) => fault.atMs + fault.forMs));
  return {
    ...preset,
    seconds: Math.ceil(lastsMs / 1000) + 8,
    scales: true,
    run: (stage) => runFaults(stage, stage.file.faults.length > 0 ? expandFaults(stage.file) : faults),
  };
}
