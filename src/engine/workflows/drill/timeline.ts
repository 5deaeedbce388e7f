import type { DrillTimeline, LaneState } from '../../model/drill-record.ts';
import type { Bracket, Recorder, Sample } from './recorder.ts';
import { NO_REDUNDANCY, NO_SERVICE } from '../../model/drill-names.ts';

/** At most so many buckets of writes: enough for a chart of full width. */
const MOST_BUCKETS = 160;
const BUCKETS_MS = [100, 200, 250, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000];

/** A pause between two acknowledgements that clients notice. */
const OUTAGE_MS = 250;

/** An ended operation, as far as a rate is about it. */
export interface Ending {
  readonly atMs: number;
  readonly ok: boolean;
  readonly isWrite: boolean;
}

/** When writes were acknowledged. */
function acksOf(endings: readonly Ending[]): number[] {
  return endings.flatMap(({ atMs, ok, isWrite }) => (isWrite && ok ? [atMs] : []));
}

type Recorded = Pick<Recorder, 'phases' | 'ticks' | 'samples' | 'brackets' | 'zero'> & { readonly startedAt: Date };

/** The run as it is drawn: everything in milliseconds from the fault. */
export function timelineOf(
  recorded: Recorded,
  endings: readonly Ending[],
  endMs: number,
  counts: 'writes' | 'requests' = 'writes',
): DrillTimeline {
  const zeroMs = recorded.zero?.atMs ?? 0;
  const from = (atMs: number): number => Math.round(atMs - zeroMs);
  return {
    zeroAt: new Date(recorded.startedAt.getTime() + zeroMs).toISOString(),
    zeroIs: recorded.zero?.what ?? 'the run begins',
    fromMs: from(0),
    toMs: from(endMs),
    phases: recorded.phases.map(({ name, fromMs, toMs, ok }) => ({
      name,
      fromMs: from(fromMs),
      toMs: from(toMs ?? endMs),
      ok,
    })),
    lanes: lanesOf(recorded.samples, endMs).map(({ member, spans }) => ({
      member,
      spans: spans.map((span) => ({ state: span.state, fromMs: from(span.fromMs), toMs: from(span.toMs) })),
    })),
    ...writesOf(endings, endMs, from),
    ...(counts === 'requests' && { counts }),
    ticks: recorded.ticks.map(({ atMs, kind, label, step }, at) => ({
      n: at + 1,
      atMs: from(atMs),
      kind,
      label,
      step,
    })),
    brackets: [
      ...(recorded.brackets.some((bracket) => bracket.name === NO_SERVICE)
        ? []
        : outagesOf(recorded, endings, counts === 'writes' ? 'acknowledged write' : 'answered request')),
      ...recorded.brackets,
      ...withoutMargin(recorded, endMs),
    ].map((bracket) => ({ ...bracket, fromMs: from(bracket.fromMs), toMs: from(bracket.toMs) })),
  };
}

/** What each member was, from sample to sample. */
export function lanesOf(
  samples: readonly Sample[],
  endMs: number,
): { member: string; spans: { state: LaneState; fromMs: number; toMs: number }[] }[] {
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

function writesOf(
  endings: readonly Ending[],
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

/** Stretches without any acknowledged write while clients were writing, named after the fault before them. */
function outagesOf({ ticks }: Pick<Recorded, 'ticks'>, endings: readonly Ending[], answer: string): Bracket[] {
  const acks = acksOf(endings);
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

/** Stretches in which no further member could have been lost; moments between two samples are none. */
function withoutMargin({ samples, brackets }: Pick<Recorded, 'samples' | 'brackets'>, endMs: number): Bracket[] {
  const found: Bracket[] = [];
  let sinceMs: number | null = null;
  const end = (toMs: number, toEvent: string): void => {
    const fromEvent = 'no further member may fail';
    if (sinceMs !== null) found.push({ name: NO_REDUNDANCY, fromMs: sinceMs, toMs, fromEvent, toEvent });
    sinceMs = null;
  };
  // A cluster that has never been whole yet is one that starts, unless it is one that is being brought back.
  const whole = samples.find((sample) => sample.hasMargin)?.atMs ?? Number.POSITIVE_INFINITY;
  const lost = brackets.find((bracket) => bracket.name === NO_SERVICE)?.fromMs ?? Number.POSITIVE_INFINITY;
  for (const { atMs, hasMargin } of samples.filter((sample) => sample.atMs >= Math.min(whole, lost))) {
    if (hasMargin) end(atMs, 'one more member may fail again');
    else sinceMs ??= atMs;
  }
  end(endMs, 'the run ends');
  return found;
}

/** The longest time between two acknowledged writes since a moment, in milliseconds; null: fewer than two. */
export function longestPause(endings: readonly Ending[], sinceMs: number): number | null {
  const acks = acksOf(endings).sort((a, b) => a - b);
  const pauses = acks.flatMap((toMs, at) => (at === 0 || toMs < sinceMs ? [] : [toMs - (acks[at - 1] ?? toMs)]));
  return pauses.length === 0 ? null : Math.max(...pauses);
}

/**
 * From a fault to the first write that was acknowledged after the gap it tore: writes on their way when the fault began
 * do not count. Null: nothing was acknowledged any more. Without a gap, the time to the next acknowledgement.
 */
export function gapAfter(
  endings: readonly Ending[],
  faultMs: number,
  limits: { readonly gapMs: number; readonly withinMs: number },
): number | null {
  const acks = acksOf(endings).filter((atMs) => atMs >= faultMs);
  let last = faultMs;
  for (const atMs of acks) {
    if (last - faultMs > limits.withinMs) break;
    if (atMs - last > limits.gapMs) return atMs - faultMs;
    last = atMs;
  }
  return acks[0] === undefined ? null : acks[0] - faultMs;
}
