// Reduces the records of a period to the content of one page.
import { RESTORE_DRILL, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../model/drill-names.ts';
import type { DrillObjective, DrillRecord } from '../../model/drill-record.ts';
import type {
  HistoryDrill,
  HistoryFailure,
  HistoryMeasure,
  HistoryMonth,
  HistoryPage,
  HistoryQuarter,
  HistoryTrend,
  Period,
  Tally,
} from '../../model/history-page.ts';
import { counted, showTime } from '../../model/measure-words.ts';
import { summarizePeriod } from '../../report/history-words.ts';
import { listFacts } from '../../report/parts.ts';
import { limitWords, objectiveValue } from '../../report/words.ts';
import { calculateMedian, countsForDueDate, formatDate, groupByDrill, isAhead } from './history.ts';
import { drillName, findOperator, findRtoLimit } from './page.ts';
import { DAY_MS, isWithin, splitPeriod } from './period.ts';
import { describePlace, describeProblem } from './restore-facts.ts';

export interface HistoryRequest {
  readonly period: Period;
  readonly now: Date;
  /** The directory and the repository that were read. */
  readonly sources: readonly string[];
  readonly warnings: readonly string[];
  readonly tool: string;
}

/** @param records All that are known, oldest first. Those outside the period show whole quarters, and repairs. */
export function pageOfHistory(records: readonly DrillRecord[], request: HistoryRequest): HistoryPage {
  const { period, now, sources, warnings, tool } = request;
  const past = records.filter((run) => !isAhead(run, now));
  const runs = select(past, period);
  const rehearsals = runs.filter(isRehearsal);
  const content = {
    period,
    warnings,
    quarters: splitPeriod(period, 'quarter', now).map((quarter) => countQuarter(select(past, quarter), quarter, now)),
    drills: runs.filter(isDrill).map(describeDrill),
    failures: groupByDrill(past)
      .flatMap((same) => listFailures(same, period))
      .sort((a, b) => a.firstAt.localeCompare(b.firstAt)),
    months: runs.every(isDrill)
      ? []
      : splitPeriod(period, 'month', now).map((month) => countMonth(runs, month, request)),
    trends: groupByDrill(runs).flatMap(findTrend),
  };
  const proofs = {
    tally: countVerdicts(rehearsals),
    scheduled: rehearsals.filter(({ isScheduled }) => isScheduled).length,
    longestGapMs: findLongestGapMs(runs, period, now),
  };
  return {
    ...content,
    ...summarizePeriod(content, countVerdicts(runs.filter((run) => run.scenario === RESTORE_DRILL)), proofs, now),
    facts: listFacts({
      period: `${formatDate(period.fromMs)} to ${formatDate(period.toMs - 1)}`,
      'made at': `${showTime(now.getTime()).slice(0, 16)} UTC`,
      'read from': sources.join(' and '),
      tool: `raft-inspector ${tool}`,
    }),
  };
}

function startOf({ startedAt }: DrillRecord): number {
  return Date.parse(startedAt);
}

function select(runs: readonly DrillRecord[], period: Pick<Period, 'fromMs' | 'toMs'>): DrillRecord[] {
  return runs.filter((run) => isWithin(period, startOf(run)));
}

function isRehearsal({ scenario }: DrillRecord): boolean {
  return scenario === SNAPSHOT_REHEARSAL;
}

function isDrill({ scenario }: DrillRecord): boolean {
  return scenario !== SNAPSHOT_REHEARSAL && scenario !== SNAPSHOT_VERIFICATION;
}

function countVerdicts(runs: readonly DrillRecord[]): Tally {
  const tally = { pass: 0, fail: 0, 'could-not-run': 0 };
  for (const { verdict } of runs) tally[verdict] += 1;
  return tally;
}

function countQuarter(runs: readonly DrillRecord[], { name, toMs }: Period, now: Date): HistoryQuarter {
  const others = runs.filter((run) => isDrill(run) && run.scenario !== RESTORE_DRILL);
  return {
    name,
    hasEnded: toMs <= now.getTime(),
    restoreDrills: countVerdicts(runs.filter(({ scenario }) => scenario === RESTORE_DRILL)),
    ownDrills: countVerdicts(others.filter(({ cluster }) => cluster !== null)),
    practiceDrills: countVerdicts(others.filter(({ cluster }) => cluster === null)),
    rehearsals: countVerdicts(runs.filter(isRehearsal)),
  };
}

function countMonth(all: readonly DrillRecord[], month: Period, { period, now }: HistoryRequest): HistoryMonth {
  const runs = select(all, month);
  const rehearsals = runs.filter(isRehearsal);
  const times = rehearsals.flatMap(({ rtoMs }) => rtoMs ?? []);
  const days = Array.from({ length: (month.toMs - month.fromMs) / DAY_MS }, (_, at) => month.fromMs + at * DAY_MS)
    .filter((fromMs) => isWithin(period, fromMs) && fromMs <= now.getTime())
    .map((fromMs) => {
      const ofDay = select(rehearsals, { fromMs, toMs: fromMs + DAY_MS });
      const described = ofDay.map(
        ({ startedAt, drillId, verdict, isScheduled }) =>
          `${startedAt.slice(11, 16)} ${drillId} ${isScheduled ? 'scheduled ' : ''}${verdict}`,
      );
      return { day: new Date(fromMs).getUTCDate(), tally: countVerdicts(ofDay), runs: described };
    });
  return {
    name: month.name,
    days,
    scheduled: countVerdicts(rehearsals.filter(({ isScheduled }) => isScheduled)),
    manual: countVerdicts(rehearsals.filter(({ isScheduled }) => !isScheduled)),
    verifications: countVerdicts(runs.filter(({ scenario }) => scenario === SNAPSHOT_VERIFICATION)),
    medianRestoreMs: times.length === 0 ? null : calculateMedian(times),
  };
}

function describeDrill(run: DrillRecord): HistoryDrill {
  const { drillId, startedAt, scenario, engine, nodes, cluster, restore, verdict, rtoMs, rpoMs, rpo } = run;
  const measure = (name: DrillObjective['name'], value: number | null, unit = ''): HistoryMeasure => {
    const objective = run.objectives.find((each) => each.name === name);
    return {
      measured: value === null ? null : `${objectiveValue(name, value)}${unit}`,
      limit: objective ? limitWords(objectiveValue(name, objective.limit), objective.isDefault) : null,
      isMissed: value !== null && objective?.ok === false,
    };
  };
  const members = cluster === null ? `a practice cluster of ${nodes}` : `${counted(nodes, 'member')} of ${cluster.id}`;
  return {
    id: drillId,
    startedAt,
    scenario,
    where: `${engine}, ${restore === undefined ? members : describePlace(restore.place)}`,
    sha256: restore?.snapshot?.sha256 ?? null,
    operator: findOperator(run) ?? null,
    rto: measure('rtoMs', rtoMs),
    rpo:
      rpoMs === undefined && restore === undefined
        ? measure('rpoLost', rpo.lost, ' lost')
        : measure('rpoMs', rpoMs ?? null),
    verdict,
  };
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
      reason,
      passedAt,
    });
  }
  return failures;
}

function findTrend(same: readonly DrillRecord[]): HistoryTrend[] {
  const points = same.flatMap((run) => {
    const { drillId: id, rtoMs, verdict } = run;
    const atMs = startOf(run);
    return rtoMs === null ? [] : [{ id, date: formatDate(atMs), atMs, rtoMs, verdict, ...findRtoLimit(run) }];
  });
  return same[0] === undefined || points.length < 2 ? [] : [{ name: drillName(same[0]), points }];
}

/** The longest time within the period in which no restore of the newest state has passed. */
function findLongestGapMs(runs: readonly DrillRecord[], { fromMs, toMs }: Period, now: Date): number {
  const proofs = runs.filter(
    (run) => run.verdict === 'pass' && !run.isChosenPoint && (isRehearsal(run) || run.scenario === RESTORE_DRILL),
  );
  const times = [fromMs, ...proofs.map(startOf), Math.min(toMs, now.getTime())];
  return times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? atMs)), 0);
}
