import type { DrillTimeline, LaneState } from '../../../model/drill-record.ts';
import { calledIn, formerMemberId, type RecoveryPlan } from '../../../model/plan.ts';
import { type CaseRecord, lastRun, type Milestones } from './case-record.ts';

/** The time after the last event is shown as a phase only if it is at least this long. */
const SHORT_MS = 1000;

/** Converts a time since the epoch to a position on the timeline. */
type Clock = (atMs: number) => number;

/** The timeline starts at the first command on the case, because the time of the outage is not recorded. */
export function buildTimeline(record: CaseRecord, moments: Milestones): DrillTimeline {
  const from: Clock = (atMs) => Math.max(0, Math.round(atMs - moments.beganMs));
  const toMs = Math.max(1000, from(moments.endMs));
  return {
    zeroAt: new Date(moments.beganMs).toISOString(),
    zeroIs: 'first command on the case',
    fromMs: 0,
    toMs,
    phases: buildPhases(record, moments, from),
    lanes: buildLanes(record.plan, moments, from, toMs),
    bucketMs: 1000,
    writes: [],
    ticks: record.transcript.flatMap(({ at, command }, index) => {
      if (Date.parse(at) > moments.endMs) return [];
      const step = index + 1;
      return { n: step, atMs: from(Date.parse(at)), kind: 'command' as const, label: shortCommand(command), step };
    }),
    brackets: buildBrackets(moments, from),
  };
}

function buildPhases(record: CaseRecord, moments: Milestones, from: Clock): DrillTimeline['phases'] {
  const { beganMs, plannedMs, applyMs, appliedMs, undoneMs, verifiedMs, fullStrengthMs, endMs } = moments;
  const failed = lastRun(record.events).some((line) => line.event === 'failed') && appliedMs === null;
  const stops: { name: string; atMs: number | null; ok: boolean }[] = [
    { name: 'survey and plan', atMs: plannedMs, ok: true },
    { name: 'review', atMs: applyMs, ok: true },
    { name: 'apply', atMs: appliedMs ?? (applyMs === null ? null : endMs), ok: !failed && appliedMs !== null },
    { name: 'undo', atMs: undoneMs !== null && appliedMs !== null && undoneMs > appliedMs ? undoneMs : null, ok: true },
    { name: 'start and verify', atMs: verifiedMs, ok: true },
    { name: 'add members', atMs: fullStrengthMs, ok: true },
    { name: 'afterwards', atMs: endMs, ok: true },
  ];
  const phases: DrillTimeline['phases'] = [];
  let lastMs = beganMs;
  for (const { name, atMs, ok } of stops) {
    if (atMs === null || atMs <= lastMs || (name === 'afterwards' && atMs - lastMs < SHORT_MS)) continue;
    phases.push({ name, fromMs: from(lastMs), toMs: from(atMs), ok });
    lastMs = atMs;
  }
  return phases;
}

/** Shows when the source was down, being rebuilt and in service. The others are down until they were seen as voters. */
function buildLanes(
  plan: RecoveryPlan,
  { applyMs, appliedMs, verifiedMs, voters }: Milestones,
  from: Clock,
  toMs: number,
): DrillTimeline['lanes'] {
  const spans = (ends: readonly (readonly [LaneState, number | null])[]): DrillTimeline['lanes'][number]['spans'] => {
    const made: DrillTimeline['lanes'][number]['spans'] = [];
    let at = 0;
    for (const [state, end] of ends) {
      const until = end === null ? toMs : Math.min(toMs, end);
      // A state that was only seen at the very end still gets its mark.
      const isLast = end === null && ends.at(-2)?.[1] != null && state === 'voter';
      if (until > at || isLast) made.push({ state, fromMs: at, toMs: until });
      at = Math.max(at, until);
    }
    return made;
  };
  const moment = (ms: number | null): number | null => (ms === null ? null : from(ms));
  const called = calledIn(plan);
  const own = [plan.source, called(formerMemberId(plan) ?? plan.outcome.memberId ?? plan.source)];
  const others = [...new Set([...plan.dead.map(called), ...voters.map(({ name }) => name)])].filter(
    (name) => !own.includes(name),
  );
  const source = spans([
    ['down', moment(applyMs)],
    ['rebuilding', moment(appliedMs)],
    ['down', moment(verifiedMs)],
    ['voter', null],
  ]);
  return [
    { member: plan.source, spans: source },
    ...others.map((member) => {
      const sinceMs = voters.find(({ name }) => name === member)?.sinceMs ?? null;
      return {
        member,
        spans: spans([
          ['down', moment(sinceMs)],
          ['voter', null],
        ]),
      };
    }),
  ];
}

function buildBrackets({ verifiedMs, fullStrengthMs }: Milestones, from: Clock): DrillTimeline['brackets'] {
  const bracket = (name: string, start: number | null, end: number | null, fromEvent: string, toEvent: string) =>
    start === null || end === null ? [] : [{ name, fromMs: start, toMs: from(end), fromEvent, toEvent }];
  return [
    ...bracket('recovery', 0, verifiedMs, 'first command on the case', 'verified'),
    ...bracket('to full strength', 0, fullStrengthMs, 'first command on the case', 'all voters seen healthy'),
  ];
}

/** A short label such as `recover apply --execute`. The list of steps has the full command. */
function shortCommand(command: string): string {
  const words = command.split(' ').slice(1);
  const verb = words.slice(0, 2).join(' ');
  return words.includes('--execute') ? `${verb} --execute` : verb;
}
