// Estimates what the entries of a window have left in its gaps, where that cannot be proven.
//
// Without a proof, the revision of an entry is known only within bounds. They come from marks: entries that can be
// matched with a row.
//
// Invariant: after each entry, `writes` has the last predicted write of every key that an entry may have written into a
// gap, and such a key is in `uncertain` unless a certain write has followed the last entry that may have gone
// otherwise.
//
// Example: revisions 11 and 12 are lost, and the user `guest` may lack the right to write.
//
//   entry  request         stored  revisions  conclusion
//   20     put a           10: a   10         The window starts here.
//   21     put b as guest  -       11-12      It may lie in the gap, so b gets this value, and is uncertain.
//   22     put c as guest  -       11-12      The same holds for c.
//   23     put c           -       11-12      It cannot have failed, so c gets this value, and is certain again.
//   24     put d           13: d   13         This is a mark. Its row is intact, so d needs no guess.
import type { Key, KeyOperation } from '../../../disk/keys.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { EtcdRequest } from '../data/requests.ts';
import { type Hole, readDoubted } from './log-facts.ts';
import { Machine, type Prediction } from './machine.ts';
import { findFirst, isBefore, type Position, type Span, START, startOf } from './positions.ts';
import { entriesOf, holesOf, MAX_WINDOW_BYTES, type ReplayJob, ROW_OVERHEAD_BYTES } from './replay-window.ts';
import { digestRow, digestWrite, keyOfRow, type Row } from './rows.ts';
import type { Anchor, Window } from './windows.ts';

/** Beyond this many rows, a window gets no further marks. */
const MAX_MARKS = 300_000;

/** The last write of a key in the gaps. The revision of its row means nothing. */
export interface GuessedWrite {
  readonly row: Row;
  /** It was made before this revision. */
  readonly before: number;
}

export interface Guessed {
  readonly kind: 'guessed';
  readonly writes: ReadonlyMap<Key, GuessedWrite>;
  /** The keys for which that depends on the outcome of a comparison, or on rights. */
  readonly uncertain: ReadonlySet<Key>;
  /** The most revisions that the entries can have made. */
  readonly requests: number;
}

/** An entry whose row can still be read, and the branch of it that wrote the row. */
interface Mark extends Anchor {
  readonly branch: 'onSuccess' | 'onFailure';
}

/** The revisions that an entry can have made, from `from` up to but not including `before`. */
interface Bounds {
  readonly from: number;
  readonly before: number;
  /** Set if the entry is a mark itself. */
  readonly mark: Mark | null;
}

/** Returns null if the result is too large. */
export function guessWindow(window: Window, job: ReplayJob): Guessed | null {
  const holes = holesOf(window, job);
  const marks = findMarks(window, job, findFirstRow(window, job, holes));
  const machine = new Machine(job.states, window.start?.revision ?? 0, job.surroundings, true);
  const guesses = new Guesses(machine);
  let requests = holes.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  for (const { index, request } of entriesOf(window, job)) {
    requests += 1;
    const bounds = findBounds(index, marks, window, holes);
    const { from, before, mark } = bounds;
    const mayBeLost = reachesGap(bounds, window.gaps);
    if (!mayBeLost && (hasLeftNoRow(bounds, job.history.compacted) || isBeforeWindow(bounds, window, holes))) continue;
    machine.revision = from - 1;
    const prediction = mark ? machine.predictBranch(request[mark.branch], index) : machine.predict(request, index);
    guesses.apply(request, prediction, { mayBeLost, before });
    if (guesses.bytes > MAX_WINDOW_BYTES) return null;
  }
  for (const request of readDoubted(holes)) guesses.doubt(request, () => true);
  return { kind: 'guessed', writes: guesses.writes, uncertain: guesses.uncertain, requests };
}

function findBounds(index: LogIndex, marks: readonly Mark[], { start, end }: Window, holes: readonly Hole[]): Bounds {
  const at = findFirst(marks, (mark) => mark.index >= index);
  const next = marks[at];
  if (next?.index === index) return { from: next.revision, before: next.revision + 1, mark: next };
  const previous = marks[at - 1] ?? start;
  const from = (previous?.revision ?? 0) + 1;
  const before = next?.revision ?? (end?.revision ?? Infinity) + 1;
  if (holes.length === 0) return { from, before, mark: null };
  // The rows of a hole have no marks, but an entry makes at most one revision, so the nearer mark still bounds it.
  return {
    from: next === undefined ? from : Math.max(from, next.revision - (next.index - index)),
    before: previous === null ? before : Math.min(before, from + index - previous.index),
    mark: null,
  };
}

/**
 * The keys of a window without a start are those at its first gap, and already show the entries before that. Only a
 * window with holes has such entries.
 */
function isBeforeWindow({ before }: Bounds, { start, gaps }: Window, holes: readonly Hole[]): boolean {
  return holes.length > 0 && start === null && before <= (gaps[0]?.from.main ?? 0);
}

function reachesGap({ from, before }: Bounds, gaps: readonly Span[]): boolean {
  const gap = gaps[findFirst(gaps, ({ to }) => isBefore(startOf(from), to))];
  return from < before && gap !== undefined && gap.from.main < before;
}

/** An entry has failed if no revision is left for it. Before the compaction, its row may also have been replaced. */
function hasLeftNoRow({ from, before, mark }: Bounds, compacted: number): boolean {
  return mark === null && (from >= before || from <= compacted);
}

/** Follows each key from the first entry on that may have written it into a gap. */
class Guesses {
  readonly writes = new Map<Key, GuessedWrite>();
  readonly uncertain = new Set<Key>();
  /** The memory that `writes` takes. */
  bytes = 0;

  constructor(private readonly machine: Machine) {}

  doubt({ onSuccess, onFailure }: EtcdRequest, isFollowed: (key: Key) => boolean): void {
    const keys = [...onSuccess, ...onFailure].flatMap((operation) => this.machine.listKeys(operation));
    for (const key of keys.filter(isFollowed)) this.uncertain.add(key);
  }

  apply(request: EtcdRequest, prediction: Prediction, { mayBeLost, before }: { mayBeLost: boolean; before: number }) {
    const { machine, writes, uncertain } = this;
    const isFollowed = (key: Key): boolean => mayBeLost || writes.has(key);
    // The keys of a range or a lease have to be listed before the entry deletes them.
    if (!prediction.isCertain) this.doubt(request, isFollowed);
    for (const row of machine.commit(prediction, request)) {
      const key = keyOfRow(row);
      if (prediction.isCertain) uncertain.delete(key);
      if (!isFollowed(key)) continue;
      const replaced = writes.get(key);
      this.bytes += row.message.length + (replaced === undefined ? ROW_OVERHEAD_BYTES : -replaced.row.message.length);
      writes.set(key, { row, before });
    }
  }
}

/** Where the rows begin that the entries of a window can have written. */
function findFirstRow({ start, end, gaps }: Window, job: ReplayJob, holes: readonly Hole[]): Position {
  if (start !== null) return startOf(start.revision + 1);
  const from = gaps[0]?.from ?? START;
  if (holes.length === 0) return from;
  // The rows next to the gap may be those of a hole, and the stretches before that hole are then older than the gap.
  return startOf(Math.max(0, from.main - ((end?.index ?? job.applied) - job.log.first)));
}

/** Matches the rows of the window with its entries, where both occur only once and keep their order. */
function findMarks(window: Window, job: ReplayJob, firstRow: Position): Mark[] {
  const { start, end } = window;
  const revisions = new Map<string, number | null>();
  for (const row of job.history.rows(firstRow)) {
    if (row.main > (end?.revision ?? Infinity) || revisions.size >= MAX_MARKS) break;
    const digest = row.isTombstone ? null : digestRow(row);
    if (digest !== null) revisions.set(digest, revisions.has(digest) ? null : row.main);
  }
  const found = new Map<string, Mark | null>();
  for (const { index, request } of entriesOf(window, job))
    for (const [digest, branch] of listPuts(request)) {
      const revision = revisions.get(digest);
      if (revision != null) found.set(digest, found.has(digest) ? null : { index, revision, branch });
    }
  const marks: Mark[] = [];
  let last: { index: LogIndex; revision: number } = start ?? { index: 0, revision: 0 };
  for (const mark of [...found.values()].filter((each) => each !== null).sort((a, b) => a.index - b.index)) {
    if (mark.index <= last.index || mark.revision <= last.revision) continue;
    marks.push(mark);
    last = mark;
  }
  return marks;
}

function listPuts(request: EtcdRequest): (readonly [digest: string, branch: Mark['branch']])[] {
  const digestOf = (operation: KeyOperation): string[] =>
    operation.kind === 'put' && operation.value !== undefined
      ? [digestWrite(operation.key, { value: operation.value, lease: operation.lease ?? null })]
      : [];
  return (['onSuccess', 'onFailure'] as const).flatMap((branch) =>
    request[branch].flatMap(digestOf).map((digest) => [digest, branch] as const),
  );
}
