// Uses what is left of a gap that could not be closed: the rows of torn pages, and the last write that the log has for
// each key. Both may be wrong, so their keys are named.
import type { Key } from '../../../disk/keys.ts';
import type { Doubts } from './doubts.ts';
import type { Guessed, GuessedWrite } from './guess-window.ts';
import type { History } from './history.ts';
import { findLastRequests, type LastRequest } from './last-requests.ts';
import { after, contains, END, isBefore, type Position, type Span } from './positions.ts';
import type { ReplayJob } from './replay-window.ts';
import { decodeRow, digestRow, keyOfRow, type KeyValue, makeRow, type Row } from './rows.ts';
import type { WatchedKeys } from './watched-keys.ts';
import type { Window } from './windows.ts';

/** Guessed rows are numbered from here, after all real rows of their revision. */
const FIRST_GUESSED_SUB = 2 ** 30;

export interface Completion extends Pick<ReplayJob, 'history' | 'log' | 'applied' | 'surroundings'> {
  /** Their states are those at the end of the history. */
  readonly watched: WatchedKeys;
  readonly doubts: Doubts;
}

/** Returns the number of rows that it has added. */
export function addTornRows(rows: readonly Row[], open: readonly Span[], completion: Completion): number {
  const { history, watched, doubts } = completion;
  const added = rows.filter((row) => open.some((gap) => contains(gap, row)) && !hasRowAt(history, row));
  const distinct = [...new Map(added.map((row) => [`${row.main}.${row.sub}`, row])).values()];
  history.add(distinct);
  for (const row of distinct) {
    const key = keyOfRow(row);
    const newest = watched.states.get(key);
    watched.note(row);
    if (newest !== undefined && isBefore(row, newest)) continue;
    doubts.name(key, row.isTombstone ? 'missing' : 'damaged');
  }
  return distinct.length;
}

function hasRowAt(history: History, position: Position): boolean {
  for (const row of history.rows(position)) return isBefore(row, after(position));
  return false;
}

/**
 * Adds the last writes of a window at the end of its last gap, and returns their number.
 *
 * Invariant: a guess never hides a row that is known to be newer, and a key is cleared of doubt only if its last write
 * is certain and is in the history afterwards.
 *
 * Example: revisions 11 to 14 are lost, and the log has puts of a, b and c for them. Revision 20 has a row of a, so
 * that guess is dropped. The puts of b and c become rows of revision 14. The put of c had a condition, so c is named.
 *
 * @param gap The last gap of the window that has lost rows.
 */
export function addGuessedRows(window: Window, gap: Span, guessed: Guessed, completion: Completion): number {
  const { history, watched, doubts } = completion;
  const isCompacted = gap.from.main <= history.compacted;
  const uncertain = isCompacted ? [] : [...guessed.uncertain].filter((key) => !isSettled(key, gap, completion));
  const main = chooseRevision(window, gap, guessed, history);
  const rows: Row[] = [];
  for (const guess of listGuesses(window, gap, guessed, completion)) {
    const { key, stored, isInHistory } = guess;
    recordDoubt(guess, isInHistory || main !== null, doubts);
    if (isInHistory || main === null) continue;
    const content = stored && { ...stored, createRevision: Math.min(stored.createRevision, main) };
    rows.push(makeRow({ main, sub: FIRST_GUESSED_SUB + rows.length }, key, content));
  }
  for (const row of rows) watched.note(row);
  for (const key of uncertain) doubts.name(key, 'old');
  history.add(rows);
  // Clients must not see the revision go back. An empty row raises it, as in a restore.
  if (gap.to === END && main !== null && rows.length === 0 && guessed.requests > 0)
    history.add([{ main, sub: FIRST_GUESSED_SUB, isTombstone: false, message: Buffer.alloc(0) }]);
  return rows.length;
}

/** The last write that the log has for a key, compared with the newest row of that key. */
interface Guess {
  readonly key: Key;
  /** Null for a deletion. */
  readonly stored: KeyValue | null;
  readonly hasRow: boolean;
  /** The history already leaves the key as this write would. */
  readonly isInHistory: boolean;
  /** The request may have been rejected, or a later one may have replaced its row. */
  readonly isUncertain: boolean;
}

/** Yields the writes that may still be the last ones of their keys. */
function* listGuesses(window: Window, gap: Span, guessed: Guessed, completion: Completion): Generator<Guess> {
  const { history, watched, applied } = completion;
  const isCompacted = gap.from.main <= history.compacted;
  const open = [...guessed.writes].filter(([key, write]) => !isReplaced(key, write, gap, completion));
  // A compaction has removed the rows of later deletions, so only the log shows them.
  const requests = findLastRequests(isCompacted ? open.map(([key]) => key) : [], completion);
  for (const [key, { row }] of open) {
    const stored = row.isTombstone ? null : decodeRow(row);
    const last = requests.get(key);
    if (isCompacted && stored !== null && isDeletedLater(stored, last, completion)) continue;
    const newest = watched.states.get(key);
    yield {
      key,
      stored,
      hasRow: newest !== undefined,
      isInHistory: newest === undefined ? stored === null : newest.digest === digestRow(row),
      isUncertain: guessed.uncertain.has(key) || (last?.index ?? 0) > (window.end?.index ?? applied),
    };
  }
}

/** Whether the key has a row that no write in the gap can have followed. */
function isSettled(key: Key, gap: Span, { history, watched, doubts }: Completion): boolean {
  const newest = watched.states.get(key);
  if (newest === undefined) return false;
  if (!isBefore(newest, gap.to)) return true;
  // A row that has outlived the compaction is the last one up to there.
  return gap.from.main <= history.compacted && !doubts.has(key);
}

function isReplaced(key: Key, { before }: GuessedWrite, gap: Span, completion: Completion): boolean {
  return isSettled(key, gap, completion) || (completion.watched.states.get(key)?.main ?? 0) >= before;
}

function isDeletedLater({ lease }: KeyValue, last: LastRequest | undefined, completion: Completion): boolean {
  if (last?.digest === null) return true;
  return lease !== null && completion.surroundings.hasLease(lease, completion.applied + 1) === false;
}

/** @param isKept Whether the history has this write, or is going to get it. */
function recordDoubt({ key, stored, hasRow, isInHistory, isUncertain }: Guess, isKept: boolean, doubts: Doubts): void {
  if (!isUncertain) return isKept ? doubts.clear(key) : doubts.name(key, 'old');
  // The key is absent whether or not its deletion has succeeded.
  if (stored === null && !hasRow) return;
  // A put that was rejected gives the key a value that it never had.
  doubts.name(key, stored === null || isInHistory ? 'old' : 'damaged');
}

/** Null if the gap lies within one revision. */
function chooseRevision({ start }: Window, { from, to }: Span, { requests }: Guessed, history: History): number | null {
  if (to !== END) return to.main > from.main ? to.main - 1 : null;
  return Math.max(history.lastRevision() + 1, (start?.revision ?? from.main) + requests);
}
