import type { LogIndex, Term } from '../../../raft/core/types.ts';
import { firstComparedIndex } from '../../../model/comparison-rules.ts';
import { BLOCK_ENTRIES, type ConfigurationDigest, type Evidence, type LogBlock } from '../../../model/evidence.ts';
import type { IndexRange } from '../../../model/pick-report.ts';
import type { LogEntry, LogRecord, MemberReading } from '../../../model/reading.ts';
import { entryDigest } from './fingerprint.ts';

/** Equal (index, term), other content: corruption or two clusters. */
export interface ContentConflict {
  index: LogIndex;
  /** Past `index` when only evidence files were compared: the first difference lies in [index, upTo]. */
  upTo: LogIndex;
  term: Term;
  /** What follows differs as well, as far as it can be compared: two histories, not one corrupt entry. */
  goesOn: boolean;
}

/** Two logs side by side. */
export interface PairComparison {
  a: string;
  b: string;
  /** Indexes that both hold. */
  common: number;
  /** Last index both hold before they part; null when they share none. */
  commonPrefixEnd: LogIndex | null;
  /** First index where terms or content differ; null when they agree wherever both have entries. */
  divergesAt: LogIndex | null;
  /** As `divergesAt`, but servers that are only listed in another order are not a difference. */
  splitsAt: LogIndex | null;
  /** Last common index that differs. */
  divergesTo: LogIndex | null;
  aTerm: Term | null;
  bTerm: Term | null;
  onlyInA: IndexRange | null;
  onlyInB: IndexRange | null;
  conflict: ContentConflict | null;
  /** Configuration entries that list the same servers in another order: not a conflict. */
  reordered: { index: LogIndex; term: Term }[];
}

type Difference = Omit<ContentConflict, 'goesOn'>;

interface Stretch {
  from: LogIndex;
  to: LogIndex;
  aTerm: Term;
  bTerm: Term;
}

/**
 * Compares two logs: term runs first (equal index and term mean equal logs up to there, Raft §5.3), then digests for
 * what that property excludes. With readings the exact entry is looked up; with evidence alone it is as exact as the
 * digests.
 */
export function comparePair(
  a: Evidence,
  b: Evidence,
  readings: { a?: MemberReading | undefined; b?: MemberReading | undefined } = {},
): PairComparison {
  const stretches = commonStretches(a, b);
  const parted = stretches.filter((stretch) => stretch.aTerm !== stretch.bTerm);
  const equal = stretches.filter((stretch) => stretch.aTerm === stretch.bTerm);
  const { reordered, conflicts } = compareConfigurations(a, b, equal);
  const content =
    readings.a && readings.b ? exactConflict(a, b, readings.a, readings.b, equal) : digestConflict(a, b, equal);
  if (content) conflicts.push(content);
  else conflicts.push(...kindConflicts(a, b, equal), ...kindConflicts(b, a, equal));
  const first = conflicts.sort((x, y) => x.index - y.index)[0] ?? null;
  const conflict = first === null ? null : { ...first, goesOn: differsBehind(a, b, first.upTo, equal) };

  const differing = [
    ...parted.map((range) => range.from),
    ...conflicts.map((conflict) => conflict.index),
    ...reordered.map((configuration) => configuration.index),
  ];
  const divergesAt = differing.length > 0 ? Math.min(...differing) : null;
  const ends = [
    ...parted.map((range) => range.to),
    ...conflicts.map((conflict) => conflict.index),
    ...reordered.map((configuration) => configuration.index),
  ];
  const at = stretches.find((stretch) => divergesAt !== null && divergesAt >= stretch.from && divergesAt <= stretch.to);
  const before = stretches
    .filter((stretch) => divergesAt === null || stretch.from < divergesAt)
    .map((stretch) => Math.min(stretch.to, (divergesAt ?? Infinity) - 1));
  const commonPrefixEnd = before.length > 0 ? Math.max(...before) : null;
  // Reordered servers do not make what follows another log.
  const split = parted.length > 0 || conflict ? divergesAtOf(parted, conflict) : null;
  return {
    a: a.report.label,
    b: b.report.label,
    common: stretches.reduce((sum, stretch) => sum + stretch.to - stretch.from + 1, 0),
    commonPrefixEnd,
    divergesAt,
    splitsAt: split,
    divergesTo: ends.length > 0 ? Math.max(...ends) : null,
    aTerm: at?.aTerm ?? null,
    bTerm: at?.bTerm ?? null,
    onlyInA: onlyIn(a, b, split, stretches),
    onlyInB: onlyIn(b, a, split, stretches),
    conflict,
    reordered,
  };
}

/** All pairs, in the order given. `readingOf` gives the reading where there is one. */
export function comparePairs(
  evidences: readonly Evidence[],
  readingOf: (evidence: Evidence) => MemberReading | undefined = () => undefined,
): PairComparison[] {
  return evidences.flatMap((a, i) =>
    evidences.slice(i + 1).map((b) => comparePair(a, b, { a: readingOf(a), b: readingOf(b) })),
  );
}

function divergesAtOf(parted: readonly Stretch[], conflict: ContentConflict | null): LogIndex {
  return Math.min(parted[0]?.from ?? Infinity, conflict?.index ?? Infinity);
}

/** Stretches of indexes that both hold, cut where a term changes; found by walking both lists of runs once. */
function commonStretches(a: Evidence, b: Evidence): Stretch[] {
  const [left, right] = [sorted(a), sorted(b)];
  const stretches: Stretch[] = [];
  const start = firstComparedIndex(a.report, b.report);
  for (let i = 0, j = 0; i < left.length && j < right.length;) {
    const [x, y] = [left[i] as (typeof left)[number], right[j] as (typeof right)[number]];
    const [from, to] = [Math.max(x.first, y.first, start), Math.min(x.last, y.last)];
    if (from <= to) stretches.push({ from, to, aTerm: x.term, bTerm: y.term });
    if (x.last < y.last) i += 1;
    else j += 1;
  }
  return stretches;
}

function sorted(evidence: Evidence): Evidence['log']['runs'] {
  return [...evidence.log.runs].sort((x, y) => x.first - y.first);
}

/** What only `a` has: from where the logs part, or past the end of `b`. */
function onlyIn(a: Evidence, b: Evidence, split: LogIndex | null, stretches: readonly Stretch[]): IndexRange | null {
  const end = (evidence: Evidence): LogIndex =>
    Math.max(evidence.report.lastEntry.index, ...evidence.log.runs.map((run) => run.last));
  if (stretches.length === 0) return null;
  const from = split ?? end(b) + 1;
  return from <= end(a) ? { from, to: end(a) } : null;
}

function compareConfigurations(
  a: Evidence,
  b: Evidence,
  equal: readonly Stretch[],
): { reordered: PairComparison['reordered']; conflicts: Difference[] } {
  const theirs = new Map(b.log.configurations.map((configuration) => [configuration.index, configuration]));
  const [reordered, conflicts]: [ConfigurationDigest[], Difference[]] = [[], []];
  for (const mine of a.log.configurations) {
    const other = theirs.get(mine.index);
    if (!other || other.term !== mine.term || other.digest === mine.digest) continue;
    if (!equal.some((stretch) => mine.index >= stretch.from && mine.index <= stretch.to)) continue;
    if (sameServers(a, b, mine.index)) reordered.push(mine);
    else conflicts.push({ index: mine.index, upTo: mine.index, term: mine.term });
  }
  return { reordered: reordered.map(({ index, term }) => ({ index, term })), conflicts };
}

function sameServers(a: Evidence, b: Evidence, index: LogIndex): boolean {
  const servers = (evidence: Evidence): string | null => {
    const found = evidence.configurations.find(
      (configuration) => configuration.index === index && configuration.source === 'log',
    );
    return found ? JSON.stringify([[...found.voters].sort(), [...found.learners].sort()]) : null;
  };
  const own = servers(a);
  return own !== null && own === servers(b);
}

function isIn(stretches: readonly Stretch[], from: LogIndex, to: LogIndex): Stretch | undefined {
  return stretches.find((stretch) => from >= stretch.from && to <= stretch.to);
}

function rangeOf(block: LogBlock): { first: LogIndex; last: LogIndex; entries: number } {
  const first = block.first ?? block.block * BLOCK_ENTRIES;
  return { first, last: block.last ?? first + BLOCK_ENTRIES - 1, entries: block.entries ?? BLOCK_ENTRIES };
}

/** Digest of one entry out of the tail; null where it has none. */
function tailDigest(evidence: Evidence, index: LogIndex): string | null {
  const tail = evidence.log.tail;
  if (!tail || index < tail.first) return null;
  return tail.digests.slice((index - tail.first) * tail.width, (index - tail.first + 1) * tail.width) || null;
}

/** Whether most of what both hold behind `index` differs, as far as single entries have digests. */
function differsBehind(a: Evidence, b: Evidence, index: LogIndex, stretches: readonly Stretch[]): boolean {
  const start = Math.max(a.log.tail?.first ?? Infinity, b.log.tail?.first ?? Infinity, index + 1);
  let [equal, other] = [0, 0];
  for (const stretch of stretches)
    for (let at = Math.max(stretch.from, start); at <= stretch.to; at++) {
      const [mine, theirs] = [tailDigest(a, at), tailDigest(b, at)];
      if (mine === null || theirs === null) continue;
      if (mine === theirs) equal += 1;
      else other += 1;
    }
  return other > equal;
}

/** Tells two clusters apart whose evidence files have no other digest in common, because one log is much longer. */
function firstCommandConflict(a: Evidence, b: Evidence): Difference | null {
  const [mine, theirs] = [a.log.firstCommand, b.log.firstCommand];
  if (!mine || !theirs || mine.index !== theirs.index || mine.term !== theirs.term) return null;
  return mine.digest === theirs.digest ? null : { index: mine.index, upTo: mine.index, term: mine.term };
}

/** A membership change in one log where the other holds something else in the same term. */
function kindConflicts(a: Evidence, b: Evidence, equal: readonly Stretch[]): Difference[] {
  const theirs = new Set(b.log.configurations.map(({ index }) => index));
  return a.log.configurations
    .filter(({ index }) => !theirs.has(index) && isIn(equal, index, index) !== undefined)
    .map(({ index, term }) => ({ index, upTo: index, term }));
}

function digestConflict(a: Evidence, b: Evidence, equal: readonly Stretch[]): Difference | null {
  const atStart = firstCommandConflict(a, b);
  if (atStart !== null) return atStart;
  // Two membership changes are compared by what they say; one against a command is a difference like any other.
  const theirs = new Set(b.log.configurations.map((configuration) => configuration.index));
  const isConfiguration = new Set(
    a.log.configurations.map((configuration) => configuration.index).filter((index) => theirs.has(index)),
  );
  for (const { from, to } of suspectBlocks(a, b, equal, 'certain')) {
    const [first, last] = [from, to];
    const exact = firstTailDifference(
      a,
      b,
      [{ ...(isIn(equal, first, first) as Stretch), from: first, to: last }],
      isConfiguration,
    );
    return exact ?? { index: first, upTo: last, term: isIn(equal, first, first)?.aTerm ?? 0 };
  }
  return firstTailDifference(a, b, equal, isConfiguration);
}

function firstTailDifference(
  a: Evidence,
  b: Evidence,
  stretches: readonly Stretch[],
  skip: ReadonlySet<LogIndex>,
): Difference | null {
  const start = Math.max(a.log.tail?.first ?? Infinity, b.log.tail?.first ?? Infinity);
  for (const stretch of stretches) {
    for (let index = Math.max(stretch.from, start); index <= stretch.to; index++) {
      const [mine, theirs] = [tailDigest(a, index), tailDigest(b, index)];
      if (mine !== null && theirs !== null && mine !== theirs && !skip.has(index))
        return { index, upTo: index, term: stretch.aTerm };
    }
  }
  return null;
}

/**
 * Blocks that both share and whose digests differ (`certain`), or that cannot be compared because one of them is
 * partial (`possible` adds those), clipped to the stretches where terms agree.
 */
function suspectBlocks(
  a: Evidence,
  b: Evidence,
  equal: readonly Stretch[],
  which: 'certain' | 'possible',
): IndexRange[] {
  const theirs = new Map(b.log.blocks.map((block) => [block.block, block]));
  const suspects: IndexRange[] = [];
  // The entries before it are configurations, which are not part of the digest of a block.
  const start = firstComparedIndex(a.report, b.report);
  for (const block of a.log.blocks) {
    const other = theirs.get(block.block);
    if (!other) continue;
    const [x, y] = [rangeOf(block), rangeOf(other)];
    const comparable =
      x.first === y.first &&
      x.last === y.last &&
      x.entries === y.entries &&
      x.entries === x.last - x.first + 1 &&
      coveredBy(equal, Math.max(x.first, start), x.last);
    if (comparable ? block.digest !== other.digest : which === 'possible') {
      suspects.push({ from: Math.max(x.first, y.first, start), to: Math.min(x.last, y.last) });
    }
  }
  return suspects.filter((range) => range.from <= range.to).sort((x, y) => x.from - y.from);
}

/** Whether stretches where terms agree cover every index of a range. */
function coveredBy(equal: readonly Stretch[], first: LogIndex, last: LogIndex): boolean {
  let next = first;
  for (const stretch of equal) if (stretch.from <= next && stretch.to >= next) next = stretch.to + 1;
  return next > last;
}

/** Walks both logs through the blocks that may differ, and stops at the first entry that does. */
function exactConflict(
  a: Evidence,
  b: Evidence,
  left: MemberReading,
  right: MemberReading,
  equal: readonly Stretch[],
): Difference | null {
  if ([a, b].some(({ report }) => report.encryption?.missing[0] !== undefined))
    return chainConflict(left, right, equal);
  for (const range of suspectBlocks(a, b, equal, 'possible')) {
    const mine = new Map<LogIndex, string>();
    // Two membership changes are compared by what they say; one against a command is a difference like any other. The
    // chain hash of the embedded engine is left out: it differs from the first entry on where members were set up with
    // other display names, and nothing else does.
    const isChained = a.report.store === 'native';
    const markOf = (record: LogEntry): string =>
      `${record.term} ${record.kind === 'confChange' ? 'membership' : entryDigest(record, !isChained)}`;
    for (const record of left.records(range)) if (record.type === 'entry') mine.set(record.index, markOf(record));
    for (const record of right.records(range)) {
      if (record.type !== 'entry') continue;
      const own = mine.get(record.index);
      if (own !== undefined && own.startsWith(`${record.term} `) && own !== markOf(record)) {
        return { index: record.index, upTo: record.index, term: record.term };
      }
    }
  }
  return null;
}

/**
 * Without the key only the chain hashes can be compared. Chains that differ from the start say nothing: display names
 * are part of them.
 */
function chainConflict(left: MemberReading, right: MemberReading, equal: readonly Stretch[]): Difference | null {
  let haveMet = false;
  for (const { from, to, aTerm } of equal) {
    const theirs = right.records({ from, to });
    try {
      for (const mine of left.records({ from, to })) {
        const other: LogRecord | undefined = theirs.next().value;
        if (mine.type !== 'entry' || other?.type !== 'entry' || other.index !== mine.index) break;
        const isEqual = Buffer.from(mine.extensions ?? []).equals(Buffer.from(other.extensions ?? []));
        if (!isEqual) return haveMet ? { index: mine.index, upTo: mine.index, term: aTerm } : null;
        haveMet = true;
      }
    } finally {
      theirs.return?.();
    }
  }
  return null;
}
