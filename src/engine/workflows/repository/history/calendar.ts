// Groups snapshots into the days, weeks, months and years of a retention. All of them are those of UTC, so that every
// machine that prunes a repository keeps the same snapshots.
import { widenTime } from '../../../operations/replay/clock-doubt.ts';
import { type Backup, isFuture } from './types.ts';

const DAY_MS = 86_400_000;

/** `number` rises with time, and is the same within a period. */
export const CALENDAR = [
  { key: 'keepDaily', reason: 'daily', unit: 'day', number: (atMs: number) => Math.floor(atMs / DAY_MS) },
  // A week begins on Monday, and 1970 began on a Thursday.
  { key: 'keepWeekly', reason: 'weekly', unit: 'week', number: (atMs: number) => Math.floor((atMs / DAY_MS + 3) / 7) },
  {
    key: 'keepMonthly',
    reason: 'monthly',
    unit: 'month',
    number: (atMs: number) => 12 * new Date(atMs).getUTCFullYear() + new Date(atMs).getUTCMonth(),
  },
  { key: 'keepYearly', reason: 'yearly', unit: 'year', number: (atMs: number) => new Date(atMs).getUTCFullYear() },
] as const;

export type CalendarRule = (typeof CALENDAR)[number];
/** For how many periods of each kind the last snapshot stays. Periods without a snapshot do not count. */
export type CalendarCounts = { readonly [Key in CalendarRule['key']]?: number | undefined };

export function hasCalendar(counts: CalendarCounts): boolean {
  return CALENDAR.some(({ key }) => counts[key] !== undefined);
}

/** Snapshots of one timeline and one period that follow each other, the newest first. */
export interface Run {
  readonly period: number;
  readonly backups: Backup[];
}

function widen({ doubts, record, fromMs }: Backup) {
  const bounded = doubts.filter(({ earlierMs, laterMs }) => earlierMs + laterMs < Infinity);
  return widenTime(bounded, record.index, fromMs);
}

/** The dates that a snapshot can have. Its recorded one is all that is left once its log has been removed. */
export const CLOCKS: readonly ((backup: Backup) => number)[] = [
  ({ fromMs }) => fromMs,
  ({ record }) => Date.parse(record.takenAt),
  (backup) => widen(backup).lowMs,
  (backup) => widen(backup).highMs,
];

/**
 * A period has several runs if a timeline began in it, or if a wrong clock has put a later snapshot into it.
 * @param backups In the order of the catalog. Those that are dated in the future belong to no period.
 */
export function listRuns(
  backups: readonly Backup[],
  rule: CalendarRule,
  date: (backup: Backup) => number,
  nowMs: number,
): Run[] {
  const runs: Run[] = [];
  for (const backup of backups) {
    if (isFuture(date(backup), nowMs)) continue;
    const [period, last] = [rule.number(date(backup)), runs.at(-1)];
    if (last?.period === period && last.backups[0]?.timeline === backup.timeline) last.backups.push(backup);
    else runs.push({ period, backups: [backup] });
  }
  return runs;
}

/** The newest periods by the order of the backups, and by their dates. These differ only after a wrong clock. */
export function choosePeriods(runs: readonly Run[], count: number): Set<number> {
  const periods = [...new Set(runs.map(({ period }) => period))];
  return new Set([...periods.slice(0, count), ...periods.toSorted((a, b) => b - a).slice(0, count)]);
}
