// The one judgement of past runs, from which the screen, the exit code and the page of `drill history` are made.
import { REAL_RESTORE, RESTORE_DRILL, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../model/drill-names.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import type { HistoryBackup, HistoryFailure, HistoryQuarter, Period, Stamp, Tally } from '../../model/history-page.ts';
import { type Duty, judgeDuties, judgesNewestState, USUAL_PERIOD_MS } from '../repository/attempts/due.ts';
import { type Backup, listBackups, type PastRuns } from './backups.ts';
import { countsForDueDate, type DrillSummary, formatDate, groupByDrill, isAhead, summarizeHistory } from './history.ts';
import { drillName } from './page.ts';
import { isWithin, splitPeriod } from './period.ts';
import { describeProblem } from './restore-facts.ts';

/** The worst comes first. */
const STAMPS: readonly Stamp[] = ['FAILING', 'GAPS', 'INCOMPLETE', 'ON TRACK', 'COMPLETE'];

export interface HistoryQuestion {
  readonly period: Period;
  readonly now: Date;
  /** If given, nothing else is due. */
  readonly scenario?: string | undefined;
  /** It is for that scenario, or else for the rehearsals, or else, if there are none, for every drill. */
  readonly maxAgeMs?: number | undefined;
  /** What could not be read, or is not finished. */
  readonly warnings: readonly string[];
}

export interface DueRun {
  readonly scenario: string;
  readonly name: string;
  readonly backup: Backup | null;
  /** Null if it has never run. */
  readonly standing: DrillSummary | null;
}

export interface JudgedHistory {
  readonly stamp: Stamp;
  readonly backups: readonly HistoryBackup[];
  readonly standings: DrillSummary[];
  readonly due: readonly DueRun[];
  /** Why passes do not count any more. */
  readonly lapses: readonly (DueRun & { readonly lapse: string })[];
  readonly failures: readonly HistoryFailure[];
  /** The quarters of the drills that restore no backup, and so count for none. */
  readonly otherQuarters: readonly HistoryQuarter[];
}

export function judgeHistory(past: PastRuns, question: HistoryQuestion): JudgedHistory {
  const { now, scenario, maxAgeMs = USUAL_PERIOD_MS, period, warnings } = question;
  const hasRehearsals = past.repositories.length > 0 || past.records.some((run) => run.scenario === SNAPSHOT_REHEARSAL);
  const aged = scenario ?? (hasRehearsals ? SNAPSHOT_REHEARSAL : undefined);
  const ageOf = (name: string): number => (name === (aged ?? name) ? maxAgeMs : USUAL_PERIOD_MS);
  const isAsked = (run: { scenario: string }): boolean =>
    scenario === undefined ? ![SNAPSHOT_VERIFICATION, REAL_RESTORE].includes(run.scenario) : run.scenario === scenario;
  const summarize = (runs: readonly DrillRecord[]) =>
    summarizeHistory(runs.filter(isAsked), now, ageOf(scenario ?? ''));

  const judged = listBackups(past).map((backup) => judgeBackup(backup, summarize(backup.runs), question, ageOf));
  const others = past.records.filter(({ proof }) => proof === undefined);
  const standings = [...judged.flatMap((each) => each.standings), ...summarize(others)];
  const duties = judged.flatMap((each) => each.duties).filter(isAsked);
  const lateDrills = standings
    .filter((standing) => standing.isDue && !duties.some((duty) => duty.scenario === standing.scenario))
    .map((standing) => ({ scenario: standing.scenario, name: nameStanding(standing), backup: null, standing }));
  const missing = scenario ?? 'quorum-loss-3';
  const due = [
    ...(standings.length + duties.length > 0
      ? []
      : [{ scenario: missing, name: missing, backup: null, standing: null }]),
    ...duties.filter(({ isDue }) => isDue),
    ...lateDrills,
  ];
  const otherFailures = groupByDrill(selectPast(others, now)).flatMap((same) => listFailures(same, period));
  const isLate = isWithin(period, now.getTime()) && due.length > 0;
  const stamps: (Stamp | null)[] = [
    ...judged.map(({ row }) => row.stamp),
    ...otherFailures.map(findEffect),
    judged.length === 0 || warnings.length > 0 || isLate ? 'INCOMPLETE' : null,
  ];
  return {
    stamp: findWorst(stamps),
    backups: judged.map(({ row }) => row),
    standings,
    due,
    lapses: duties.flatMap(({ lapse, ...duty }) => (lapse === null ? [] : { ...duty, lapse })),
    failures: [...judged.flatMap(({ failures }) => failures), ...otherFailures].sort((a, b) =>
      a.firstAt.localeCompare(b.firstAt),
    ),
    otherQuarters: others[0] === undefined ? [] : listQuarters(others, startOf(others[0]), question),
  };
}

function judgeBackup(
  backup: Backup,
  standings: DrillSummary[],
  question: HistoryQuestion,
  ageOf: (name: string) => number,
) {
  const { period, now } = question;
  const periods = { rehearsalMs: ageOf(SNAPSHOT_REHEARSAL), drillMs: ageOf(RESTORE_DRILL) };
  const { rehearsal, drill: usual } = judgeDuties(backup, now.getTime(), periods);
  // A drill that is asked for by name has no time of grace.
  const drill =
    question.scenario === RESTORE_DRILL && usual.passedMs === null ? { ...usual, dueMs: null, isDue: true } : usual;
  const byScenario: Record<string, Duty> = { [SNAPSHOT_REHEARSAL]: rehearsal, [RESTORE_DRILL]: drill };
  const runs = selectPast(backup.runs, now);
  const proofs = runs.filter(({ proof }) => proof?.outcome === 'passed' && judgesNewestState(proof));
  // Every restore of the newest state shows that it works again.
  const failures = groupByDrill(runs).flatMap((same) =>
    listFailures(same[0]?.scenario === SNAPSHOT_REHEARSAL ? merge(same, proofs) : same, period),
  );
  const quarters = listQuarters(runs, backup.firstBackupMs, question);
  const isRunning = isWithin(period, now.getTime());
  const isCovered = isRunning
    ? drill.passedMs !== null && !drill.isDue && !rehearsal.isDue
    : quarters.some(isDrilled) && quarters.every((quarter) => isDrilled(quarter) || !quarter.isOwed);
  const row: HistoryBackup = {
    name: backup.name,
    repository: backup.repository,
    product: backup.product,
    clusterId: backup.basis?.clusterId ?? null,
    firstBackupAt: new Date(backup.firstBackupMs).toISOString(),
    rehearsal: describeDuty(rehearsal),
    drill: describeDuty(drill),
    quarters,
    longestGapMs: findLongestGapMs(proofs, Math.max(period.fromMs, backup.firstBackupMs), Math.min(period.toMs, +now)),
    stamp: findWorst([
      ...failures.map(findEffect),
      judgeGaps(quarters),
      isCovered ? (isRunning ? 'ON TRACK' : 'COMPLETE') : 'INCOMPLETE',
    ]),
  };
  const dated = standings.map((standing) => {
    const duty = byScenario[standing.scenario];
    return duty === undefined ? standing : { ...standing, dueOn: describeDuty(duty).dueOn, isDue: duty.isDue };
  });
  const duties = Object.entries(byScenario).map(([scenario, { isDue, lapse }]) => {
    const standing = dated.findLast((each) => each.scenario === scenario) ?? null;
    return { scenario, name: `${scenario} of ${backup.name}`, backup, standing, isDue, lapse };
  });
  return { row, failures, standings: dated, duties };
}

export function nameStanding(standing: DrillSummary): string {
  return drillName({ ...standing, proof: standing });
}

function describeDuty({ passedMs, dueMs, isDue }: Duty): HistoryBackup['drill'] {
  const passedAt = passedMs === null ? null : new Date(passedMs).toISOString();
  return { passedAt, dueOn: dueMs === null ? null : formatDate(dueMs), isDue };
}

function findWorst(stamps: readonly (Stamp | null)[]): Stamp {
  return STAMPS.find((stamp) => stamps.includes(stamp)) ?? 'INCOMPLETE';
}

function findEffect({ passedAt, weight }: HistoryFailure): Stamp | null {
  return passedAt !== null || weight === 'none' ? null : weight === 'failure' ? 'FAILING' : 'INCOMPLETE';
}

function isDrilled({ drills }: HistoryQuarter): boolean {
  return drills.pass > 0;
}

/** A later drill ends the gap. It cannot fill it, so the period stays incomplete. */
function judgeGaps(quarters: readonly HistoryQuarter[]): Stamp | null {
  const gap = quarters.findLastIndex(({ isGap }) => isGap);
  return gap < 0 ? null : quarters.slice(gap).some(isDrilled) ? 'INCOMPLETE' : 'GAPS';
}

/** The quarters since `firstMs`. Those that end before the first drill is due need none. */
function listQuarters(
  runs: readonly DrillRecord[],
  firstMs: number,
  { period, now }: HistoryQuestion,
): HistoryQuarter[] {
  return splitPeriod(period, 'quarter', now)
    .filter(({ toMs }) => toMs > firstMs)
    .map((quarter) => {
      const own = select(selectPast(runs, now), quarter);
      const drills = countVerdicts(own.filter(isDrill));
      const [hasEnded, isOwed] = [quarter.toMs <= now.getTime(), quarter.toMs > firstMs + USUAL_PERIOD_MS];
      const rehearsals = countVerdicts(own.filter(({ scenario }) => scenario === SNAPSHOT_REHEARSAL));
      return {
        name: quarter.name,
        hasEnded,
        isOwed,
        isGap: hasEnded && isOwed && drills.pass === 0,
        drills,
        rehearsals,
      };
    });
}

export function startOf({ startedAt }: DrillRecord): number {
  return Date.parse(startedAt);
}

export function select(runs: readonly DrillRecord[], period: Pick<Period, 'fromMs' | 'toMs'>): DrillRecord[] {
  return runs.filter((run) => isWithin(period, startOf(run)));
}

export function selectPast(runs: readonly DrillRecord[], now: Date): DrillRecord[] {
  return runs.filter((run) => !isAhead(run, now));
}

export function isDrill({ proof }: DrillRecord): boolean {
  return proof === undefined || proof.kind === 'drill';
}

export function countVerdicts(runs: readonly DrillRecord[]): Tally {
  const tally = { pass: 0, fail: 0, 'could-not-run': 0 };
  for (const { verdict } of runs) tally[verdict] += 1;
  return tally;
}

function merge(...lists: readonly DrillRecord[][]): DrillRecord[] {
  return [...new Set(lists.flat())].sort((a, b) => startOf(a) - startOf(b));
}

/** A rehearsal of a chosen point is often a search for a value, and only its damage says anything about the backup. */
function weigh(run: DrillRecord): HistoryFailure['weight'] {
  if (countsForDueDate(run)) return run.verdict === 'fail' ? 'failure' : 'doubt';
  return run.verdict === 'fail' && run.proof?.outcome !== 'check-failed' ? 'doubt' : 'none';
}

/** The longest time in which no restore of the newest state has passed. Null if none has. */
function findLongestGapMs(proofs: readonly DrillRecord[], fromMs: number, toMs: number): number | null {
  const passed = select(proofs, { fromMs, toMs: toMs + 1 }).map(startOf);
  const times = [fromMs, ...passed, toMs];
  return passed.length === 0
    ? null
    : times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? atMs)), 0);
}

/** Every drill gets a row of its own. A schedule can fail in the same way every hour, which gets one row. */
function listFailures(same: readonly DrillRecord[], period: Period): HistoryFailure[] {
  const failures: HistoryFailure[] = [];
  let passedAt: string | null = null;
  let later: DrillRecord | undefined;
  // From the newest run back, the next pass is always known.
  for (const run of same.toReversed()) {
    const { drillId: id, startedAt, verdict, problem } = run;
    const isRepeated = run.isScheduled && later?.isScheduled && later.verdict === verdict && later.problem === problem;
    later = run;
    // A rehearsal of an earlier point does not show that the newest one works again.
    if (verdict === 'pass' && countsForDueDate(run)) passedAt = startedAt;
    if (verdict === 'pass' || !isWithin(period, startOf(run))) continue;
    const joined = isRepeated ? failures.pop() : undefined;
    const reason = describeProblem(run) ?? 'no reason was recorded';
    const count = (joined?.count ?? 0) + 1;
    failures.push({
      id,
      name: drillName(run),
      firstAt: startedAt,
      lastAt: joined?.lastAt ?? startedAt,
      count,
      verdict,
      weight: weigh(run),
      reason,
      passedAt,
    });
  }
  return failures;
}
