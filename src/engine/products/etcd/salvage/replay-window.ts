// Works out the rows of a window's gaps from its entries, and proves that they are the rows that etcd wrote.
//
// etcd gives the next revision to each entry that changes a key, and none to an entry that fails or changes nothing.
// The log records neither the revision nor the outcome, so the replay has to predict them.
//
// Invariant: after each entry, the replay has written exactly the rows that can still be read up to its revision, and
// every other row of it lies in a gap. Where an outcome is not certain, the replay has assumed the one that makes a
// revision. It has therefore made the most revisions that the entries can make, and if it meets a later row at the
// right revision, none of those entries can have failed. Whatever would break this argument ends the proof with a
// reason.
//
// Example: revisions 11 and 12 are lost, and the user `guest` may lack the right to write.
//
//   entry  request         predicted  stored  conclusion
//   20     put a           -          10: a   The window starts here.
//   21     put b as guest  11: b      lost    It is assumed to have succeeded.
//   22     put c           12: c      lost    It is certain, but its revision depends on entry 21.
//   23     put d           13: d      13: d   The revision fits, so entry 21 has succeeded, and both rows are proven.
//
// If d were stored at revision 12, entry 22 would contradict that row, and the result would be `rows-differ`.
import type { Key } from '../../../disk/keys.ts';
import type { LogIndex } from '../../../model/raft.ts';
import type { EtcdRequest } from '../data/requests.ts';
import { Assumptions } from './assumptions.ts';
import type { History } from './history.ts';
import { type Hole, type IntactLog, listHoles, readRequests } from './log-facts.ts';
import { type KeyState, Machine, type Prediction, type Surroundings } from './machine.ts';
import { contains, type Position, type Span, startOf } from './positions.ts';
import { digestRow, digestWrite, type Row } from './rows.ts';
import type { Window } from './windows.ts';

/** The rows of one window are held in memory. */
export const MAX_WINDOW_BYTES = 96 << 20;
export const ROW_OVERHEAD_BYTES = 300;

export interface ReplayJob {
  readonly history: History;
  readonly log: IntactLog;
  readonly applied: LogIndex;
  readonly surroundings: Surroundings;
  /** The keys that the entries name, at the start of the window. */
  readonly states: ReadonlyMap<Key, KeyState>;
  /** Whether the tree of the keys is intact up to its end, so that an entry without a row has probably failed. */
  readonly isEndIntact: boolean;
}

/** The rows that the gaps held. The entries have also given every row between them that can still be read. */
export interface Proven {
  readonly kind: 'proven';
  readonly rows: readonly Row[];
  /** The revision after the last entry. */
  readonly revision: number;
}

export type UnprovenReason =
  /** No row before the gap is matched with an entry, so the revision of the first entry is not known. */
  | 'start-unknown'
  /** Entries in a hole of the log may have written some of the rows. */
  | 'entries-lost'
  /** A compaction has removed rows that show the keys as they were at the start. */
  | 'start-compacted'
  /** An entry may have failed, and no later row is left to show whether it has. */
  | 'outcome-unknown'
  /** An entry that cannot have failed does not give the rows of its revision. */
  | 'rows-differ'
  /** Several entries may have failed, and there are too few revisions for all of them. */
  | 'revision-contested'
  /** Another outcome of an entry would lead to the same number of revisions. */
  | 'outcome-ambiguous'
  /** Both branches of a transaction write, and it compares a key whose newest row may be lost. */
  | 'branch-unknown'
  | 'too-large'
  /** An entry depends on a key whose newest row may be lost, and no later row confirms its outcome. */
  | 'lost-key-unconfirmed'
  /** The entries do not arrive at the revision of the row that ends the window. */
  | 'end-missed'
  /** Rows follow the last entry, and an entry that was taken to have written nothing may have written them. */
  | 'rows-unexplained';

export interface Unproven {
  readonly kind: 'unproven';
  readonly reason: UnprovenReason;
}

function unproven(reason: UnprovenReason): Unproven {
  return { kind: 'unproven', reason };
}

export function entriesOf({ start, end }: Window, { log, applied }: Pick<ReplayJob, 'log' | 'applied'>) {
  return readRequests(log, start === null ? log.first : start.index + 1, end?.index ?? applied);
}

export function holesOf({ start, end }: Window, { log, applied }: Pick<ReplayJob, 'log' | 'applied'>): Hole[] {
  return listHoles(log, start === null ? log.first : start.index + 1, end?.index ?? applied);
}

/** @param lostUpTo The last revision before the window whose rows stay lost, or 0. */
export function proveWindow(window: Window, job: ReplayJob, lostUpTo: number): Proven | Unproven {
  const { start, end, gaps } = window;
  if (start === null) return unproven('start-unknown');
  if (window.lacksEntries === true) return unproven('entries-lost');
  if (start.revision < job.history.compacted) return unproven('start-compacted');
  const replay = new Replay(start.revision, gaps, job, lostUpTo);
  for (const { index, request } of entriesOf(window, job)) {
    const entry = replay.examine(request, index);
    // An intact tree would have the row of this entry if it had succeeded.
    if (isBeyondProof(entry) && replay.isWithinIntactTree) continue;
    if (isBeyondProof(entry)) return unproven('outcome-unknown');
    if (!entry.fits && entry.prediction.isCertain) return unproven('rows-differ');
    if (!entry.fits && replay.assumptions.isOpen) return unproven('revision-contested');
    if (isOutcomeAmbiguous(entry, replay.assumptions)) return unproven('outcome-ambiguous');
    if (isBranchUnknown(entry)) return unproven('branch-unknown');
    replay.accept(entry);
    if (replay.bytes > MAX_WINDOW_BYTES) return unproven('too-large');
  }
  return judgeEnd(replay, end);
}

/** Every entry fits. The proof holds if the rows after the window confirm what the replay has assumed. */
function judgeEnd(replay: Replay, end: Window['end']): Proven | Unproven {
  if (replay.isUnconfirmed && !replay.meetsIntactEnd()) return unproven('lost-key-unconfirmed');
  if (end !== null && replay.revision !== end.revision) return unproven('end-missed');
  // Rows after the last entry are otherwise those of a later transaction.
  if (end === null && replay.hasSkipped && replay.hasLaterRows()) return unproven('rows-unexplained');
  return { kind: 'proven', rows: replay.rows, revision: replay.revision };
}

/** An entry, and how its predicted writes compare with the rows of the next revision. */
interface ExaminedEntry {
  readonly request: EtcdRequest;
  readonly prediction: Prediction;
  /** The digests of the rows of that revision which can be read, by their number. */
  readonly stored: ReadonlyMap<number, string>;
  /** Each write equals its row or lies in a gap. An entry that writes nothing always fits. */
  readonly fits: boolean;
  /** It fits a row that can be read, which shows that it has succeeded, and which branch it has taken. */
  readonly isWitnessed: boolean;
  /** Rows that it has written may lie in a gap. */
  readonly mayBeLost: boolean;
  /** It has no witness, and was predicted from a key whose newest row may be lost. */
  readonly isBlind: boolean;
  /** No row of that revision or of a later one can be read. */
  readonly isAfterLastRow: boolean;
}

function isBeyondProof({ prediction, isAfterLastRow }: ExaminedEntry): boolean {
  return !prediction.isCertain && isAfterLastRow;
}

/** One row does not show the branches that the inner transactions of a nested one have taken. */
function isOutcomeAmbiguous(entry: ExaminedEntry, assumptions: Assumptions): boolean {
  const { request, prediction, mayBeLost, isWitnessed } = entry;
  return mayBeLost && (!isWitnessed || request.isNested) && assumptions.isAmbiguous(request, prediction);
}

function isBranchUnknown({ request, isBlind, mayBeLost }: ExaminedEntry): boolean {
  return isBlind && mayBeLost && request.onSuccess.length > 0 && request.onFailure.length > 0;
}

/** The state of a replay between two entries. */
class Replay {
  /** The rows that it has found for the gaps, and the memory that they take. */
  readonly rows: Row[] = [];
  bytes = 0;
  readonly assumptions = new Assumptions();
  /** Whether an entry with an uncertain outcome was taken to have written nothing. */
  hasSkipped = false;
  /** Whether there has been a blind entry since the last witness. */
  isUnconfirmed = false;
  private readonly machine: Machine;
  private readonly known: KnownRows;

  constructor(
    startRevision: number,
    private readonly gaps: readonly Span[],
    private readonly job: ReplayJob,
    private readonly lostUpTo: number,
  ) {
    this.machine = new Machine(job.states, startRevision, job.surroundings, false);
    this.known = new KnownRows(job.history.rows(startOf(startRevision + 1)));
  }

  get revision(): number {
    return this.machine.revision;
  }

  /** Whether the end of the tree is intact, and the replay has found no row beyond it. */
  get isWithinIntactTree(): boolean {
    return this.job.isEndIntact && (this.rows.at(-1)?.main ?? 0) <= this.known.lastRevision;
  }

  hasLaterRows(): boolean {
    return !this.known.isPast(this.revision + 1);
  }

  /** The last revision of an intact tree confirms the number of revisions, as a witness does. */
  meetsIntactEnd(): boolean {
    return this.job.isEndIntact && !this.hasLaterRows() && this.revision <= this.known.lastRevision;
  }

  examine(request: EtcdRequest, index: LogIndex): ExaminedEntry {
    const { machine, known, gaps } = this;
    const isLost = (position: Position): boolean => gaps.some((gap) => contains(gap, position));
    const main = machine.revision + 1;
    const prediction = machine.predict(request, index);
    const stored = known.rowsOf(main);
    const fits = agrees(prediction, main, stored, isLost);
    const isWitnessed = fits && prediction.writes.length > 0 && stored.size > 0;
    return {
      request,
      prediction,
      stored,
      fits,
      isWitnessed,
      // If an assumption is wrong, the entry has an earlier revision, which lies in a gap.
      mayBeLost: this.assumptions.isOpen || isLost(startOf(main)) || isLost({ main, sub: stored.size }),
      isBlind: !isWitnessed && machine.dependsOnLost(request, this.lostUpTo),
      isAfterLastRow: known.isPast(main),
    };
  }

  /** Applies an entry that fits. Any other one is taken to have failed. */
  accept({ request, prediction, stored, fits, isWitnessed, isBlind }: ExaminedEntry): void {
    this.isUnconfirmed = isBlind || (this.isUnconfirmed && !isWitnessed);
    this.hasSkipped ||= !prediction.isCertain && (!fits || prediction.writes.length === 0);
    if (!fits) return;
    if (isWitnessed) this.assumptions.confirm();
    else this.assumptions.add(prediction);
    for (const row of this.machine.commit(prediction, request)) {
      if (stored.has(row.sub)) continue;
      this.rows.push(row);
      this.bytes += row.message.length + ROW_OVERHEAD_BYTES;
    }
  }
}

/** @param stored The digests of the rows of that revision which can be read, by their number. */
function agrees(
  { writes }: Prediction,
  main: number,
  stored: ReadonlyMap<number, string>,
  isLost: (position: Position) => boolean,
): boolean {
  if (writes.length === 0) return true;
  const isExplained = [...stored.keys()].every((sub) => sub < writes.length);
  return (
    isExplained &&
    writes.every(({ key, content }, sub) =>
      stored.has(sub) ? stored.get(sub) === digestWrite(key, content) : isLost({ main, sub }),
    )
  );
}

/** Reads the rows that are left, one revision at a time. The revisions that are asked for must not fall. */
class KnownRows {
  /** The last revision of which a row has been read. */
  lastRevision = 0;
  private next: IteratorResult<Row>;
  private main = 0;
  private digests = new Map<number, string>();

  constructor(private readonly rows: Iterator<Row>) {
    this.next = rows.next();
  }

  rowsOf(main: number): ReadonlyMap<number, string> {
    if (main === this.main) return this.digests;
    this.main = main;
    this.digests = new Map();
    for (; this.next.done !== true && this.next.value.main <= main; this.next = this.rows.next()) {
      const row = this.next.value;
      if (row.main === main) this.digests.set(row.sub, digestRow(row));
      this.lastRevision = row.main;
    }
    return this.digests;
  }

  /** Whether no row of this revision or a later one is left. */
  isPast(main: number): boolean {
    this.rowsOf(main);
    return this.next.done === true && this.lastRevision < main;
  }
}
