import type { LogIndex } from './raft.ts';
import { describeIncrements, type Increments } from './increments.ts';
import { showTime } from './measure-words.ts';
import type { SnapshotFileReport } from './snapshot-file.ts';

/** The state that a restore reaches. */
export interface StateAsOf {
  /** Its last entry. Null if the snapshot does not say. */
  index: LogIndex | null;
  /** In RFC 3339. Null if nothing shows it. */
  time: string | null;
  /** Whether the cluster was in this state at that time, or the entry was written at some moment before or after it. */
  bound: 'exact' | 'before' | 'after';
  /** The later entries that are known to have existed. Null does not mean that there were none. */
  missing: { from: LogIndex; to: LogIndex } | null;
  /** Another tool's backups of the changes after the snapshot, which are not applied. */
  leftOut?: Increments;
}

export function stateOfSnapshot({ index, takenAt, fileTime, isUnconfirmed, leftOut }: SnapshotFileReport): StateAsOf {
  return {
    index,
    time: takenAt ?? fileTime ?? null,
    bound: fileTime === undefined && isUnconfirmed !== true ? 'exact' : 'before',
    missing: null,
    ...(leftOut && { leftOut }),
  };
}

/** Completes "state as of ", and says what comes after it. */
export function describeStateAsOf({ index, time, bound, missing, leftOut }: StateAsOf): string {
  const when =
    time === null
      ? 'at an unknown time'
      : {
          exact: showTime(time),
          before: `written by ${showTime(time, 'up')}`,
          after: `written after ${showTime(time)}`,
        }[bound];
  const later =
    missing === null
      ? 'Any later write is not included'
      : missing.from === missing.to
        ? `Entry ${missing.from} came later, and is not included`
        : `Entries ${missing.from}-${missing.to} came later, and are not included`;
  const beside = leftOut === undefined ? '' : `. Not applied: ${describeIncrements(leftOut)}`;
  return `${index === null ? 'an unknown entry' : `entry ${index}`}, ${when}. ${later}${beside}`;
}
