// The sentences about a restored backup, which the reports of drills, rehearsals and recoveries share.
import { counted, showSize, showTime } from '../model/measure-words.ts';
import type { StateAsOf } from '../model/state-as-of.ts';

/** Null is a fact that is not known. */
export interface RestoredState {
  readonly index: number | null;
  readonly time: string | null;
  readonly bound?: StateAsOf['bound'] | undefined;
  readonly replayed: number;
  readonly keys?: number | null;
}

const BOUNDS = { exact: 'as of', before: 'written by', after: 'written after' } as const;
/** What goes before the age of a state whose time is only a bound. */
export const AGE_BOUNDS = { exact: '', before: 'at least ', after: 'at most ' } as const;

export function describeSnapshot({ path, bytes, takenAt }: { path: string; bytes: number; takenAt: string | null }) {
  return `${path} (${showSize(bytes)}${isTime(takenAt) ? `, taken at ${showTime(takenAt)}` : ''})`;
}

/** `entry 4711, as of 2027-01-12 09:29:58 UTC, with 20 keys. 12 entries of the log were replayed on the snapshot.` */
export function describeState({ index, time, bound = 'exact', replayed, keys = null }: RestoredState): string {
  const parts = [
    index === null ? 'an unknown entry' : `entry ${index}`,
    isTime(time) ? `${BOUNDS[bound]} ${showTime(time, bound === 'before' ? 'up' : 'down')}` : 'of an unknown time',
    keys === null ? [] : `with ${counted(keys, 'key')}`,
  ];
  const log =
    replayed === 0
      ? 'No log was replayed.'
      : `${counted(replayed, 'log entry was', 'log entries were')} replayed on the snapshot.`;
  return `${parts.flat().join(', ')}. ${log}`;
}

/** How old a state was at a moment, or null if that is not known. A log that is still shipped can end after it. */
export function findAgeMs({ time }: Pick<RestoredState, 'time'>, atMs: number): number | null {
  return isTime(time) ? Math.max(0, atMs - Date.parse(time)) : null;
}

/** A record is read from a file, which may hold any text. */
function isTime(text: string | null): text is string {
  return text !== null && !Number.isNaN(Date.parse(text));
}
