import type { DrillTimeline, LaneState, ReportEvent } from '../../../model/drill-record.ts';
import type { HostRow, RunEvent, RunReport, RunStep } from '../../../model/run-report.ts';
import { NO_SERVICE } from '../../../model/drill-names.ts';

const STEP_TITLES: Readonly<Partial<Record<RunStep, string>>> = {
  stop: 'stop the service',
  backup: 'back up the data',
  plan: 'make the plan',
  rehearse: 'rehearse on a copy',
  apply: 'apply the plan',
  restore: 'restore the snapshot',
  fence: 'keep the old member from starting',
  start: 'start the service',
  verify: 'verify the result',
  'restart-clients': 'restart the clients',
  'set-aside': 'set the old data aside',
  remove: 'remove the member',
  join: 'join the cluster',
  check: 'check the cluster',
};

export function stepTitle(step: RunStep): string {
  return Object.hasOwn(STEP_TITLES, step) ? (STEP_TITLES[step] ?? step) : step;
}

export function listRunEvents(events: readonly RunEvent[]): ReportEvent[] {
  return events.map(({ step, host, startedAt, endedAt, status, detail }) => ({
    at: startedAt,
    durationMs: endedAt === null ? null : Math.max(0, Date.parse(endedAt) - Date.parse(startedAt)),
    host,
    what: stepTitle(step),
    status,
    detail,
  }));
}

/** Whether the cluster did not serve when the run began. */
export function wasOutage({ situation, hosts, voters }: RunReport): boolean {
  if (situation === 'healthy' || situation === 'replace') return false;
  return situation !== 'start' || hosts.filter(({ action }) => action === 'keep').length * 2 <= voters.wanted;
}

/** Converts a time to milliseconds since the run began. */
type Clock = (at: string) => number;

export function buildRunTimeline(run: RunReport): DrillTimeline | null {
  if (run.events.length === 0) return null;
  const since: Clock = (at) => Math.max(0, Date.parse(at) - Date.parse(run.startedAt));
  const ends = [...run.events.map((event) => event.endedAt ?? event.startedAt), run.fullStrengthAt ?? run.startedAt];
  const toMs = ends.reduce((most, at) => Math.max(most, since(at)), 1000);
  const bracket = (name: string, end: string | null, toEvent: string): DrillTimeline['brackets'] =>
    end === null ? [] : [{ name, fromMs: 0, toMs: since(end), fromEvent: 'recovery began', toEvent }];
  return {
    zeroAt: run.startedAt,
    zeroIs: 'the recovery began',
    fromMs: 0,
    toMs,
    phases: buildPhases(run.events, since),
    lanes: run.hosts.map((row) => ({ member: row.host, spans: buildSpans(run, row, since, toMs) })),
    bucketMs: 1000,
    writes: [],
    ticks: [],
    brackets: [
      ...(wasOutage(run) ? bracket(NO_SERVICE, run.servingAt, 'serving again') : []),
      ...bracket('to full strength', run.fullStrengthAt, 'all voters healthy'),
    ],
  };
}

/** Consecutive events of one step are one phase. */
function buildPhases(events: readonly RunEvent[], since: Clock): DrillTimeline['phases'] {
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

/** The record does not say who led, so every member that serves is shown as a voter. */
function buildSpans(run: RunReport, row: HostRow, since: Clock, toMs: number): DrillTimeline['lanes'][number]['spans'] {
  const changes = listStateChanges(run, row, since);
  const spans: DrillTimeline['lanes'][number]['spans'] = [];
  for (const [at, { state, fromMs }] of changes.entries()) {
    const until = changes[at + 1]?.fromMs ?? toMs;
    const last = spans.at(-1);
    if (last?.state === state) last.toMs = until;
    else if (until > fromMs || at === changes.length - 1) spans.push({ state, fromMs, toMs: until });
  }
  return spans;
}

/** The moments at which the state of a host's member changes, beginning with its state before the run. */
function listStateChanges(run: RunReport, row: HostRow, since: Clock): { state: LaneState; fromMs: number }[] {
  const changes: { state: LaneState; fromMs: number }[] = [
    { state: row.action === 'keep' ? 'voter' : 'down', fromMs: 0 },
  ];
  const isConcerned = ({ host, step }: RunEvent): boolean =>
    host === null ? step === 'start' && ['start', 'recover', 'restore'].includes(row.action) : host === row.host;
  for (const { step, startedAt, endedAt, status } of run.events.filter(isConcerned)) {
    if (status === 'skipped') continue;
    const isRebuilding = step === 'apply' || step === 'restore' || step === 'join';
    const isUp = status === 'done' && (step === 'start' || step === 'join');
    if (isRebuilding) changes.push({ state: 'rebuilding', fromMs: since(startedAt) });
    if (isRebuilding || isUp || (step === 'stop' && status === 'done'))
      changes.push({ state: isUp ? 'voter' : 'down', fromMs: since(endedAt ?? startedAt) });
  }
  return changes;
}
