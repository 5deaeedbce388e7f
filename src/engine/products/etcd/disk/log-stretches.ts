// Finds every stretch of intact entries in a damaged log, and decides which of their entries are final.
//
// etcd replaces entries by appending others with the same indexes, so the records in a hole may have replaced the
// entries before it. An entry is final in two cases, and with it all earlier ones of its stretch (Raft §5.3, §5.4):
//
// - A hard state of its own term, in the same stretch, calls it committed.
// - It has the term of the next final entry, because a leader never replaces its own entries.
import { ProtobufError } from '../../../formats/protobuf.ts';
import { type TermRun, termInRuns } from '../../../model/member-report.ts';
import type { LogIndex, LogPosition, Term } from '../../../model/raft.ts';
import type { LogEntry } from '../../../model/reading.ts';
import { unlessThrown } from '../../../system/or-else.ts';
import { firstOrdinal } from './log-reading.ts';
import { filePosition, StepBacks } from './log-survey.ts';
import { decodeHardState, decodeWalSnapshot, type StoredHardState } from './raft-messages.ts';
import { EntryHeader, RECORD, type WalFrameReader } from './wal-frame.ts';
import { type WalEnds, walkWal } from './wal-scan.ts';
import type { WalSegment } from './wal-segments.ts';

/** No real log has this many stretches and terms. The limit keeps a hostile one from filling the memory. */
const MAX_TERM_RUNS = 100_000;

/** Entries that follow each other in the files, and that no readable record replaces. */
export interface Stretch {
  readonly first: LogIndex;
  readonly last: LogIndex;
  /** A record that is lost may have replaced the entries after this one. It is `first - 1` if none is final. */
  readonly finalTo: LogIndex;
  readonly termRuns: readonly TermRun[];
}

export interface LogStretches {
  /** In the order of their indexes, without overlap. */
  readonly stretches: readonly Stretch[];
  /** Whether no damage follows the last entry, except for an unfinished write. */
  readonly isEndKnown: boolean;
  /** Yields the entries of all stretches in a range, final or not. Each is valid until the next one is read. */
  entries(from: LogIndex, to: LogIndex): Iterable<LogEntry>;
}

/** @param applied The last entry that the db has applied. If the log reaches it, its last stretch counts as final. */
export function readStretches(segments: readonly WalSegment[], ends: WalEnds, applied: LogIndex): LogStretches {
  const finder = new StretchFinder();
  let isEndKnown = true;
  for (const { damage, frame, segment } of walkWal(segments, { ends, onGap: () => finder.interrupt() })) {
    const isRead = damage === null && unlessThrown(ProtobufError, () => finder.note(frame, segment), false);
    if (!isRead) finder.interrupt();
    if (isRead ? frame.type === RECORD.entry : damage?.kind !== 'torn') isEndKnown = isRead;
    if (finder.termRuns > MAX_TERM_RUNS) return { stretches: [], isEndKnown: false, entries: () => [] };
  }
  return {
    stretches: judgeStretches(finder.found, applied),
    isEndKnown,
    *entries(from, to) {
      const header = new EntryHeader();
      for (const { damage, frame, segment } of walkWal(segments, { ends, fromOrdinal: firstOrdinal(segments, from) })) {
        if (damage || !header.read(frame)) continue;
        const { index, term, kind } = header;
        if (index < from || !finder.stepBacks.keeps(filePosition(segment.ordinal, frame.offset), index)) continue;
        if (index > to) return;
        const data = frame.buffer.subarray(header.dataFrom, header.dataTo);
        yield {
          type: 'entry',
          index,
          term,
          kind,
          file: segment.name,
          byteOffset: frame.offset,
          bytes: data.length,
          data,
        };
      }
    },
  };
}

interface FoundStretch {
  readonly first: LogIndex;
  last: LogIndex;
  committedTo: LogIndex;
  readonly termRuns: TermRun[];
}

/** Goes backwards, because an entry vouches only for those before it. */
function judgeStretches(found: readonly FoundStretch[], applied: LogIndex): Stretch[] {
  const stretches: Stretch[] = [];
  let nextTerm: Term | undefined;
  for (const { first, last, committedTo, termRuns } of found.toReversed()) {
    const isEnd = stretches.length === 0 && last >= applied;
    const vouchedTo = isEnd || termRuns.at(-1)?.term === nextTerm ? last : Math.min(committedTo, last);
    // Terms never fall, so such entries are of another history.
    const isForeign = (termInRuns(termRuns, vouchedTo) ?? 0) > (nextTerm ?? Infinity);
    const finalTo = isForeign ? first - 1 : vouchedTo;
    if (finalTo >= first) nextTerm = termRuns[0]?.term;
    stretches.push({ first, last, finalTo, termRuns });
  }
  return stretches.reverse();
}

class StretchFinder {
  readonly found: FoundStretch[] = [];
  readonly stepBacks = new StepBacks();
  termRuns = 0;
  private readonly header = new EntryHeader();
  /** The last stretch, unless records were lost since its last entry. */
  private open: FoundStretch | null = null;

  interrupt(): void {
    this.open = null;
  }

  /** Returns false if the record cannot be decoded. */
  note(frame: WalFrameReader, segment: WalSegment): boolean {
    if (frame.type === RECORD.state) this.noteState(decodeHardState(frame.data));
    else if (frame.type === RECORD.snapshot) this.noteSnapshot(decodeWalSnapshot(frame.data));
    if (frame.type !== RECORD.entry) return true;
    if (!this.header.read(frame)) return false;
    this.noteEntry(this.header, filePosition(segment.ordinal, frame.offset));
    return true;
  }

  /** An entry of an older term may be one that the snapshot of a new leader is about to replace. */
  private noteState({ term, commit }: StoredHardState): void {
    const { open } = this;
    if (open === null) return;
    const index = Math.min(commit, open.last);
    if (termInRuns(open.termRuns, index) === term) open.committedTo = Math.max(open.committedTo, index);
  }

  /** A snapshot from a leader replaces the log. */
  private noteSnapshot({ index, term }: LogPosition): void {
    const { open } = this;
    if (open !== null && index >= open.first && termInRuns(open.termRuns, index) !== term) this.interrupt();
  }

  private noteEntry({ index, term }: LogPosition, position: number): void {
    if (index <= (this.found.at(-1)?.last ?? 0)) this.stepBack(index, position);
    const previous = this.found.at(-1);
    const follows = previous?.last === index - 1 && (previous === this.open || previous.termRuns.at(-1)?.term === term);
    const stretch = follows ? previous : { first: index, last: index, committedTo: index - 1, termRuns: [] };
    if (!follows) this.found.push(stretch);
    this.open = stretch;
    stretch.last = index;
    const run = stretch.termRuns.at(-1);
    if (run?.term === term) run.last = index;
    else {
      stretch.termRuns.push({ term, first: index, last: index });
      this.termRuns += 1;
    }
  }

  /** An entry replaces all entries from its index on. */
  private stepBack(index: LogIndex, position: number): void {
    this.stepBacks.add(position, index);
    while ((this.found.at(-1)?.first ?? 0) >= index) this.found.pop();
    const stretch = this.found.at(-1);
    if (stretch === undefined || stretch.last < index) return;
    stretch.last = index - 1;
    stretch.committedTo = Math.min(stretch.committedTo, stretch.last);
    while ((stretch.termRuns.at(-1)?.first ?? 0) >= index) stretch.termRuns.pop();
    const run = stretch.termRuns.at(-1);
    if (run !== undefined) run.last = stretch.last;
  }
}
