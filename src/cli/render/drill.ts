import * as history from '../../engine/workflows/drill/history.ts';
import type { DrillComparison } from '../../engine/workflows/drill/history.ts';
import { type DrillRecord, STARTED_AGAIN } from '../../engine/model/drill-record.ts';
import type { Finding } from '../../engine/model/finding.ts';
import type { HistoryDuty, Period } from '../../engine/model/history-page.ts';
import { listShortfalls, TONES } from '../../engine/report/history-words.ts';
import { type JudgedHistory, nameStanding } from '../../engine/workflows/drill/judge-history.ts';
import { findOperator, isSameDrill } from '../../engine/workflows/drill/page.ts';
import { keyFactWords, objectiveTitle, objectiveValue } from '../../engine/report/words.ts';
import { listRealChecks, listRestoreFacts } from '../../engine/workflows/drill/restore-facts.ts';
import { obstacleLines } from './obstacles.ts';
import { capitals, checks, grid, head, type Paragraph, paragraphs, table, unwrapped } from './screen.ts';
import type { Lines, Style } from './style.ts';
import { listOf } from './words.ts';
import {
  FINISHED_CHECK,
  IN_DOUBT_CHECK,
  isGrowPhase,
  NO_REDUNDANCY,
  NO_SERVICE,
} from '../../engine/model/drill-names.ts';
import type { Hooks } from '../../engine/workflows/drill/staging/run-hooks.ts';
import type { DrillPlan, HostDrillPlan, PlannedStop } from '../../engine/workflows/drill/staging/drill-plan.ts';
import { showDuration, counted } from '../../engine/model/measure-words.ts';

const BAR_CELLS = 42;
const SHOWN_RUNS = 8;
/** The characters of a trend, from lowest to highest. */
const LEVELS = ['_', '.', '-', '=', '+', '*', '#'];
const RECOVERY_PHASES = ['stop traffic', 'identify', 'rebuild', 'check'];
const MEASURES = ['rtoMs', 'rpoMs', 'rpoLost', 'rpoDuplicated', 'electionMs', 'failureRatePercent'] as const;

type Measure = (typeof MEASURES)[number];

/**
 * Shows the verdict, the measurements with their limits and previous values, the outages, and the open action items.
 */
export function* drillScreen(record: DrillRecord, past: readonly DrillRecord[], style: Style): Lines {
  const { scenario, engine, drillId, objectives } = record;
  const context = `${engine}, ${describeSubject(record)}, ${showDuration(record.durationMs)}`;
  yield* head(style, capitals(record.verdict), `${style.strong(scenario)}  drill ${drillId}`, context);
  yield* paragraphs(style, [['problem', record.problem, style.bad]]);
  yield* restoreLines(record, style);
  if (record.verdict === 'could-not-run') {
    const areBack = record.checks.some(({ name, ok }) => name === STARTED_AGAIN && ok === true);
    return yield* paragraphs(style, [['members', areBack ? 'all are running again' : null]]);
  }
  const before = history.runsBefore(record, past).at(-1);
  const objectiveOf = (name: Measure) => objectives.find((objective) => objective.name === name);
  const shown = (name: Measure, value: number | null | undefined): string | null =>
    value == null ? null : objectiveValue(name, value);
  const judged = (name: Measure): string | null => {
    const [value, objective] = [shown(name, measuredValue(record, name)), objectiveOf(name)];
    return value && objective ? style[objective.ok ? 'good' : 'bad'](value) : value;
  };
  const limit = (name: Measure): string | null => {
    const objective = objectiveOf(name);
    return objective ? `${objectiveValue(name, objective.limit)}${objective.isDefault ? '*' : ''}` : null;
  };
  const date = before?.startedAt.slice(0, 10) ?? '';
  const measured = MEASURES.filter((name) => objectiveOf(name) !== undefined || measuredValue(record, name) !== null);
  yield* table(style, measured, [
    { header: '', cell: (name) => objectiveTitle(name, record.leaderLoss) },
    { header: 'MEASURED', cell: judged, align: 'right' },
    { header: 'LIMIT', cell: limit, align: 'right' },
    {
      header: date,
      cell: (name) => before && shown(name, measuredValue(before, name)),
      align: 'right',
      when: !!before,
    },
    { header: '', cell: (name) => style.dim(measureNote(record, name)), drop: 1 },
  ]);
  if (measured.some((name) => objectiveOf(name)?.isDefault)) yield style.dim("  * the tool's default limit");
  if ((record.backup ?? record.restore) === undefined) yield* bars(record, style);
  const hadNoWrites = record.timeline.counts === 'requests';
  const whole = record.checks.find(({ name, ok }) => name === STARTED_AGAIN && ok === true);
  yield* paragraphs(style, [
    ['cluster', record.events === undefined ? null : (whole?.detail ?? null)],
    ['writes', hadNoWrites ? 'the drill wrote nothing, so data loss was not measured' : null],
  ]);
  // The "problem" line already shows the check that ended the drill early, or else the first one that failed.
  const failed = record.checks.filter(({ ok }) => ok === false);
  const problem = failed.find(({ name }) => name === FINISHED_CHECK) ?? failed[0];
  const shownChecks = style.verbose ? record.checks : failed.filter((check) => check !== problem);
  const named = shownChecks.map(({ ok, name, detail }) => ({ ok, detail: `${name}: ${detail}` }));
  yield* checks(style, named);
  const worse = history.findRegressions(record, past).map(describeRegression);
  yield* paragraphs(style, [['REGRESSION', worse, style.caution]]);
  yield* grid(style, summaryCells(record));
}

function describeSubject({ restore, backup, cluster, nodes, seed }: DrillRecord): string {
  const members = cluster === null ? `${nodes} processes` : `${nodes} members of ${cluster.id}`;
  return restore?.source ?? backup?.path ?? `${members}, seed ${seed}`;
}

/** The facts on the first screen of the report. */
function restoreLines(record: DrillRecord, style: Style): string[] {
  if (record.restore === undefined) return [];
  const lines = listRestoreFacts(record, record.restore).flatMap(({ sha256, ...fact }): Paragraph[] => {
    const { name, value } = keyFactWords(fact);
    const paint = fact.verdict === undefined || fact.verdict.tone === 'good' ? undefined : style[fact.verdict.tone];
    return [
      [name.toLowerCase(), value, paint],
      ['sha256', sha256 ?? null],
    ];
  });
  return paragraphs(style, [...lines, ['run by', findOperator(record) ?? null]]);
}

export function describeRegression({ measure, measured, median, percent }: history.Regression): string {
  const usual = `the median of earlier runs (${showDuration(median)})`;
  return `${objectiveTitle(measure)} ${showDuration(measured)}, ${percent} % above ${usual}`;
}

function measuredValue({ rpo, ...record }: DrillRecord, name: Measure): number | null {
  return name === 'rpoLost' ? rpo.lost : name === 'rpoDuplicated' ? rpo.duplicated : (record[name] ?? null);
}

function measureNote({ rpo, objectives, checks: made, writesBeforeOutage }: DrillRecord, name: Measure): string {
  if (name === 'rpoLost' && writesBeforeOutage !== undefined)
    return `of ${rpo.acknowledged} acknowledged, ${writesBeforeOutage} before the outage`;
  if (name === 'rpoLost') return `of ${rpo.acknowledged} acknowledged${rpo.lost === 0 ? ', all read back' : ''}`;
  if (name === 'rpoDuplicated') return made.find((check) => check.name === IN_DOUBT_CHECK)?.detail ?? '';
  const span = objectives.find((objective) => objective.name === name);
  return (name === 'rtoMs' || name === 'rpoMs') && span?.measured != null ? `${span.from} -> ${span.to}` : '';
}

/** Two bars that span the run. They show when service was down, and when no further member could have been lost. */
function bars({ timeline: { fromMs, toMs, brackets, phases } }: DrillRecord, style: Style): string[] {
  const cellMs = Math.max(1, toMs - fromMs) / BAR_CELLS;
  const bar = (lost: string, [never, down]: [string, string], isCause: (phase: string) => boolean): string => {
    const gaps = brackets.filter((bracket) => bracket.name === lost);
    const cells = Array.from({ length: BAR_CELLS }, (_, at) => {
      const from = fromMs + cellMs * at;
      return gaps.some((gap) => gap.fromMs < from + cellMs && gap.toMs > from) ? style.bad('#') : '=';
    });
    const totalMs = gaps.reduce((sum, gap) => sum + gap.toMs - gap.fromMs, 0);
    const causes = phases.map((phase) => phase.name).filter(isCause);
    const why = [`${down} ${showDuration(totalMs)}`, causes.join(', ') || []].flat().join(': ');
    return `${cells.join('')}  ${totalMs === 0 ? never : why}`;
  };
  return paragraphs(style, [
    ['service', bar(NO_SERVICE, ['never down', 'down'], (phase) => RECOVERY_PHASES.includes(phase))],
    ['redundancy', bar(NO_REDUNDANCY, ['never lost', 'none'], isGrowPhase)],
  ]);
}

function summaryCells(record: DrillRecord): string[] {
  const { followUps, startedAt, verdict } = record;
  const list = record.restore === undefined ? record.checks : listRealChecks(record);
  const made = list.filter((check) => check.ok !== null);
  const passed = made.filter((check) => check.ok).length;
  const skipped = list.length > made.length ? ` (${list.length - made.length} not run)` : '';
  const open = followUps.filter((task) => task.state === 'open');
  const [first = ''] = open.map(({ id, openedAt, owner }) => {
    const days = history.daysBetween(openedAt, new Date(startedAt));
    // The date in a record may be invalid.
    const age = Number.isFinite(days) ? `${days} days old` : `opened ${openedAt}`;
    return ` (${id}, ${age}, ${owner ?? 'no owner'})`;
  });
  return [
    `checks ${passed} of ${made.length}${skipped}`,
    `follow-ups ${open.length}${first}`,
    `next drill due ${verdict === 'pass' ? history.nextDue({ startedAt }) : 'now'}`,
  ];
}

export interface ShownHistory {
  readonly runs: readonly DrillRecord[];
  readonly directory: string;
  readonly period: Period;
  readonly isStamped: boolean;
}

/** One line per backup, and one per drill, with its last result, its due date, and the trend of its RTO. */
export function* drillHistoryScreen(judged: JudgedHistory, shown: ShownHistory, style: Style): Lines {
  const { standings, due, stamp } = judged;
  const { runs, directory, period, isStamped } = shown;
  const context = `${counted(runs.length, 'run')} in ${directory}`;
  const all = standings.length + due.filter(({ standing }) => standing === null).length;
  const count = `${due.length} of ${all} drills due: ${due.map(({ name }) => name).join(', ')}`;
  const calm = isStamped && TONES[stamp] !== 'good' ? stamp : 'OK';
  yield* head(style, due.length > 0 ? 'DUE' : calm, due.length > 0 ? count : 'no drill is due', context);
  if (isStamped) yield* backupLines(judged, period, style);
  if (standings.length === 0) return;
  const rto = (value: number | null): string | null => (value === null ? null : showDuration(value));
  const isNamedAbove = isStamped && judged.backups.length === 1;
  const name = (drill: history.DrillSummary): string =>
    style.strong(drill.scenario) +
    (isNamedAbove && drill.repository !== null ? '' : nameStanding(drill).slice(drill.scenario.length));
  const last = (verdict: DrillRecord['verdict']): string => style.state(verdict.replaceAll('-', ' '));
  yield* table(style, standings, [
    { header: 'DRILL', cell: name },
    { header: 'RUNS', cell: (row) => row.runs },
    { header: 'LAST', cell: (row) => last(row.lastVerdict) },
    { header: 'LAST GOOD', cell: (row) => row.lastGoodAt?.slice(0, 10) ?? 'never' },
    { header: 'DUE', cell: (row) => showDue(row, style) },
    { header: 'RTO', cell: (row) => rto(row.lastRtoMs), align: 'right' },
    { header: 'MEDIAN', cell: (row) => rto(row.medianRtoMs), align: 'right', drop: 2 },
    { header: 'TREND', cell: (row) => formatTrend(row, runs), drop: 1 },
  ]);
  const worse = standings.flatMap((drill) =>
    drill.regressions.map((each) => `${drill.scenario}: ${describeRegression(each)}`),
  );
  yield* paragraphs(style, [['REGRESSION', worse, style.caution]]);
  if (style.verbose)
    yield* table(style, runs, [
      { header: 'RUN', cell: (run) => run.drillId },
      { header: 'DRILL', cell: (run) => run.scenario },
      { header: 'VERDICT', cell: (run) => last(run.verdict) },
      { header: 'RTO', cell: (run) => rto(run.rtoMs), align: 'right' },
      { header: 'LOST', cell: (run) => run.rpo.lost },
    ]);
}

function showDue({ isDue, dueOn }: Pick<HistoryDuty, 'isDue' | 'dueOn'>, style: Style): string | null {
  return isDue ? style.caution(`${dueOn ?? 'now'}, due`) : dueOn;
}

function* backupLines({ backups, failures }: JudgedHistory, period: Period, style: Style): Lines {
  const day = ({ passedAt }: HistoryDuty): string => passedAt?.slice(0, 10) ?? 'none';
  if (backups.length === 0) yield '  No restore of a backup is on record.';
  else
    yield* table(style, backups, [
      { header: 'BACKUP', cell: (row) => style.strong(row.name) },
      { header: 'PROVEN', cell: (row) => day(row.rehearsal) },
      { header: 'DRILLED', cell: (row) => day(row.drill), drop: 1 },
      { header: 'NEXT DRILL', cell: (row) => showDue(row.drill, style) },
      { header: period.name, cell: (row) => style.state(row.stamp) },
    ]);
  const open = failures.filter(({ passedAt, weight }) => passedAt === null && weight !== 'none');
  const lacks = backups.flatMap((backup) => {
    const sentences = listShortfalls(backup);
    return sentences.length === 0 ? [] : `${backup.name}: ${sentences.join(' ')}`;
  });
  yield* paragraphs(style, [
    ['lacks', lacks],
    ['open', [...new Set(open.map(({ name }) => `${name} has a run that did not pass, and no later one that did`))]],
  ]);
}

/** Draws the last runs as a row of levels. `x` is a failed run, and `?` one that could not run or measured nothing. */
function formatTrend(drill: history.DrillSummary, runs: readonly DrillRecord[]): string {
  const last = runs.filter((run) => isSameDrill(run, { ...drill, proof: drill }));
  const recentRuns = last.slice(-SHOWN_RUNS).map((run) => ({ ...run, measured: run.rtoMs ?? run.electionMs }));
  const highest = Math.max(1, ...recentRuns.map((run) => run.measured ?? 0));
  const mark = ({ verdict, measured }: (typeof recentRuns)[number]): string | undefined => {
    if (verdict === 'fail') return 'x';
    if (verdict === 'could-not-run' || measured === null) return '?';
    return LEVELS[Math.min(LEVELS.length - 1, Math.floor((measured / highest) * LEVELS.length))];
  };
  return recentRuns.map(mark).join('');
}

/** Two runs side by side. */
export function* drillComparisonScreen(comparison: DrillComparison, style: Style): Lines {
  const { a, b, measures, phases, checks: compared, isComparable } = comparison;
  const [from, to] = [a, b].map(({ verdict }) => style.state(capitals(verdict)));
  const drill = `${a.scenario}, ${a.engine}, ${a.nodes} members`;
  const context = isComparable ? drill : 'different drills: no regression check';
  yield* head(style, `${from} -> ${to}`, `${a.drillId} -> ${b.drillId}`, context);
  const rows = [
    ...measures.map((row) => ({ ...row, label: row.measure, unit: row.measure })),
    ...phases.map((row) => ({ ...row, label: `phase ${row.measure}`, unit: 'Ms' })),
  ];
  const shown = (unit: string, value: number): string =>
    unit.endsWith('Ms') ? showDuration(value) : unit.endsWith('Percent') ? `${value} %` : String(value);
  const cell = (unit: string, value: number | null): string | null => (value === null ? null : shown(unit, value));
  const change = (unit: string, value: number | null): string | null =>
    value ? (value > 0 ? '+' : '-') + shown(unit, Math.abs(value)) : cell(unit, value);
  yield* table(style, rows, [
    { header: '', cell: (row) => row.label },
    { header: 'FIRST', cell: (row) => cell(row.unit, row.a), align: 'right' },
    { header: 'SECOND', cell: (row) => cell(row.unit, row.b), align: 'right' },
    { header: 'CHANGE', cell: (row) => change(row.unit, row.change), align: 'right' },
    { header: '', cell: (row) => (row.isWorse ? style.caution('WORSE') : '') },
  ]);
  const outcome = (ok: boolean | null | undefined): string =>
    ok === undefined ? 'not there' : ok === null ? 'not run' : ok ? 'ok' : 'FAIL';
  const changed = compared.filter((check) => check.a !== check.b);
  for (const check of changed) yield `  ${check.name}: ${outcome(check.a)} -> ${outcome(check.b)}`;
  if (changed.length === 0) yield style.dim(`  ${compared.length} checks, all as before`);
}

interface HookDrillDetails {
  readonly hooks: Hooks;
  readonly endpoints: readonly string[];
  readonly members: number;
  readonly seconds: number;
}

/** Shows which members a drill will stop, what it will write, and how everything is restored. */
export function* stagingPlanScreen(plan: DrillPlan, details: HookDrillDetails, style: Style): Lines {
  const { product, clusterId, scenario, steps } = plan;
  const { hooks, endpoints, members, seconds } = details;
  yield* head(
    style,
    'DRILL',
    `${scenario} on your own cluster ${clusterId}`,
    `${product}, ${counted(members, 'member')}`,
  );
  yield* table(style, steps, [
    { header: '', cell: (step) => String(steps.indexOf(step) + 1) },
    { header: 'STOPS', cell: (step) => style.strong(listOf(step.members)) },
    { header: 'ROLE', cell: describeStoppedRole },
  ]);
  yield* paragraphs(style, [
    ['stop', hooks.stop],
    ['start', hooks.start],
    ['writes', describeWrites(plan)],
    [
      'lasts',
      `about ${seconds} s${steps.length > 1 ? '; a member is healthy again before the next one is stopped' : ''}`,
    ],
    ['contacts', endpoints.length === 0 ? null : `${endpoints.join(', ')}, and the members listed there`],
    [
      'cleanup',
      'Stopped members are restarted, even after Ctrl-C or an error. If the drill is killed, run the same command again',
    ],
  ]);
}

/** Shows what a drill will do on each host, and how the cluster is brought back. */
export function* hostDrillScreen(plan: HostDrillPlan, isPreview: boolean, style: Style): Lines {
  const { scenario, product, clusterId, hosts, isRecovery, steps } = plan;
  const context = `${product}, ${counted(hosts.length, 'host')}`;
  yield* head(style, isPreview ? 'PREVIEW' : 'DRILL', `${scenario} on your own cluster ${clusterId}`, context);
  const part = (host: string): string => {
    if (!steps.some(({ members }) => members.includes(host))) return isRecovery ? 'survives' : 'keeps running';
    return style.strong(isRecovery ? 'killed, data set aside' : 'stopped and started');
  };
  yield* table(style, hosts, [
    { header: 'HOST', cell: ({ host }) => host },
    { header: 'NOW', cell: ({ found }) => found },
    { header: 'SERVICE', cell: ({ service }) => service, drop: 1 },
    { header: 'DATA', cell: ({ dataDir }) => dataDir, drop: 2 },
    { header: 'IN THE DRILL', cell: ({ host }) => part(host) },
  ]);
  const order = steps.map((step) => `${listOf(step.members)} (${describeStoppedRole(step)})`).join(', then ');
  const recovery = [
    '1. Restart each service once, to see that it can be controlled',
    '2. Kill the servers of the majority, and set their data aside',
    '3. Rebuild the cluster to full strength with recover run',
  ];
  const outage = 'The cluster is down for all its clients until it is rebuilt. Use a staging cluster';
  yield* paragraphs(style, [
    isRecovery ? ['steps', recovery] : ['stops', order],
    ['risk', isRecovery ? outage : null, style.caution],
    ['writes', describeWrites(plan)],
    [
      'copy',
      isRecovery
        ? 'The surviving data is copied into the history directory on this machine, and removed after a successful recovery'
        : null,
    ],
    ['old data', isRecovery ? 'stays on each host until you delete it' : null],
    [
      'way back',
      `${isRecovery ? 'If the recovery fails, the original members are put back' : 'Stopped members are always started again'}. ` +
        'If the drill is killed, run the same command again',
    ],
  ]);
  yield* obstacleLines(plan.forecast, style);
}

/** The command that removes the values has a line of its own, so that it can be pasted. */
export function* storedValueLines(findings: readonly Finding[], style: Style): Lines {
  for (const { message, fix } of findings) {
    yield* paragraphs(style, [['left here', message, style.caution]]);
    yield* paragraphs(unwrapped(style), [['remove', fix]]);
  }
}

function describeWrites({ prefix, rate }: DrillPlan): string {
  if (prefix === null) return `nothing: ${rate} requests a second check availability, and lost writes are not counted`;
  return `${rate} operations a second, on keys under ${prefix} only; removed at the end`;
}

function describeStoppedRole({ stops }: PlannedStop): string {
  if (stops === 'majority') return 'a majority: the cluster is unavailable meanwhile';
  return stops === 'leader' ? 'the leader at that time' : 'a follower';
}
