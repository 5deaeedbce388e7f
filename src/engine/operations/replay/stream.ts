import type { ReplayRules } from '../../disk/replay.ts';
import { CheckFailedError, RefusedError } from '../../errors.ts';
import { type TermRun, termInRuns } from '../../model/member-report.ts';
import type { EntryRange, ReplicatedEntry } from '../../model/reading.ts';
import {
  comparePositions,
  type LogIndex,
  type LogPosition,
  type MemberId,
  quorumOf,
  type Term,
} from '../../model/raft.ts';
import type { ClockDoubt } from './clock-doubt.ts';

/** All entries up to `index` were written no later than `atMs`. */
export interface TimeMark {
  readonly index: LogIndex;
  readonly atMs: number;
  /** Set if the log also ended there at that time, so that later entries were written after it. */
  readonly isExact?: boolean;
}

/** The log of a member or of a backup repository. */
export interface LogSource {
  readonly label: string;
  /** The highest index that it knows to be committed. */
  readonly commitFloor: LogIndex;
  /** Set if it never held an entry that was not committed. */
  readonly isAllCommitted?: true;
  readonly snapshots: readonly LogPosition[];
  /** Its member, that member's current term, and the voters since `index`. Null if it cannot count for a majority. */
  readonly ballot: {
    readonly memberId: MemberId;
    readonly term: Term;
    readonly voters: readonly MemberId[];
    readonly index: LogIndex | null;
  } | null;
  readonly marks: readonly TimeMark[];
  /** Where a repository knows that the clocks disagreed, and its timeline if it has several. */
  readonly doubts?: readonly ClockDoubt[];
  readonly timeline?: number | undefined;
  /** In index order. Entries that cannot be read are left out. */
  entries(range: EntryRange): Iterable<ReplicatedEntry>;
}

/** Consecutive entries of the stream that are read from one source. */
export interface Piece extends TermRun {
  readonly source: LogSource;
  readonly isCommitted: boolean;
}

/** Consecutive entries of one source. Those up to `provenTo` are known to be committed. */
interface Stretch {
  readonly source: LogSource;
  readonly runs: TermRun[];
  provenTo: LogIndex;
}

/** The one history that several logs add up to. Entries that a later leader replaced are left out. */
export class EntryStream {
  /** In index order. There is a gap wherever a piece does not begin directly after the one before it. */
  readonly pieces: Piece[] = [];
  private readonly stretches: Stretch[];
  /** Positions that are known to be committed. */
  private readonly anchors: LogPosition[];

  /**
   * @param from The first entry of interest.
   * @param known The positions of the snapshots that the entries have to fit.
   * @throws {RefusedError} `other-history` if two sources have committed different entries.
   */
  constructor(
    readonly sources: readonly LogSource[],
    from: LogIndex,
    known: readonly LogPosition[] = [],
    private readonly toRestored: ReplayRules['toRestoredCommand'] = null,
  ) {
    this.stretches = sources.flatMap((source) => readStretches(source, from));
    this.anchors = [...known, ...sources.flatMap(({ snapshots }) => snapshots), ...this.findMajorities()];
    while (this.proveMore());
    this.choosePieces();
    this.compareContent();
  }

  /** The last entry that is known to exist, whether or not a source holds it. */
  get lastKnown(): LogIndex {
    return Math.max(this.pieces.at(-1)?.last ?? 0, ...this.sources.map(({ commitFloor }) => commitFloor));
  }

  /** The last entry that can be reached from `index` without crossing a gap. */
  reachFrom(index: LogIndex, { isCommitted = false } = {}): LogIndex {
    let last = index;
    for (const piece of this.pieces)
      if (piece.first <= last + 1 && (piece.isCommitted || !isCommitted)) last = Math.max(last, piece.last);
    return last;
  }

  /** The first entry from which `index` can be reached. It is `index + 1` if the stream lacks that entry. */
  reachBack(index: LogIndex): LogIndex {
    return this.pieces.reduceRight(
      (first, piece) => (piece.last >= first - 1 ? Math.min(first, piece.first) : first),
      index + 1,
    );
  }

  pieceAt(index: LogIndex): Piece | undefined {
    return this.pieces.find(({ first, last }) => first <= index && index <= last);
  }

  /** @throws {CheckFailedError} If a source no longer holds what it held, because its server is running. */
  *entries({ from = 0, to = Infinity }: EntryRange = {}): Generator<ReplicatedEntry> {
    for (const { source, runs } of this.spans(from, to)) {
      const last = runs.at(-1)?.last ?? 0;
      let [next, at] = [runs[0]?.first ?? 0, 0];
      for (const entry of source.entries({ from: next, to: last })) {
        if (next > (runs[at]?.last ?? 0)) at++;
        if (entry.index !== next || entry.term !== runs[at]?.term) break;
        yield entry;
        if (++next > last) break;
      }
      if (next <= last)
        throw new CheckFailedError(
          `entry ${next} of ${source.label} changed while it was read`,
          'Copy the data directory, and use the copy',
        );
    }
  }

  /** The pieces within a range, joined for as long as they come from the same source. */
  spans(from: LogIndex, to: LogIndex): { source: LogSource; runs: TermRun[] }[] {
    const spans: { source: LogSource; runs: TermRun[] }[] = [];
    for (const { source, term, ...piece } of this.pieces) {
      const run = { term, first: Math.max(from, piece.first), last: Math.min(to, piece.last) };
      const span = spans.at(-1);
      if (run.first > run.last) continue;
      if (span?.source === source && span.runs.at(-1)?.last === run.first - 1) span.runs.push(run);
      else spans.push({ source, runs: [run] });
    }
    return spans;
  }

  /** An entry can no longer be replaced if all voters hold it, or if a majority stored it during its own term. */
  private findMajorities(): LogPosition[] {
    return this.stretches.flatMap((stretch) => {
      const [{ ballot }, end] = [stretch.source, endOf(stretch)];
      if (ballot === null || (ballot.index ?? 0) > end.index) return [];
      const holders = this.stretches
        .filter((other) => termInRuns(other.runs, end.index) === end.term)
        .flatMap(({ source }) => source.ballot ?? [])
        .filter(({ memberId }) => ballot.voters.includes(memberId));
      const count = (some: typeof holders): number => new Set(some.map(({ memberId }) => memberId)).size;
      const voters = Math.max(1, ballot.voters.length);
      return count(holders) === voters || count(holders.filter(({ term }) => term === end.term)) >= quorumOf(voters)
        ? [end]
        : [];
    });
  }

  /**
   * One leader wrote all entries of a term, so those before a committed one are committed too, and with them everything
   * that precedes them in a log (Raft §5.3). Returns whether that has proved anything new.
   */
  private proveMore(): boolean {
    const before = this.anchors.length;
    for (const stretch of this.stretches) {
      const { commitFloor } = stretch.source;
      let proven = termInRuns(stretch.runs, commitFloor) === undefined ? 0 : commitFloor;
      if (stretch.source.isAllCommitted) proven = endOf(stretch).index;
      for (const { term, first, last } of stretch.runs)
        for (const anchor of this.anchors)
          if (anchor.term === term && anchor.index >= first) proven = Math.max(proven, Math.min(anchor.index, last));
      if (proven <= stretch.provenTo) continue;
      stretch.provenTo = proven;
      for (const { term, first, last } of stretch.runs)
        if (first <= proven) this.anchors.push({ term, index: first }, { term, index: Math.min(last, proven) });
    }
    return this.anchors.length > before;
  }

  /** Nothing changes between two neighbouring bounds, so one choice holds for all entries between them. */
  private choosePieces(): void {
    const starts = this.stretches.flatMap(({ runs, provenTo }) => [
      provenTo + 1,
      ...runs.flatMap(({ first, last }) => [first, last + 1]),
    ]);
    const bounds = [...new Set([...starts, ...this.anchors.map(({ index }) => index)])].sort((a, b) => a - b);
    // As in an election, the log that ends with the highest term and index wins.
    const ranked = this.stretches.toSorted((a, b) => comparePositions(endOf(b), endOf(a)));
    for (const [at, first] of bounds.entries()) {
      const holders = ranked.filter((stretch) => termInRuns(stretch.runs, first) !== undefined);
      const proven = holders.filter(({ provenTo }) => provenTo >= first);
      const rival = proven.find(
        (stretch) => proven[0] && termInRuns(stretch.runs, first) !== termInRuns(proven[0].runs, first),
      );
      if (proven[0] !== undefined && rival !== undefined) throw differentEntries(proven[0].source, rival.source, first);
      const chosen = (proven.length > 0 ? proven : holders).find((stretch) => this.mayFollow(stretch, first));
      if (chosen === undefined) continue;
      const [term = 0, last] = [termInRuns(chosen.runs, first), (bounds[at + 1] ?? 0) - 1];
      this.pieces.push({ source: chosen.source, term, first, last, isCommitted: proven.length > 0 });
    }
  }

  private mayFollow(stretch: Stretch, index: LogIndex): boolean {
    const term = termInRuns(stretch.runs, index) ?? 0;
    if (this.anchors.some((anchor) => anchor.index <= index && anchor.term > term)) return false;
    // Some entry with this index was committed, and nothing shows that it was this one.
    const isReplaceable = stretch.source.snapshots.some((snapshot) => snapshot.index >= index);
    if (index > stretch.provenTo && isReplaceable) return false;
    const previous = this.pieces.at(-1);
    if (previous?.last !== index - 1) return true;
    const own = termInRuns(stretch.runs, index - 1);
    if (own !== undefined) return own === previous.term;
    return term === previous.term || (previous.isCommitted && term > previous.term);
  }

  /** A restore or a forced recovery can reuse a term and an index for another entry. */
  private compareContent(): void {
    for (const stretch of this.stretches)
      for (const { source, runs } of this.spans(stretch.runs[0]?.first ?? 0, endOf(stretch).index)) {
        if (source === stretch.source) continue;
        const range = { from: runs[0]?.first ?? 0, to: runs.at(-1)?.last ?? 0 };
        const others = stretch.source.entries(range)[Symbol.iterator]();
        try {
          for (const entry of source.entries(range)) {
            const other = others.next();
            if (other.done !== true && contradicts(entry, other.value, this.toRestored))
              throw differentEntries(source, stretch.source, entry.index);
          }
        } finally {
          others.return?.();
        }
      }
  }
}

function readStretches(source: LogSource, from: LogIndex): Stretch[] {
  const stretches: Stretch[] = [];
  const snapshotTerms = new Map(source.snapshots.map(({ index, term }) => [index, term]));
  let run: TermRun | undefined;
  for (const { index, term } of source.entries({ from })) {
    // A member that was sent a snapshot can keep abandoned entries in front of it. They must not join the later ones.
    if ((snapshotTerms.get(index) ?? term) !== term) continue;
    if (run?.last !== index - 1 || term < run.term) {
      stretches.push({ source, runs: [], provenTo: 0 });
      run = undefined;
    }
    if (run?.term === term) run.last = index;
    else stretches.at(-1)?.runs.push((run = { term, first: index, last: index }));
  }
  return stretches;
}

function endOf({ runs }: Stretch): LogPosition {
  return { term: runs.at(-1)?.term ?? 0, index: runs.at(-1)?.last ?? 0 };
}

/** Only commands are compared by content, because some servers each write their own first configuration. */
function contradicts(a: ReplicatedEntry, b: ReplicatedEntry, toRestored: ReplayRules['toRestoredCommand']): boolean {
  if (a.index !== b.index || a.term !== b.term) return false;
  // Each member encrypts for itself, and the hash in the extensions covers the plain entry.
  if ((a.lockedBy ?? b.lockedBy) !== undefined)
    return Buffer.compare(a.extensions ?? a.data, b.extensions ?? b.data) !== 0;
  if (a.kind !== b.kind) return true;
  if (a.kind !== 'command' || Buffer.compare(a.data, b.data) === 0) return false;
  if (toRestored === null) return true;
  // One of the logs may be that of a member that was restored from the other.
  return Buffer.compare(toRestored(a.data), b.data) !== 0 && Buffer.compare(a.data, toRestored(b.data)) !== 0;
}

function differentEntries(a: LogSource, b: LogSource, index: LogIndex): RefusedError {
  return new RefusedError(
    'other-history',
    `entry ${index} differs between ${a.label} and ${b.label}`,
    'One of them is damaged, or comes from another cluster, restore or recovery. Leave it out',
  );
}

/** The data of an entry that a source yields is valid only until the next one. */
export function copyEntry({ extensions, wrapper, ...entry }: ReplicatedEntry): ReplicatedEntry {
  return {
    ...entry,
    data: Buffer.from(entry.data),
    ...(extensions && { extensions: Buffer.from(extensions) }),
    ...(wrapper && { wrapper: { ...wrapper, head: Buffer.from(wrapper.head) } }),
  };
}
