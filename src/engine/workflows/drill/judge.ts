import type { DrillObjective, DrillRecord, FollowUp } from '../../model/drill-record.ts';
import { missedWords } from '../../report/words.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { DrillFile, DrillLimits } from './drill-file.ts';
import type { Ending } from './timeline.ts';

/** What a run measured; null: not measured, and an objective about it is missed. */
export interface Measured {
  readonly rtoMs: number | null;
  readonly rpoLost: number | null;
  readonly rpoDuplicated: number | null;
  readonly electionMs: number | null;
  readonly failureRatePercent: number | null;
  readonly replicaLag: number | null;
}

const CLOCK = 'monotonic clock of the drill process';

/** A time that a run took, and the two events it lies between; null: the second one never came. */
export interface Measure {
  readonly ms: number | null;
  readonly from: string;
  readonly to: string;
}

/** The objectives of a run in the order of reports, each with what was measured. */
export function objectivesOf(
  limits: DrillLimits,
  measured: Measured,
  points: Readonly<Record<'rto' | 'election', readonly [from: string, to: string]>>,
  isOutageExcused: boolean,
): DrillObjective[] {
  const words: Record<DrillObjective['name'], readonly [from: string, to: string]> = {
    rtoMs: points.rto,
    rpoLost: ['every acknowledged write', 'read back at the end'],
    rpoDuplicated: ['every write', 'counted in the final state'],
    electionMs: points.election,
    failureRatePercent: [
      'first operation',
      `last operation${isOutageExcused ? ', not counting the outage until clients were let back in' : ''}`,
    ],
    replicaLag: ['traffic ends', 'slowest member, entries behind the commit index'],
  };
  return (Object.keys(words) as DrillObjective['name'][]).flatMap((name) => {
    const limit = limits[name];
    if (limit === undefined) return [];
    const value = measured[name];
    return [
      {
        name,
        limit,
        measured: value,
        ok: value !== null && value <= limit,
        from: words[name][0],
        to: words[name][1],
        clock: name.startsWith('rpo') ? 'none: counted' : CLOCK,
      },
    ];
  });
}

/** Share of client operations that failed outside the excused stretches, in percent; null when there were none. */
export function failureRateOf(
  endings: readonly Ending[],
  excused: readonly { readonly fromMs: number; readonly toMs: number }[],
): number | null {
  const counted = endings.filter(
    ({ atMs }) => !excused.some((stretch) => atMs >= stretch.fromMs && atMs <= stretch.toMs),
  );
  if (counted.length === 0) return null;
  return Math.round((counted.filter((ending) => !ending.ok).length / counted.length) * 10_000) / 100;
}

/** A failed check fails the run, then a missed objective. Checks that could not run fail nothing. */
export function verdictOf(
  checks: readonly CheckLine[],
  objectives: readonly DrillObjective[],
): { verdict: 'pass' | 'fail'; problem: string | null } {
  const failed = checks.filter((check) => check.ok === false);
  const missed = objectives.filter((objective) => !objective.ok);
  const problem =
    failed[0] === undefined
      ? missed[0] === undefined
        ? null
        : missedWords(missed[0])
      : `check failed: ${failed[0].name}: ${failed[0].detail}`;
  return { verdict: problem === null ? 'pass' : 'fail', problem };
}

/** Exit codes of the contract: could not run 11, a check failed 3, an objective missed 10. */
export function exitOf(record: Pick<DrillRecord, 'verdict' | 'checks' | 'objectives' | 'problem'>): 0 | 3 | 10 | 11 {
  if (record.verdict === 'could-not-run') return 11;
  if (record.verdict === 'pass') return 0;
  return record.checks.some((check) => check.ok === false) ? 3 : 10;
}

/** Action items of this run: those of the file, then open ones of the last run. Where both name one, the file wins. */
export function carryFollowUps(file: Pick<DrillFile, 'followUps'>, last: readonly FollowUp[]): FollowUp[] {
  const named = new Set(file.followUps.map((item) => item.id));
  return [...file.followUps, ...last.filter((item) => item.state === 'open' && !named.has(item.id))];
}
