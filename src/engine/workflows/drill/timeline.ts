import type { DrillTimeline, LaneState, DrillStep, ReportEvent } from '../../model/drill-record.ts';
import { NO_REDUNDANCY, NO_SERVICE } from '../../model/drill-names.ts';
import type { CheckLine } from '../../model/check-line.ts';
import { timeStep } from '../../system/time-step.ts';

/** A named period. `toMs` is null until it has ended. */
export interface Stretch {
  readonly name: string;
  readonly fromMs: number;
  toMs: number | null;
  ok: boolean;
}

export type Bracket = DrillTimeline['brackets'][number];

/** The state of the members at one moment. */
export interface Sample {
  readonly atMs: number;
  /** How long the members took to answer. */
  readonly tookMs: number;
  readonly lanes: ReadonlyMap<string, LaneState>;
  /** Whether one more member could be lost. */
  readonly hasMargin: boolean;
}

/** A leader, and when it was first seen. A member that is elected again in a later term counts as a new one. */
export interface SeenLeader {
  readonly atMs: number;
  readonly id: string;
  readonly term: number | null;
}

/** Records what a run does, in milliseconds on one monotonic clock. */
export class Recorder {
  readonly startedAt = new Date();
  readonly phases: Stretch[] = [];
  readonly steps: DrillStep[] = [];
  readonly ticks: Omit<DrillTimeline['ticks'][number], 'n'>[] = [];
  readonly samples: Sample[] = [];
  readonly leaders: SeenLeader[] = [];
  /** Periods in which no service was expected. Failures in them count towards the RTO, but not the failure rate. */
  readonly brackets: Bracket[] = [];
  readonly checks: CheckLine[] = [];
  /** What was done on the operator's hosts. */
  readonly events: ReportEvent[] = [];
  zero: { atMs: number; what: string } | null = null;
  private readonly originMs: number;

  constructor(
    private readonly clock: () => number = () => performance.now(),
    private readonly onPhase: (name: string) => void = () => undefined,
  ) {
    this.originMs = clock();
  }

  /** Milliseconds since the run began. */
  readonly nowMs = (): number => this.clock() - this.originMs;

  /** Begins a phase that the caller ends. */
  begin(name: string): Stretch {
    const phase: Stretch = { name, fromMs: this.nowMs(), toMs: null, ok: false };
    this.phases.push(phase);
    this.onPhase(name);
    return phase;
  }

  async phase<T>(name: string, run: () => Promise<T>): Promise<T> {
    const phase = this.begin(name);
    return timeStep(run, ({ status }) => {
      phase.ok = status === 'done';
      phase.toMs = this.nowMs();
    });
  }

  /** Runs and times an action. `command` is what an operator would type to do the same. */
  async step<T>(command: string, run: () => Promise<T>, toExitCode: (result: T) => number = () => 0): Promise<T> {
    const atMs = this.nowMs();
    const n = this.steps.length + 1;
    const step: DrillStep = { n, command, atMs, durationMs: 0, exit: 1, by: 'automatic', ok: false };
    this.steps.push(step);
    this.ticks.push({ atMs, kind: 'command', label: command, step: n });
    return timeStep(run, (end) => {
      step.exit = end.status === 'done' ? toExitCode(end.result) : errorExitCode(end.error);
      step.ok = end.status === 'done' && step.exit === 0;
      step.durationMs = this.nowMs() - atMs;
    });
  }

  /** Records that a fault begins or ends, and returns the time. */
  fault(label: string): number {
    const atMs = this.nowMs();
    this.ticks.push({ atMs, kind: 'fault', label, step: null });
    return atMs;
  }

  /** Notes the leader that a majority follows. An answer from an earlier term has only arrived late. */
  sawLeader(id: string, term: number | null): void {
    const last = this.leaders.at(-1);
    const isNew =
      term === null || last?.term == null
        ? id !== last?.id
        : term > last.term || (term === last.term && id !== last.id);
    if (isNew) this.leaders.push({ atMs: this.nowMs(), id, term });
  }

  check(name: string, ok: boolean | null, detail: string): void {
    this.checks.push({ name, ok, detail });
  }

  /** Sets the origin of the timeline, and returns `atMs`. */
  setZero(atMs: number, what: string): number {
    this.zero = { atMs, what };
    return atMs;
  }
}

/** The exit code that a command would have for this error. */
function errorExitCode(error: unknown): number {
  const code = (error as { exitCode?: unknown } | null)?.exitCode;
  return typeof code === 'number' ? code : 1;
}

/** Enough buckets of writes for a chart of full width. */
const MOST_BUCKETS = 160;
const BUCKETS_MS = [100, 200, 250, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000];

/** A pause between two acknowledgements that clients notice. */
const OUTAGE_MS = 250;

/** The facts about a finished operation that rates are calculated from. */
export interface Completion {
  readonly atMs: number;
  readonly ok: boolean;
  readonly isWrite: boolean;
}

/** The times at which writes were acknowledged. */
function ackTimes(endings: readonly Completion[]): number[] {
  return endings.flatMap(({ atMs, ok, isWrite }) => (isWrite && ok ? [atMs] : []));
}

/** The time between two events. `ms` is null if the second event never happened. */
export interface Measure {
  readonly ms: number | null;
  readonly from: string;
  readonly to: string;
}

type Recorded = Pick<Recorder, 'phases' | 'ticks' | 'samples' | 'brackets' | 'zero'> & { readonly startedAt: Date };

/** Builds the timeline of the report. All times are milliseconds relative to the fault. */
export function buildTimeline(
  recorded: Recorded,
  endings: readonly Completion[],
  endMs: number,
  counts: 'writes' | 'requests' = 'writes',
): DrillTimeline {
  const zeroMs = recorded.zero?.atMs ?? 0;
  const from = (atMs: number): number => Math.round(atMs - zeroMs);
  const shift = <T extends { fromMs: number; toMs: number }>(span: T): T => ({
    ...span,
    fromMs: from(span.fromMs),
    toMs: from(span.toMs),
  });
  return {
    zeroAt: new Date(recorded.startedAt.getTime() + zeroMs).toISOString(),
    zeroIs: recorded.zero?.what ?? 'the run begins',
    fromMs: from(0),
    toMs: from(endMs),
    phases: recorded.phases.map((phase) => shift({ ...phase, toMs: phase.toMs ?? endMs })),
    lanes: buildLanes(recorded.samples, endMs).map(({ member, spans }) => ({ member, spans: spans.map(shift) })),
    ...bucketWrites(endings, endMs, from),
    ...(counts === 'requests' && { counts }),
    ticks: recorded.ticks.map((tick, at) => ({ n: at + 1, ...tick, atMs: from(tick.atMs) })),
    brackets: [
      ...(recorded.brackets.some((bracket) => bracket.name === NO_SERVICE)
        ? []
        : findOutages(recorded, endings, counts === 'writes' ? 'acknowledged write' : 'answered request')),
      ...recorded.brackets,
      ...withoutMargin(recorded, endMs),
    ].map(shift),
  };
}

/** Merges the samples into spans during which a member's state stayed the same. */
export function buildLanes(samples: readonly Sample[], endMs: number): DrillTimeline['lanes'] {
  const members = [...new Set(samples.flatMap((sample) => [...sample.lanes.keys()]))];
  return members.map((member) => {
    const spans: { state: LaneState; fromMs: number; toMs: number }[] = [];
    for (const { atMs, lanes } of samples) {
      const state = lanes.get(member);
      const last = spans.at(-1);
      if (state === undefined) continue;
      if (last !== undefined) last.toMs = atMs;
      if (last?.state !== state) spans.push({ state, fromMs: atMs, toMs: atMs });
    }
    const last = spans.at(-1);
    if (last !== undefined) last.toMs = endMs;
    return { member, spans };
  });
}

function bucketWrites(
  endings: readonly Completion[],
  endMs: number,
  from: (atMs: number) => number,
): Pick<DrillTimeline, 'bucketMs' | 'writes'> {
  const bucketMs = BUCKETS_MS.find((width) => endMs / width <= MOST_BUCKETS) ?? 60_000;
  const writes = Array.from({ length: Math.ceil(endMs / bucketMs) }, (_, at) => ({
    atMs: from(at * bucketMs),
    acknowledged: 0,
    failed: 0,
  }));
  for (const { atMs, ok, isWrite } of endings) {
    const bucket = writes[Math.floor(atMs / bucketMs)];
    if (bucket === undefined) continue;
    if (!ok) bucket.failed += 1;
    else if (isWrite) bucket.acknowledged += 1;
  }
  return { bucketMs, writes };
}

/** Finds the periods without an acknowledged write, and names each after the fault before it. */
function findOutages({ ticks }: Pick<Recorded, 'ticks'>, endings: readonly Completion[], answer: string): Bracket[] {
  const acks = ackTimes(endings);
  return acks.flatMap((toMs, at): Bracket[] => {
    const fromMs = acks[at - 1];
    if (fromMs === undefined || toMs - fromMs < OUTAGE_MS) return [];
    const fault = ticks.findLast(
      (tick) => tick.kind === 'fault' && tick.atMs <= toMs && tick.atMs >= fromMs - OUTAGE_MS,
    );
    const fromEvent = fault?.label ?? `last ${answer}`;
    return [{ name: NO_SERVICE, fromMs, toMs, fromEvent, toEvent: `first ${answer}` }];
  });
}

/** Finds the periods in which the cluster could not have lost another member. It sees only what was sampled. */
function withoutMargin({ samples, brackets }: Pick<Recorded, 'samples' | 'brackets'>, endMs: number): Bracket[] {
  const found: Bracket[] = [];
  let sinceMs: number | null = null;
  const end = (toMs: number, toEvent: string): void => {
    const fromEvent = 'no further member may fail';
    if (sinceMs !== null) found.push({ name: NO_REDUNDANCY, fromMs: sinceMs, toMs, fromEvent, toEvent });
    sinceMs = null;
  };
  // The start-up of a new cluster does not count, but the recovery of a lost one does.
  const whole = samples.find((sample) => sample.hasMargin)?.atMs ?? Number.POSITIVE_INFINITY;
  const lost = brackets.find((bracket) => bracket.name === NO_SERVICE)?.fromMs ?? Number.POSITIVE_INFINITY;
  for (const { atMs, hasMargin } of samples.filter((sample) => sample.atMs >= Math.min(whole, lost))) {
    if (hasMargin) end(atMs, 'one more member may fail again');
    else sinceMs ??= atMs;
  }
  end(endMs, 'the run ends');
  return found;
}

/** The longest time between two acknowledged writes since `sinceMs`, or null if there were fewer than two. */
export function longestPause(endings: readonly Completion[], sinceMs: number): number | null {
  const acks = ackTimes(endings).sort((a, b) => a - b);
  const pauses = acks.flatMap((toMs, at) => (at === 0 || toMs < sinceMs ? [] : [toMs - (acks[at - 1] ?? toMs)]));
  return pauses.length === 0 ? null : Math.max(...pauses);
}

/**
 * The time from a fault to the first write that the next leader acknowledged. That write ends the longest pause before
 * the leader was seen. Null if no new leader was seen before `untilMs`, since a pause alone is no election.
 */
export function electionAfter(
  endings: readonly Completion[],
  leaders: readonly SeenLeader[],
  faultMs: number,
  untilMs = Number.POSITIVE_INFINITY,
): number | null {
  const seenMs = leaders.find(({ atMs }, at) => at > 0 && atMs > faultMs && atMs < untilMs)?.atMs;
  if (seenMs === undefined) return null;
  const acks = ackTimes(endings).filter((atMs) => atMs >= faultMs && atMs < untilMs);
  let [lastMs, longestMs, endMs] = [faultMs, -1, null as number | null];
  for (const atMs of acks) {
    if (lastMs > seenMs) break;
    if (atMs - lastMs > longestMs) [longestMs, endMs] = [atMs - lastMs, atMs];
    lastMs = atMs;
  }
  return endMs === null ? null : endMs - faultMs;
}
