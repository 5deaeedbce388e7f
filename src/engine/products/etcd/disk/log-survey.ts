import type { LogIndex, LogPosition, Term } from '../../../model/raft.ts';
import { type DamageReport, emptyLog, type LogReport, type TermRun, termInRuns } from '../../../model/member-report.ts';
import { ProtobufError } from '../../../formats/protobuf.ts';
import { EntryHeader, RECORD, SERVER_MAX_RECORD_BYTES, type WalFrameReader } from './wal-frame.ts';
import { makesRevision, readMemberWrite, type MemberWrite } from './member-writes.ts';
import {
  decodeConfChange,
  decodeHardState,
  decodeMetadata,
  decodeWalSnapshot,
  type StoredConfChange,
  type StoredHardState,
} from './raft-messages.ts';
import { type WalDamage, type WalEvent, walDamage } from './wal-scan.ts';
import type { WalSegment } from './wal-segments.ts';

/** A place in a file of the member. */
export interface FilePlace {
  file: string;
  byteOffset: number;
}

/** A membership change in the log. `change` is null if neither this tool nor etcd can apply it. */
export interface LoggedConfChange extends LogPosition {
  change: StoredConfChange | null;
}

export interface LoggedMemberWrite extends LogPosition {
  write: MemberWrite;
}

/** The last place at which records of a partial file were left out. */
export interface LogGap {
  readonly segment: WalSegment;
  /** Every entry from this one on was read. Null if no entry follows the gap. */
  readFrom: LogIndex | null;
  /** The position of the first entry after the gap. */
  position: number;
  hasHardState: boolean;
}

/** Type of an entry that changes the members. */
const CONF_CHANGE = 1;

/** A real log has few records about members. The limit keeps a hostile one from filling the memory. */
const MAX_KEPT = 50_000;

/**
 * The result of the first walk over the WAL: the final run of entries, the last hard state, snapshot records,
 * membership changes and damage. Its memory use does not grow with the log.
 * @see etcd v3.6.14, server/storage/wal/wal.go (ReadAll, ValidSnapshotEntries)
 */
export class LogSurvey {
  readonly run = new LogRun();
  readonly stepBacks = new StepBacks();
  readonly snapshots: LogPosition[] = [];
  readonly damages: WalDamage[] = [];
  /** The damaged places, with the indexes that their neighbours imply. A torn tail is not listed. */
  readonly reports: DamageReport[] = [];
  confChanges: LoggedConfChange[] = [];
  memberWrites: LoggedMemberWrite[] = [];
  memberId: string | null = null;
  clusterId: string | null = null;
  metadataConflict: FilePlace | null = null;
  /** The hard state that etcd would load, which is the last one before any damage in the newest segment. */
  hardState: StoredHardState | null = null;
  /** The highest commit index in any intact hard state, including those after damage. */
  provenCommit: LogIndex = 0;
  provenTerm: Term = 0;
  termFall: (FilePlace & LogPosition & { before: Term }) | null = null;
  /** The first record that releases before 3.5.5 write but cannot read back. Its size includes the padding. */
  oversized: (FilePlace & { bytes: number }) | null = null;
  /** A hard state of term 1 has a vote. Only `snapshot restore` writes that, and a server never does. */
  votedInFirstTerm = false;
  /**
   * Entries that a membership change replaced within their own term. Raft never does that, so an operator made this
   * member the only one.
   */
  dropped: { from: LogIndex; to: LogIndex } | null = null;
  /** The last index that a forced start has cut off in any term, or 0. Up to here, the db may hold other writes. */
  forcedCutEnd: LogIndex = 0;
  /** The entries that the last forced start has cut off, up to the last command among them. */
  cutCommands: { from: LogIndex; to: LogIndex } | null = null;
  /** The number of entries after the applied index that can create a revision. */
  revisions = 0;
  /** Where damage in the newest segment ended the log. */
  closedAt: number | null = null;
  /** The run continues across a gap, but its counts and its terms cover only what was read. */
  gap: LogGap | null = null;
  readonly header = new EntryHeader();
  private pendingJump: LogPosition | null = null;
  private lastSeen: LogPosition | null = null;
  private lastCommand: LogIndex = 0;
  /** The position of the damage that is being crossed, until the next entry shows what was lost in it. */
  private crossedAt: number | null = null;
  /** Damaged places whose end is not known yet. */
  private readonly waiting: DamageReport[] = [];
  private readonly behindSeen = new Set<DamageReport>();

  /**
   * @param atDamage With `ends`, damage in the newest segment ends the log, as it does for a server. With `across`, the
   * log is read up to the first entry that is in neither the log nor the db.
   */
  constructor(
    private readonly appliedIndex: LogIndex,
    private readonly atDamage: 'ends' | 'across' = 'ends',
  ) {}

  note(event: WalEvent): void {
    if (event.damage) return this.damage(event.damage);
    const { frame, segment, inNewest } = event;
    const bytes = frame.bodyTo - frame.bodyFrom;
    if (bytes >= SERVER_MAX_RECORD_BYTES) this.oversized ??= { file: segment.name, byteOffset: frame.offset, bytes };
    const reason = this.record(frame, segment);
    if (reason === undefined) return;
    const { offset, claimedBytes } = frame;
    this.damage(walDamage('bad-record', segment, offset, reason, { inNewest, claimedBytes }));
  }

  noteGap(segment: WalSegment): void {
    // The first segment is named after the snapshot that it begins with, and the others after their first entry.
    if (this.run.first === 0) this.run.close('damage', segment.firstIndex + (segment.seq === 0 ? 1 : 0));
    this.gap = { segment, readFrom: null, position: Infinity, hasHardState: false };
  }

  /** Whether the entry at a position is part of the log, and comes after any gap. */
  keeps(position: number, index: LogIndex): boolean {
    return position >= (this.gap?.position ?? 0) && this.stepBacks.keeps(position, index);
  }

  /** The part of the log that was read without a gap. */
  report(emptyFirst: LogIndex): LogReport {
    const log = this.run.report(emptyFirst);
    const from = this.gap?.readFrom ?? 0;
    if (from <= log.firstIndex) return log;
    const termRuns = log.termRuns
      .filter(({ last }) => last >= from)
      .map((run) => ({ ...run, first: Math.max(run.first, from) }));
    return { ...log, firstIndex: from, entries: log.lastIndex - from + 1, termRuns };
  }

  private entryAfterGap(gap: LogGap, position: number): void {
    const { index } = this.header;
    if (gap.readFrom === null) {
      gap.position = position;
      this.run.skipTo(index);
      if ((this.pendingJump?.index ?? 0) < index) this.pendingJump = null;
    }
    gap.readFrom = Math.min(gap.readFrom ?? index, index);
  }

  private record(frame: WalFrameReader, segment: WalSegment): string | undefined {
    try {
      if (frame.type === RECORD.entry) return this.entry(frame, segment);
      if (frame.type === RECORD.state) this.state(decodeHardState(frame.data));
      else if (frame.type === RECORD.snapshot) this.snapshot(decodeWalSnapshot(frame.data));
      else if (frame.type === RECORD.metadata) this.metadata(frame, segment);
      return undefined;
    } catch (error) {
      if (error instanceof ProtobufError) return `its content cannot be decoded (${error.message})`;
      throw error;
    }
  }

  private damage(damage: WalDamage): void {
    this.damages.push(damage);
    if (damage.kind === 'torn') return;
    this.addReport(damage.segment.name, damage.byteOffset);
    const position = filePosition(damage.segment.ordinal, damage.byteOffset);
    if (!damage.inNewest) this.run.close('damage');
    else if (this.atDamage === 'across') this.crossedAt ??= position;
    else this.closedAt ??= position;
  }

  /**
   * The run continues after damage if the next entry follows in the same term, because then no entry was lost or
   * replaced. Otherwise the lost entries must be in the db, or the log ends there.
   */
  private cross({ index, term }: LogPosition): void {
    const { crossedAt, lastSeen, run } = this;
    this.crossedAt = null;
    if (crossedAt === null || (lastSeen?.index === index - 1 && lastSeen.term === term)) return;
    if (run.last > this.appliedIndex) this.closedAt ??= crossedAt;
    else run.close('damage');
  }

  /** Call once after the walk. */
  finish(): void {
    const jump = this.pendingJump;
    const commit = this.hardState?.commit ?? 0;
    if (this.closedAt === null && jump && this.leaves(jump) && jump.index <= commit) {
      if (jump.index < this.run.last) this.stepBack(Number.MAX_SAFE_INTEGER, jump.index + 1); // drop the branch that the snapshot replaced
      this.run.close('snapshot', jump.index + 1, jump.term);
    }
    for (const report of this.reports)
      if (this.behindSeen.has(report)) report.tail = this.lastSeen && { ...this.lastSeen };
  }

  get isFatallyDamaged(): boolean {
    return this.damages.some(({ kind }) => kind !== 'torn');
  }

  get isTorn(): boolean {
    return this.damages.some(({ kind }) => kind === 'torn');
  }

  /** No leader replaces an entry of its own term, or begins its term with a membership change. */
  private noteForcedCut(index: LogIndex, term: number): void {
    const { run } = this;
    const isSameTerm = run.termAt(index) === term;
    if (isSameTerm) this.dropped = { from: index, to: run.last };
    if (!isSameTerm && term <= (run.termAt(index - 1) ?? term)) return;
    this.forcedCutEnd = Math.max(this.forcedCutEnd, run.last);
    if (this.lastCommand >= index) this.cutCommands = { from: index, to: this.lastCommand };
  }

  private entry(frame: WalFrameReader, segment: WalSegment): string | undefined {
    const { header, run } = this;
    const wrong = header.decode(frame.buffer, frame.dataFrom, frame.dataTo);
    if (wrong !== undefined) return wrong;
    const { index, term } = header;
    if (this.gap !== null) this.entryAfterGap(this.gap, filePosition(segment.ordinal, frame.offset));
    this.cross(header);
    if (this.lastSeen && index <= this.lastSeen.index) {
      if (header.type === CONF_CHANGE) this.noteForcedCut(index, term);
      this.stepBack(filePosition(segment.ordinal, frame.offset), index);
    }
    if (this.reports.length > 0) this.seenBehindDamage(index);
    this.lastSeen ??= { term, index };
    this.lastSeen.term = term;
    this.lastSeen.index = index;
    if (this.closedAt !== null) return undefined;
    if (!run.isEmpty || run.first !== 0) this.joinRun(frame, segment);
    if (term < run.lastTerm)
      this.termFall ??= { file: segment.name, byteOffset: frame.offset, index, term, before: run.lastTerm };
    run.append(header);
    if (header.kind === 'command') this.lastCommand = index;
    if (index > this.appliedIndex && header.type === 0 && makesRevision(frame.buffer, header.dataFrom, header.dataTo))
      this.revisions++;
    return this.noteMembers(frame);
  }

  /** Prepares for an entry that does not follow the last one, after a snapshot jump or missing indexes. */
  private joinRun(frame: WalFrameReader, segment: WalSegment): void {
    const { run, pendingJump } = this;
    const { index } = this.header;
    if (pendingJump?.index === index - 1 && this.leaves(pendingJump)) {
      run.close('snapshot', index, pendingJump.term);
      this.pendingJump = null;
      return;
    }
    if (index === run.last + 1) return;
    if (index <= run.last) return run.close('damage'); // it is below a run that started after a jump
    const report = this.addReport(segment.name, frame.offset);
    this.waiting.pop();
    Object.assign(report, { fromIndex: run.last + 1, toIndex: index - 1 });
    this.behindSeen.add(report);
    const reason = `entry ${index} follows ${run.last}: ${index - run.last - 1} entries are missing, and no snapshot covers them`;
    this.damages.push(walDamage('bad-record', segment, frame.offset, reason, { server: null }));
    run.close('damage');
  }

  private stepBack(position: number, index: LogIndex): void {
    this.stepBacks.add(position, index);
    this.run.truncateFrom(index);
    this.lastCommand = Math.min(this.lastCommand, index - 1);
    this.confChanges = this.confChanges.filter((logged) => logged.index < index);
    this.memberWrites = this.memberWrites.filter((logged) => logged.index < index);
  }

  private noteMembers(frame: WalFrameReader): undefined {
    const { index, term, type, dataFrom, dataTo } = this.header;
    if (type === 0) {
      const write = readMemberWrite(frame.buffer, dataFrom, dataTo);
      if (write && this.memberWrites.length < MAX_KEPT) this.memberWrites.push({ index, term, write });
    } else if (this.confChanges.length < MAX_KEPT) {
      // Type 2, ConfChangeV2, is never written by etcd, and applying one makes it panic.
      const change = type === CONF_CHANGE ? decodeConfChange(frame.buffer.subarray(dataFrom, dataTo)) : null;
      this.confChanges.push({ index, term, change });
    }
    return undefined;
  }

  private state(state: StoredHardState): void {
    if (this.closedAt === null) this.hardState = state;
    if (this.gap !== null) this.gap.hasHardState = true;
    if (state.term === 1 && state.vote !== null) this.votedInFirstTerm = true;
    this.provenCommit = Math.max(this.provenCommit, state.commit);
    this.provenTerm = Math.max(this.provenTerm, state.term);
  }

  private snapshot(position: LogPosition): void {
    if (this.snapshots.length < MAX_KEPT) this.snapshots.push(position);
    // The entries up to this snapshot may be in the damage that is being crossed, so it shows no jump.
    if (this.crossedAt !== null && position.index > this.run.last) return;
    if (this.closedAt === null && position.index > 0 && this.leaves(position)) this.pendingJump = position;
  }

  /** Whether a snapshot is beyond the run, or replaced an entry of another branch that the run has at its index. */
  private leaves({ index, term }: LogPosition): boolean {
    const { run } = this;
    if (run.isEmpty || index > run.last) return index > run.last;
    const held = run.termRuns.find((termRun) => termRun.last >= index);
    return held !== undefined && index >= held.first && held.term !== term;
  }

  private metadata(frame: WalFrameReader, segment: WalSegment): void {
    const { memberId, clusterId } = decodeMetadata(frame.data);
    this.memberId ??= memberId;
    this.clusterId ??= clusterId;
    if (memberId === this.memberId && clusterId === this.clusterId) return;
    this.metadataConflict ??= { file: segment.name, byteOffset: frame.offset };
  }

  private addReport(file: string, byteOffset: number): DamageReport {
    const report: DamageReport = {
      file,
      byteOffset,
      fromIndex: this.lastSeen ? this.lastSeen.index + 1 : null,
      toIndex: null,
      tail: null,
    };
    this.reports.push(report);
    this.waiting.push(report);
    return report;
  }

  /** The first entry after damage shows where the gap ends. If it follows the previous entry, nothing is lost. */
  private seenBehindDamage(index: LogIndex): void {
    for (const report of this.waiting.splice(0)) {
      this.behindSeen.add(report);
      if (report.fromIndex !== null && report.fromIndex >= index) report.fromIndex = null;
      else report.toIndex = index - 1;
    }
  }
}

/** A run of readable entries that no longer belongs to the end of the log, and what ended it. */
export interface HistoryRun {
  first: LogIndex;
  last: LogIndex;
  endedBy: 'snapshot' | 'damage';
}

/** No real log has this many term runs. Beyond the limit, neighbouring runs are merged. */
const MAX_TERM_RUNS = 100_000;

/** The consecutive entries at the end of the log as read so far, and the runs before them. */
class LogRun {
  readonly history: HistoryRun[] = [];
  /** 0 while the run is empty and its start is unknown. */
  first: LogIndex = 0;
  last: LogIndex = 0;
  bytes = 0;
  byKind = { command: 0, noop: 0, confChange: 0 };
  termRuns: TermRun[] = [];
  /** Term of the last entry, or of the snapshot that the run continues. */
  lastTerm: Term = 0;

  get isEmpty(): boolean {
    return this.first === 0 || this.last < this.first;
  }

  /** Null where the run does not hold the entry. */
  termAt(index: LogIndex): Term | null {
    return termInRuns(this.termRuns, index) ?? null;
  }

  append(entry: EntryHeader): void {
    if (this.first === 0) this.first = entry.index;
    this.last = entry.index;
    this.count(entry);
    const run = this.termRuns.at(-1);
    if (run && (run.term === entry.term || this.termRuns.length > MAX_TERM_RUNS)) run.last = entry.index;
    else this.termRuns.push({ term: entry.term, first: entry.index, last: entry.index });
    this.lastTerm = entry.term;
  }

  count(entry: EntryHeader): void {
    this.bytes += entry.dataTo - entry.dataFrom;
    this.byKind[entry.kind]++;
  }

  /** Takes the entries before `index` as part of the run, although they were not read. */
  skipTo(index: LogIndex): void {
    this.last = Math.max(this.last, index - 1);
    this.resetCounts();
  }

  /** Drops the entries from `index` on. The counts are then wrong, and need a second walk. */
  truncateFrom(index: LogIndex): void {
    if (this.isEmpty || index > this.last) return;
    if (index <= this.first) return this.clear(0);
    this.last = index - 1;
    while ((this.termRuns.at(-1)?.first ?? 0) >= index) this.termRuns.pop();
    const run = this.termRuns.at(-1);
    if (run) run.last = index - 1;
    this.lastTerm = run?.term ?? 0;
  }

  /** Ends the run. The next one starts at `first`, or at the next entry if that is 0. */
  close(endedBy: HistoryRun['endedBy'], first: LogIndex = 0, lastTerm: Term = 0): void {
    if (!this.isEmpty) this.history.push({ first: this.first, last: this.last, endedBy });
    this.clear(first, lastTerm);
  }

  resetCounts(): void {
    this.bytes = 0;
    this.byKind = { command: 0, noop: 0, confChange: 0 };
  }

  /** `emptyFirst`: where an empty log would begin. */
  report(emptyFirst: LogIndex): LogReport {
    const { byKind, termRuns, bytes, lastTerm } = this;
    if (this.isEmpty) return emptyLog(this.first === 0 ? emptyFirst : this.first, lastTerm);
    return {
      firstIndex: this.first,
      lastIndex: this.last,
      lastTerm,
      entries: this.last - this.first + 1,
      bytes,
      byKind: { ...byKind },
      termRuns,
    };
  }

  private clear(first: LogIndex, lastTerm: Term = 0): void {
    this.first = first;
    this.last = first === 0 ? 0 : first - 1;
    this.termRuns = [];
    this.lastTerm = lastTerm;
    this.resetCounts();
  }
}

/** Combines segment and offset into one safe integer, which orders records across segments. */
export function filePosition(ordinal: number, offset: number): number {
  return ordinal * 2 ** 40 + offset;
}

/**
 * Records where the log steps back. An entry whose index is not above the last one replaces that index and drops all
 * later ones (etcd's ReadAll). So an entry is effective if no later step goes back to its index or below. Only steps
 * that no later step covers are kept, which are few however long the log is.
 */
export class StepBacks {
  private readonly positions: number[] = [];
  private readonly indexes: number[] = [];

  get any(): boolean {
    return this.positions.length > 0;
  }

  add(position: number, index: number): void {
    while (this.indexes.length > 0 && (this.indexes.at(-1) as number) >= index) {
      this.indexes.pop();
      this.positions.pop();
    }
    this.positions.push(position);
    this.indexes.push(index);
  }

  /** Whether the entry `index` stored at `position` is still part of the log. */
  keeps(position: number, index: number): boolean {
    // Indexes rise with positions, so the first step after the entry goes back the furthest.
    let low = 0;
    let high = this.positions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.positions[middle] as number) > position) high = middle;
      else low = middle + 1;
    }
    return low === this.positions.length || index < (this.indexes[low] as number);
  }
}
