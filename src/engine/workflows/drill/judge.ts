import type { DrillObjective, FollowUp } from '../../model/drill-record.ts';
import { missedWords } from '../../report/words.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { DrillFile, DrillLimits } from './drill-file.ts';
import type { Completion } from './timeline.ts';

/** The measurements of a run. An objective counts as missed if its value is null, which means not measured. */
export type Measured = Readonly<Record<DrillObjective['name'], number | null>>;

const CLOCK = 'monotonic clock of the drill process';

/** The time between two events. `ms` is null if the second event never happened. */
export interface Measure {
  readonly ms: number | null;
  readonly from: string;
  readonly to: string;
}

/** Compares each limit with its measurement, in the order in which reports show them. */
export function judgeObjectives(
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
    const [from, to] = words[name];
    const clock = name.startsWith('rpo') ? 'none: counted' : CLOCK;
    return [{ name, limit, measured: value, ok: value !== null && value <= limit, from, to, clock }];
  });
}

/** The percentage of operations that failed outside the excused periods, or null if there were no operations. */
export function calculateFailureRate(
  endings: readonly Completion[],
  excused: readonly { readonly fromMs: number; readonly toMs: number }[],
): number | null {
  const counted = endings.filter(
    ({ atMs }) => !excused.some((stretch) => atMs >= stretch.fromMs && atMs <= stretch.toMs),
  );
  if (counted.length === 0) return null;
  return Math.round((counted.filter((ending) => !ending.ok).length / counted.length) * 10_000) / 100;
}

/** A failed check or a missed objective fails the run, and checks are reported first. A skipped check does not. */
export function decideVerdict(
  checks: readonly CheckLine[],
  objectives: readonly DrillObjective[],
): { verdict: 'pass' | 'fail'; problem: string | null } {
  const failed = checks.find((check) => check.ok === false);
  if (failed !== undefined) return { verdict: 'fail', problem: `check failed: ${failed.name}: ${failed.detail}` };
  const missed = objectives.find((objective) => !objective.ok);
  return missed === undefined ? { verdict: 'pass', problem: null } : { verdict: 'fail', problem: missedWords(missed) };
}

/** Combines the action items of the file with the open ones of the last run. For the same id, the file wins. */
export function carryFollowUps(file: Pick<DrillFile, 'followUps'>, last: readonly FollowUp[]): FollowUp[] {
  const named = new Set(file.followUps.map((item) => item.id));
  return [...file.followUps, ...last.filter((item) => item.state === 'open' && !named.has(item.id))];
}
