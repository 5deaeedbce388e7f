import type { ReplayRules } from '../../disk/replay.ts';
import type { LogIndex } from '../../model/raft.ts';
import { type ClockDoubt, FALL_MS, widenTime } from './clock-doubt.ts';
import type { SnapshotSource } from './sources.ts';
import type { EntryStream, TimeMark } from './stream.ts';

/** What a time is known from: the content of an entry, the clock of a backup, or the modification time of a file. */
export type TimeSource = 'entry' | 'backup' | 'file';

export interface KnownTime {
  /** RFC 3339. */
  readonly at: string;
  readonly source: TimeSource;
}

/** When an entry was written. Both bounds are equal if it has a time of its own. */
export interface TimeBounds {
  readonly after: KnownTime | null;
  readonly before: KnownTime | null;
}

export interface Mark extends TimeMark {
  readonly source: TimeSource;
}

/** Yields everything that is known about times, in index order. */
export function* readMarks(
  stream: EntryStream,
  snapshots: readonly SnapshotSource[],
  rules: ReplayRules,
  from: LogIndex,
): Generator<Mark> {
  const outside = [
    ...stream.sources.flatMap(({ marks }) => marks),
    ...snapshots.flatMap(({ report: { index, takenAt, fileTime } }): TimeMark[] => {
      const at = takenAt ?? fileTime;
      return index === null || at === undefined ? [] : [{ index, atMs: Date.parse(at), isExact: takenAt !== null }];
    }),
  ]
    .filter(({ index }) => index >= from)
    .map((mark): Mark => ({ ...mark, source: mark.isExact === true ? 'backup' : 'file' }))
    .sort((a, b) => b.index - a.index || b.atMs - a.atMs);
  for (const entry of stream.entries({ from })) {
    while ((outside.at(-1)?.index ?? Infinity) < entry.index) yield outside.pop() as Mark;
    const atMs = rules.readTime(entry);
    if (atMs !== null) yield { index: entry.index, atMs, isExact: true, source: 'entry' };
  }
  yield* outside.reverse();
}

export interface EntriesBefore {
  /** The entries up to this one were written before the time, by every clock. */
  readonly last: LogIndex | null;
  /** Those after this one were not, and nothing shows on which side the ones between them fall. */
  readonly doubtfulTo: LogIndex;
  /** Set if the clocks disagree. It is the last entry that one of them puts before the time. */
  readonly disputedTo: LogIndex | null;
}

/** Turns a time into entries. It reads all marks, because a time that falls again puts the earlier ones in doubt. */
export function findEntriesBefore(
  marks: Iterable<Mark>,
  timeMs: number,
  doubts: readonly ClockDoubt[] = [],
): EntriesBefore {
  let [last, disputedTo] = [null as LogIndex | null, null as LogIndex | null];
  let crossing: { readonly doubtfulTo: LogIndex; readonly lowMs: number } | null = null;
  const reachedMs = { entry: -Infinity, backup: -Infinity, file: -Infinity };
  // The time of an entry is that of the servers, so the other clock is on the other side.
  const mirrored = doubts.map((doubt) => ({ ...doubt, earlierMs: doubt.laterMs, laterMs: doubt.earlierMs }));
  for (const { index, atMs, isExact, source } of marks) {
    const { lowMs, highMs } = widenTime(source === 'entry' ? mirrored : doubts, index, atMs);
    const hasFallen = isExact === true && highMs < Math.max(reachedMs[source], crossing?.lowMs ?? -Infinity) - FALL_MS;
    if (crossing !== null) {
      if (hasFallen && lowMs < timeMs) disputedTo = index;
    } else if (highMs < timeMs && !hasFallen) [last, disputedTo] = [index, null];
    else if (lowMs < timeMs) disputedTo = index;
    else if (isExact === true) crossing = { doubtfulTo: source === 'entry' ? index - 1 : index, lowMs };
    reachedMs[source] = Math.max(reachedMs[source], lowMs);
  }
  return { last, doubtfulTo: crossing?.doubtfulTo ?? Infinity, disputedTo: disputedTo === last ? null : disputedTo };
}

export function boundTimes(marks: Iterable<Mark>, indexes: Iterable<LogIndex>): Map<LogIndex, TimeBounds> {
  const waiting = [...new Set(indexes)].sort((a, b) => b - a);
  const bounds = new Map<LogIndex, TimeBounds>();
  const known = (mark: Mark | null) => mark && { at: new Date(mark.atMs).toISOString(), source: mark.source };
  let earlier: Mark | null = null;
  for (const mark of marks) {
    for (let index = waiting.at(-1); index !== undefined && index <= mark.index; index = waiting.at(-1)) {
      const isOwn = mark.source === 'entry' && mark.index === index;
      bounds.set(index, { after: known(isOwn ? mark : earlier), before: known(mark) });
      waiting.pop();
    }
    if (waiting.length === 0) break;
    if (mark.isExact === true) earlier = mark;
  }
  for (const index of waiting) bounds.set(index, { after: known(earlier), before: null });
  return bounds;
}
