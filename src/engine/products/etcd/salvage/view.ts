// One transaction of one database file, with the places at which its history has holes.
import { PageSet } from '../../../formats/bbolt/bytes.ts';
import { copyPage, type Page } from '../../../formats/bbolt/page.ts';
import type { BoltRemains, Transaction } from '../../../formats/bbolt/remains.ts';
import type { TreeRoot } from '../../../formats/bbolt/walk.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { decodeRevision, u64be } from '../disk/db/key-value.ts';
import type { Compaction } from '../disk/db/mvcc.ts';
import {
  after,
  compare,
  END,
  isBefore,
  later,
  mayFollow,
  type Position,
  type Span,
  START,
  startOf,
} from './positions.ts';
import { type Run, toRun } from './rows.ts';

/** Torn pages are kept in memory. */
const MAX_TORN_BYTES = 32 << 20;
/** Far more than the small buckets of any store hold. */
const MAX_BUCKET_BYTES = 64 << 20;

/** The rows of a small bucket, by their key as latin1 text. */
export interface SmallBucket {
  readonly rows: ReadonlyMap<string, Buffer>;
  readonly isWhole: boolean;
}

/** Everything in a transaction except its keys. */
export interface Schema {
  readonly buckets: ReadonlyMap<string, SmallBucket>;
  /** The last entry that it has applied. */
  readonly applied: LogIndex;
  /** The revisions up to which history was going to be compacted and has been, or 0. */
  readonly compaction: Compaction;
}

export interface View extends Schema {
  /** Its name in sentences, such as "the previous transaction of its db". */
  readonly label: string;
  readonly file: BoltRemains;
  readonly origin: Transaction['origin'];
  readonly keysRoot: TreeRoot;
}

/** What can be read of the keys of a view. */
export interface ViewKeys {
  /** In order, and without overlap. */
  readonly runs: readonly Run[];
  /** The last one reaches to `END` if the end of the history is lost. */
  readonly gaps: readonly Span[];
  readonly torn: readonly Page[];
  /** The pages that were read. Those that were known from the other transaction are left out. */
  readonly reached: PageSet;
}

/** Returns null if the transaction does not show which entries it has applied. */
export function openView(file: BoltRemains, transaction: Transaction, label: string): View | null {
  const roots = file.readBuckets(transaction);
  const keysRoot = roots?.get('key');
  const metaRoot = roots?.get('meta');
  if (roots === null || keysRoot === undefined || metaRoot === undefined) return null;
  const meta = readSmallBucket(file, metaRoot);
  const index = meta.rows.get('consistent_index');
  const applied = index?.length === 8 ? u64be(index, 0) : 0;
  if (!meta.isWhole || applied === 0 || !Number.isSafeInteger(applied)) return null;
  const revisionAt = (name: string): number => decodeRevision(meta.rows.get(name) ?? Buffer.alloc(0))?.main ?? 0;
  const finished = revisionAt('finishedCompactRev');
  let buckets: Map<string, SmallBucket> | undefined;
  return {
    label,
    file,
    origin: transaction.origin,
    keysRoot,
    applied,
    compaction: { scheduled: Math.max(finished, revisionAt('scheduledCompactRev')), finished },
    // A file can have thousands of loose transactions, and only one of them is used.
    get buckets() {
      const small = [...roots].filter(([name]) => name !== 'key');
      return (buckets ??= new Map(small.map(([name, root]) => [name, readSmallBucket(file, root)])));
    },
  };
}

function readSmallBucket(file: BoltRemains, root: TreeRoot): SmallBucket {
  const rows = new Map<string, Buffer>();
  let isWhole = true;
  let bytes = 0;
  for (const piece of file.walk(root)) {
    bytes += piece.kind === 'leaf' ? piece.cells.runBytes : 0;
    if (bytes > MAX_BUCKET_BYTES) return { rows, isWhole: false };
    isWhole &&= piece.kind === 'leaf';
    if (piece.kind === 'hole') continue;
    const { page, cells } = piece;
    for (let at = 0; at < cells.count; at++) {
      const key = page.bytes.toString('latin1', cells.keys[at], cells.values[at]);
      rows.set(key, Buffer.from(page.bytes.subarray(cells.values[at], cells.ends[at])));
    }
  }
  return { rows, isWhole };
}

/** The other transaction of a file, and its keys. Nearly all leaves belong to both. */
export interface Scanned {
  readonly view: View;
  readonly keys: ViewKeys;
}

/** Returns a function that finds the run of a page which is already checked, and fits between its neighbours. */
function recallFrom(other: Scanned | null, compacted: number) {
  const runs = new Map(other?.keys.runs.map((run) => [run.page, run]));
  const compactions = [compacted, other?.view.compaction.scheduled ?? 0];
  return (id: number, firstKey: Buffer, upper: Buffer | null): { kind: 'known'; run: Run } | null => {
    const run = runs.get(id);
    const first = run && decodeRevision(firstKey);
    const limit = upper === null ? END : decodeRevision(upper);
    if (!run || !first || !limit || compare(first, run.first) !== 0 || !isBefore(run.last, limit)) return null;
    // Between the two compactions, one of them allows rows to be missing and the other does not.
    const isAlike = run.last.main <= Math.min(...compactions) || run.first.main > Math.max(...compactions);
    return isAlike ? { kind: 'known', run } : null;
  };
}

/** @param changed The revisions that are known to hold other bytes than were written. Their leaves count as torn. */
export function scanKeys(
  { file, keysRoot, compaction }: View,
  changed: readonly number[],
  other: Scanned | null,
): ViewKeys {
  const { scheduled } = compaction;
  const runs: Run[] = [];
  const gaps: Span[] = [];
  const torn: Page[] = [];
  const reached = new PageSet();
  let tornBytes = 0;
  let last = START;
  /** Where the gap begins that the last piece belongs to. */
  let openGap: Position | null = null;

  for (const piece of file.walkUnknown(keysRoot, reached, recallFrom(other, scheduled))) {
    if (piece.kind === 'leaf' && piece.cells.count === 0) continue;
    const read = piece.kind === 'leaf' ? toRun(file, piece, scheduled) : null;
    const run = piece.kind === 'known' ? piece.run : read;
    if (run !== null && !changed.some((main) => main >= run.first.main && main <= run.last.main)) {
      const from = openGap ?? findBreak(last, run.first, scheduled);
      if (from !== null && isBefore(from, run.first)) gaps.push({ from, to: run.first });
      runs.push(run);
      last = run.last;
      openGap = null;
      continue;
    }
    if (piece.kind === 'known') continue;
    openGap ??= findStartOfLoss(last, piece.lower, scheduled);
    const page = piece.kind === 'leaf' ? piece.page : piece.torn;
    tornBytes += page?.bytes.length ?? 0;
    if (page !== null && tornBytes <= MAX_TORN_BYTES) torn.push(copyPage(page));
  }
  if (openGap !== null) gaps.push({ from: openGap, to: END });
  return { runs, gaps, torn, reached };
}

/** Where rows begin to be missing between two rows, or null if one can follow the other. */
function findBreak(last: Position, next: Position, compacted: number): Position | null {
  return mayFollow(last, next, compacted) ? null : later(after(last), startOf(Math.max(compacted, 1) + 1));
}

/** @param firstKey The key at which a lost leaf begins according to its parent, if that is known. */
function findStartOfLoss(last: Position, firstKey: Buffer | null, compacted: number): Position {
  const first = firstKey && decodeRevision(firstKey);
  if (first === null || isBefore(first, last)) return after(last);
  return findBreak(last, first, compacted) ?? first;
}

/** Treats the end of an intact tree as lost, because something else shows that rows are missing there. */
export function withLostEnd(keys: ViewKeys): ViewKeys {
  if (keys.gaps.at(-1)?.to === END) return keys;
  const last = keys.runs.at(-1)?.last;
  return { ...keys, gaps: [...keys.gaps, { from: last === undefined ? START : startOf(last.main + 1), to: END }] };
}

/**
 * No parent names the first key of a tree's root, so a lost write can put any older page there, and make a part of the
 * tree pass for all of it. Another transaction with the same compaction shows that.
 */
export function withLostEdges(keys: ViewKeys, other: ViewKeys, compacted: number): ViewKeys {
  const first = keys.runs[0]?.first ?? startOf(compacted + 1);
  const last = keys.runs.at(-1)?.last ?? START;
  const [otherFirst] = other.runs;
  const isCovered = (position: Position): boolean => keys.gaps.some(({ from }) => !isBefore(position, from));
  const lacksStart = otherFirst !== undefined && isBefore(otherFirst.first, first) && !isCovered(otherFirst.first);
  const lacksEnd =
    keys.gaps.at(-1)?.to !== END && other.runs.some((run) => isBefore(last, run.first) && run.first.main <= compacted);
  const rest = lacksStart ? keys.gaps.filter(({ to }) => isBefore(first, to)) : keys.gaps;
  if (lacksStart && keys.runs.length === 0) return { ...keys, gaps: [{ from: START, to: END }] };
  return {
    ...keys,
    gaps: [
      ...(lacksStart ? [{ from: START, to: first }] : []),
      ...rest,
      ...(lacksEnd ? [{ from: after(last), to: END }] : []),
    ],
  };
}
