// Finds the entries of the log that wrote the rows of a gap. The log records no revisions, so a row near the gap is
// matched with the only entry that asks for the same key and value.
import type { Key } from '../../../disk/keys.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { History } from './history.ts';
import { type IntactLog, listHoles, type LogFacts } from './log-facts.ts';
import { END, lastRevisionOf, type Span, startOf } from './positions.ts';
import { digestRow, keyOfRow, type Row } from './rows.ts';

/** So many puts on each side of a gap are looked up in the log. */
const NEIGHBOURS = 48;
const LEAVES_BEFORE = 24;
/** A window reaches this many matched rows beyond its gap, so that a match by chance is noticed. */
const WITNESSES = 3;
/** The log is more likely to cover the newest gaps. */
const MAX_GAPS = 1000;

interface Neighbour {
  readonly revision: number;
  readonly key: Key;
  readonly digest: string;
}

export interface Surrounded {
  readonly gap: Span;
  /** The nearest first, on both sides. */
  readonly before: readonly Neighbour[];
  readonly after: readonly Neighbour[];
}

/** An entry, and the revision that it made. */
export interface Anchor {
  readonly index: LogIndex;
  readonly revision: number;
}

/** The entries after `start`, up to and including `end`, wrote all rows of `gaps`. */
export interface Window {
  /** Null if the log begins inside the first gap. */
  readonly start: Anchor | null;
  /** Null if it reaches to the last entry that the database has applied. */
  readonly end: Anchor | null;
  readonly gaps: readonly Span[];
  /** Set if entries in a hole of the log may have written some of those rows. */
  readonly lacksEntries?: boolean;
}

interface Search {
  readonly log: IntactLog;
  readonly applied: LogIndex;
  readonly history: History;
  /** If true, the last gap is only there to compare the end of the tree with the log. */
  readonly isEndIntact: boolean;
}

export function findNeighbours(history: History, gaps: readonly Span[]): Surrounded[] {
  const describe = (row: Row): Neighbour => ({ revision: row.main, key: keyOfRow(row), digest: digestRow(row) });
  const isPut = (row: Row): boolean => !row.isTombstone && row.message.length > 0;
  return gaps.slice(-MAX_GAPS).map((gap) => {
    const before: Neighbour[] = [];
    const after: Neighbour[] = [];
    for (const row of history.rows(history.stepBack(gap.from, LEAVES_BEFORE))) {
      if (row.main >= gap.from.main) break;
      if (isPut(row)) before.push(describe(row));
    }
    for (const row of gap.to === END ? [] : history.rows(startOf(lastRevisionOf(gap) + 1))) {
      if (isPut(row) && after.push(describe(row)) >= NEIGHBOURS) break;
    }
    return { gap, before: before.slice(-NEIGHBOURS).reverse(), after };
  });
}

export function listDigests(surrounded: readonly Surrounded[]): Map<Key, Set<string>> {
  const digests = new Map<Key, Set<string>>();
  for (const { key, digest } of surrounded.flatMap(({ before, after }) => [...before, ...after]))
    digests.set(key, (digests.get(key) ?? new Set<string>()).add(digest));
  return digests;
}

/**
 * Returns the windows in order. Gaps whose entries overlap share one, and a gap that the log does not show has none.
 */
export function findWindows(surrounded: readonly Surrounded[], facts: LogFacts, search: Search): Window[] {
  const { log, applied, isEndIntact } = search;
  const windows: Window[] = [];
  if (applied < log.first || applied > log.last) return windows;
  for (const each of surrounded) {
    let window = findWindow(each, facts, search);
    if (window === null) continue;
    // Such a comparison cannot succeed, and would spoil the proof of a window that it overlaps.
    if (isEndIntact && each.gap.to === END && window.lacksEntries === true) continue;
    for (let last = windows.at(-1); last !== undefined && overlap(last, window); last = windows.at(-1)) {
      windows.pop();
      window = join(last, window);
    }
    windows.push(window);
  }
  return windows;
}

function findWindow({ gap, before, after }: Surrounded, facts: LogFacts, search: Search): Window | null {
  const { log, applied, history } = search;
  const toAnchors = (neighbours: readonly Neighbour[]): Anchor[] =>
    neighbours.flatMap(({ revision, digest }) => {
      const index = facts.writers.get(digest);
      return index == null || index > applied ? [] : [{ index, revision }];
    });
  // Only from the compaction on does the history show every key as it was.
  const earlier = toAnchors(before);
  const uncompacted = earlier.filter(({ revision }) => revision >= history.compacted);
  const start = chooseAnchor(uncompacted.length > 0 ? uncompacted : earlier, -1, log);
  const end = chooseAnchor(toAnchors(after), 1, log);
  const beginsInside = before.every(({ digest }) => !facts.writers.has(digest)) && (end !== null || gap.to === END);
  if (start === null ? !beginsInside : end !== null && end.index <= start.index) return null;
  const hasHole = listHoles(log, start?.index ?? log.first, end?.index ?? applied).length > 0;
  return { start, end, gaps: [gap], lacksEntries: hasHole || (start !== null && mayBeOfHole(start, facts, search)) };
}

/**
 * An entry in a later hole may have asked for the same key and value, and have written the row of an anchor. That is
 * ruled out if the entries from that hole on are too few for all revisions from this row on.
 */
function mayBeOfHole({ index, revision }: Anchor, { revisionsFrom }: LogFacts, search: Search): boolean {
  const { log, applied, history, isEndIntact } = search;
  const [hole] = listHoles(log, index, applied);
  if (hole === undefined) return false;
  // A lost end of the tree may have been completed with the rows of a later transaction.
  const later = (revisionsFrom.get(hole.from) ?? Infinity) + (isEndIntact ? 0 : log.last - applied);
  return revision > history.lastRevision() - later;
}

/** Goes outwards from the gap as long as entries and revisions keep the same order, but not across a hole. */
function chooseAnchor(anchors: readonly Anchor[], direction: 1 | -1, log: IntactLog): Anchor | null {
  let chosen: Anchor | null = null;
  for (const anchor of anchors.slice(0, WITNESSES)) {
    const entries = direction * (anchor.index - (chosen ?? anchor).index);
    const revisions = direction * (anchor.revision - (chosen ?? anchor).revision);
    // An entry makes at most one revision.
    if (entries < revisions) return null;
    const indexes = [anchor.index, (chosen ?? anchor).index];
    if (listHoles(log, Math.min(...indexes), Math.max(...indexes)).length > 0) break;
    chosen = anchor;
  }
  return chosen;
}

function overlap({ end }: Window, { start }: Window): boolean {
  return end === null || start === null || start.index < end.index;
}

function join(first: Window, second: Window): Window {
  const pick = (a: Anchor | null, b: Anchor | null, direction: 1 | -1): Anchor | null => {
    if (a === null || b === null) return null;
    return direction * (a.index - b.index) > 0 ? a : b;
  };
  return {
    start: pick(first.start, second.start, -1),
    end: pick(first.end, second.end, 1),
    gaps: [...first.gaps, ...second.gaps],
    lacksEntries: first.lacksEntries === true || second.lacksEntries === true,
  };
}
