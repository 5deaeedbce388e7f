import { NO_SERVICE } from '../../../model/drill-names.ts';
import type { DrillTimeline, LaneState } from '../../../model/drill-record.ts';
import type { HostRow, RunEvent, RunReport } from '../../../model/run-report.ts';
import type { PlanFiles } from './read-case.ts';
import { wasOutage } from './statement.ts';

const SHORTEST_TIMELINE_MS = 1000;

/** Converts a time to a position on the timeline. */
type Clock = (at: string) => number;

/** Null if nothing has happened yet. @param commands What the operator has typed, if that made the recovery. */
export function buildTimeline(run: RunReport, commands: PlanFiles['transcript']): DrillTimeline | null {
  const { startedAt, events } = run;
  if (events.length === 0) return null;
  const since: Clock = (at) => Math.max(0, Date.parse(at) - Date.parse(startedAt));
  const ends = events.map((event) => since(event.endedAt ?? event.startedAt));
  const toMs = ends.reduce(
    (a, b) => Math.max(a, b),
    Math.max(SHORTEST_TIMELINE_MS, since(run.fullStrengthAt ?? startedAt)),
  );
  const bracket = (name: string, at: string | null, toEvent: string): DrillTimeline['brackets'] =>
    at === null ? [] : [{ name, fromMs: 0, toMs: since(at), fromEvent: 'recovery began', toEvent }];
  return {
    zeroAt: new Date(startedAt).toISOString(),
    zeroIs: 'the recovery began',
    fromMs: 0,
    toMs,
    phases: listPhases(events, since),
    lanes: run.hosts.map((row) => ({ member: row.host, spans: listSpans(events, row, since, toMs) })),
    bucketMs: 1000,
    writes: [],
    // Commands that only read the case later are left out.
    ticks: commands
      .map(({ at, command }, n) => ({
        n: n + 1,
        atMs: since(at),
        kind: 'command' as const,
        label: shorten(command),
        step: n + 1,
      }))
      .filter(({ atMs }) => atMs <= toMs),
    brackets: [
      ...(wasOutage(run) ? bracket(NO_SERVICE, run.servingAt, 'seen to serve') : []),
      ...bracket('to full strength', run.fullStrengthAt, 'all voters healthy'),
    ],
  };
}

/** Consecutive events of one step are one phase. */
function listPhases(events: readonly RunEvent[], since: Clock): DrillTimeline['phases'] {
  const phases: DrillTimeline['phases'] = [];
  for (const { step, startedAt, endedAt, status } of events) {
    if (status === 'skipped') continue;
    const phase = { name: step, fromMs: since(startedAt), toMs: since(endedAt ?? startedAt), ok: status === 'done' };
    const last = phases.at(-1);
    if (last?.name === step && last.ok && phase.ok) last.toMs = Math.max(last.toMs, phase.toMs);
    else phases.push(phase);
  }
  return phases;
}

/** A run does not record who led, so every member that serves is shown as a voter. */
function listSpans(events: readonly RunEvent[], row: HostRow, since: Clock, endMs: number) {
  const spans = [{ state: (row.action === 'keep' ? 'voter' : 'down') as LaneState, fromMs: 0, toMs: endMs }];
  const change = (state: LaneState, at: string): void => {
    const last = spans.at(-1) as (typeof spans)[number];
    if (last.state === state) return;
    // A clock that was set back must not make the spans overlap.
    last.toMs = Math.max(last.fromMs, since(at));
    spans.push({ state, fromMs: last.toMs, toMs: endMs });
  };
  const isConcerned = ({ host, step }: RunEvent): boolean =>
    host === null ? step === 'start' && ['start', 'recover', 'restore'].includes(row.action) : host === row.host;
  for (const { step, startedAt, endedAt, status } of events.filter(isConcerned)) {
    if (status === 'skipped') continue;
    const isRebuilding = step === 'apply' || step === 'restore' || step === 'join';
    const isUp = status === 'done' && (step === 'start' || step === 'verify' || step === 'join');
    if (isRebuilding) change('rebuilding', startedAt);
    if (isRebuilding || isUp || ((step === 'stop' || step === 'take-back') && status === 'done'))
      change(isUp ? 'voter' : 'down', endedAt ?? startedAt);
  }
  // A state that was only seen at the very end still gets its mark.
  return spans.filter((span) => span.toMs > span.fromMs || span === spans.at(-1));
}

/** A label such as `recover apply --execute`. The list of steps has the full command. */
function shorten(command: string): string {
  const words = command.split(' ').slice(1);
  return [...words.slice(0, 2), ...(words.includes('--execute') ? ['--execute'] : [])].join(' ');
}
