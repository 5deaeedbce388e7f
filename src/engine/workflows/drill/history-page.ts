// Reduces the records of a period to the content of one page.
import { RESTORE_DRILL, SNAPSHOT_REHEARSAL, SNAPSHOT_VERIFICATION } from '../../model/drill-names.ts';
import type { DrillObjective, DrillRecord } from '../../model/drill-record.ts';
import type {
  HistoryDrill,
  HistoryMeasure,
  HistoryMonth,
  HistoryPage,
  HistoryTrend,
  Period,
} from '../../model/history-page.ts';
import { counted, showTime } from '../../model/measure-words.ts';
import { summarizePeriod } from '../../report/history-words.ts';
import { listFacts } from '../../report/parts.ts';
import { limitWords, objectiveValue } from '../../report/words.ts';
import { calculateMedian, formatDate, groupByDrill } from './history.ts';
import { countVerdicts, isDrill, type JudgedHistory, select, selectPast, startOf } from './judge-history.ts';
import { drillName, findOperator, findRtoLimit } from './page.ts';
import { DAY_MS, isWithin, splitPeriod } from './period.ts';
import { describePlace } from './restore-facts.ts';

export interface HistoryRequest {
  readonly period: Period;
  readonly now: Date;
  /** The directory and the repositories that were read. */
  readonly sources: readonly string[];
  readonly warnings: readonly string[];
  readonly tool: string;
}

/** @param records The runs to list, oldest first. */
export function pageOfHistory(
  records: readonly DrillRecord[],
  judged: JudgedHistory,
  request: HistoryRequest,
): HistoryPage {
  const { period, now, sources, warnings, tool } = request;
  const runs = select(selectPast(records, now), period);
  const rehearsals = runs.filter(isRehearsal);
  const content = {
    stamp: judged.stamp,
    period,
    warnings,
    backups: judged.backups,
    failures: judged.failures,
    otherQuarters: judged.otherQuarters,
    drills: runs.filter(isDrill).map(describeDrill),
    months: runs.every(isDrill)
      ? []
      : splitPeriod(period, 'month', now).map((month) => countMonth(runs, month, request)),
    trends: groupByDrill(runs).flatMap(findTrend),
  };
  return {
    ...content,
    ...summarizePeriod(content, {
      restoreDrills: countVerdicts(runs.filter((run) => run.scenario === RESTORE_DRILL)),
      rehearsals: countVerdicts(rehearsals),
      scheduled: rehearsals.filter(({ isScheduled }) => isScheduled).length,
      otherDrills: countVerdicts(runs.filter(({ proof }) => proof === undefined)),
      otherDue: judged.due
        .filter(({ backup, standing }) => backup === null && standing !== null)
        .map(({ name }) => name),
    }),
    facts: listFacts({
      period: `${formatDate(period.fromMs)} to ${formatDate(period.toMs - 1)}`,
      'made at': `${showTime(now.getTime()).slice(0, 16)} UTC`,
      'read from': sources.join(' and '),
      tool: `raft-inspector ${tool}`,
    }),
  };
}

function isRehearsal({ scenario }: DrillRecord): boolean {
  return scenario === SNAPSHOT_REHEARSAL;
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
    source: restore === undefined ? null : (run.proof?.repository?.location ?? restore.source),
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

function findTrend(same: readonly DrillRecord[]): HistoryTrend[] {
  const points = same.flatMap((run) => {
    const { drillId: id, rtoMs, verdict } = run;
    const atMs = startOf(run);
    return rtoMs === null ? [] : [{ id, date: formatDate(atMs), atMs, rtoMs, verdict, ...findRtoLimit(run) }];
  });
  return same[0] === undefined || points.length < 2 ? [] : [{ name: drillName(same[0]), points }];
}
