// All entries that are left of a damaged member's log. The server can continue only from the part that `KeptLog`
// describes, but the other stretches still show what the db has lost, and what was written after it.
import { termInRuns } from '../../../model/member-report.ts';
import type { LogIndex, Term } from '../../../model/raft.ts';
import type { LogEntry } from '../../../model/reading.ts';
import { type LogStretches, readStretches } from '../disk/log-stretches.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { isV2 } from '../disk/member-writes.ts';
import { listBroken, type WalSegment } from '../disk/wal-segments.ts';
import type { KeptLog } from './kept-log.ts';
import { type Hole, type IntactLog, listHoles } from './log-facts.ts';
import { findFirst } from './positions.ts';

/** Intact entries that the server never reaches, because damage or a cut has ended its log before them. */
export interface LaterLog extends IntactLog {
  readonly lastTerm: Term;
  /** Whether the member is known to have held no later entry. */
  readonly isEndKnown: boolean;
  /** The copy of a segment that they come from. Null if they are in the log itself. */
  readonly copy: string | null;
}

/** Entries that etcd has cut from its log, and whose indexes it has used again. */
export interface CutEntries extends IntactLog {
  readonly copy: string;
}

export interface LogRemains {
  readonly cut: readonly CutEntries[];
  /** The entries that a db at `applied` has applied, and those after them that the server is going to apply. */
  upTo(applied: LogIndex): IntactLog;
  /** All entries after `applied`. Null if the server reaches every request among them by itself. */
  after(applied: LogIndex): LaterLog | null;
}

/** The remains of a log that has nothing besides its kept part. */
export function onlyKept(kept: KeptLog): LogRemains {
  return { cut: [], upTo: () => kept, after: () => null };
}

/** @param applied The last entry that the member's db has applied, or 0. */
export function readLogRemains(parts: MemberParts, kept: KeptLog, applied: LogIndex): LogRemains {
  const { segments } = parts.directory;
  const { survey, ends } = parts.log;
  const original = findOriginal(parts, kept, applied);
  const cut = listCutEntries(parts, original);
  const isUnbroken = !survey.isFatallyDamaged && survey.run.history.length === 0 && kept.last >= applied;
  if (survey.metadataConflict !== null || (isUnbroken && original === null)) return { ...onlyKept(kept), cut };
  const found =
    original === null
      ? readStretches(segments, ends, applied)
      : readStretches([...segments.slice(0, -1), original], ends.slice(0, -1), applied);
  const [oldest, newest] = [found.stretches.at(0), found.stretches.at(-1)];
  if (oldest === undefined || newest === undefined) return { ...onlyKept(kept), cut };
  return {
    cut,
    upTo: (index) => selectEntries(found, oldest.first, Math.max(index, kept.last)),
    after(index) {
      const reached = Math.max(index, kept.last);
      if (newest.finalTo <= reached) return null;
      const later = selectEntries(found, index + 1, newest.finalTo);
      // The cut log does not show the holes of its copy, so nothing else would announce them.
      const hasHiddenHole = original !== null && listHoles(later, reached + 1, later.last).length > 0;
      if (!hasHiddenHole && !hasRequest(later, reached + 1)) return null;
      const lastTerm = termInRuns(newest.termRuns, later.last) ?? 0;
      return { ...later, lastTerm, isEndKnown: found.isEndKnown, copy: original?.name ?? null };
    },
  };
}

/**
 * etcd cuts its log at damage that looks like an unfinished write, and keeps a copy of the segment. That copy is the
 * log of the db, unless the db may have applied an entry that was written after the cut.
 */
function findOriginal({ directory }: MemberParts, kept: KeptLog, applied: LogIndex): WalSegment | null {
  const newest = directory.segments.at(-1);
  const copy = listBroken(directory.segments).find(({ name }) => name === `${newest?.name}.broken`);
  if (newest === undefined || copy === undefined) return null;
  const { stretches } = readStretches([copy], [], applied);
  if ((stretches.at(-1)?.last ?? 0) <= kept.last) return null;
  const isContinued = stretches.some(({ termRuns }) => termInRuns(termRuns, kept.last) === kept.lastTerm);
  return kept.last < applied || isContinued ? { ...copy, ordinal: newest.ordinal } : null;
}

function listCutEntries({ directory, broken }: MemberParts, original: WalSegment | null): CutEntries[] {
  return listBroken(directory.segments).flatMap((copy) => {
    const later = broken.find(({ name }) => name === copy.name)?.later;
    if (later == null || copy.name === original?.name) return [];
    const found = readStretches([copy], [], 0);
    const cut: CutEntries = { ...later, copy: copy.name, entries: (from, to) => found.entries(from, to) };
    return hasRequest(cut, cut.first) ? [cut] : [];
  });
}

/** A request that writes no key counts too, because it may take a right away or turn authentication on. */
function hasRequest(log: IntactLog, from: LogIndex): boolean {
  for (const { kind, data } of log.entries(from, log.last))
    if (kind === 'command' && !isV2(data, 0, data.length)) return true;
  return false;
}

/** The final entries in a range. All others count as lost. */
function selectEntries(found: LogStretches, first: LogIndex, last: LogIndex): IntactLog {
  const holes: Hole[] = [];
  const addHole = (from: LogIndex, to: LogIndex): void => {
    const { stretches } = found;
    // Reading a hole walks its segment from the start, which is too slow for many holes that hold nothing.
    const isReadable = (stretches[findFirst(stretches, (stretch) => stretch.last >= from)]?.first ?? Infinity) <= to;
    if (from <= to) holes.push({ from, to, doubted: () => (isReadable ? found.entries(from, to) : []) });
  };
  let next = first;
  for (const stretch of found.stretches) {
    if (stretch.finalTo < Math.max(stretch.first, next) || stretch.first > last) continue;
    addHole(next, stretch.first - 1);
    next = stretch.finalTo + 1;
  }
  addHole(next, last);
  const isFinal = ({ index }: LogEntry): boolean =>
    index < (holes[findFirst(holes, ({ to }) => to >= index)]?.from ?? Infinity);
  return {
    first,
    last,
    holes,
    *entries(from, to) {
      for (const entry of found.entries(Math.max(from, first), Math.min(to, last))) if (isFinal(entry)) yield entry;
    },
  };
}
