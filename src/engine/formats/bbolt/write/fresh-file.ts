import fs from 'node:fs';
import { FREELIST_FLAG, LEAF_FLAG, PAGE_HEADER_BYTES } from '../page.ts';
import { pageImage, PageWriter, rowBytes, writeTree, type PageRow } from './fresh-pages.ts';
import { RefusedError } from '../../../errors.ts';
import { BoltFile } from '../file.ts';
import { FileSource } from '../../../system/file-source.ts';

const BUCKET_HEADER_BYTES = 16;
const USUAL_PAGE_BYTES = 4096;
/** bbolt keeps a bucket inside its parent while it fits in a quarter of a page (bbolt 1.4.3 bucket.go `inlineable`). */
const INLINE_SHARE = 4;
/** bbolt db.go `MaxKeySize`, `MaxValueSize`. */
const MAX_KEY_BYTES = 32_768;
const MAX_VALUE_BYTES = 2 ** 31 - 2;

export type BoltPair = readonly [key: Uint8Array, value: Uint8Array];

export interface FreshBucket {
  name: string;
  /**
   * Ascending by key. Read once, so any number of items will do; a pair's bytes are only used until the next one is
   * asked for.
   */
  items: Iterable<BoltPair>;
}

export interface FreshFileOptions {
  /** In bytes; that of the file it replaces. Default 4096. */
  pageSize?: number;
  /** Transaction of the newer meta, at least 1. */
  txid?: number;
  /** `none`: the file says that its freelist is not kept, as with bbolt's `NoFreelistSync`. */
  freelist?: 'synced' | 'none';
  mode?: number;
}

/**
 * Writes a new bbolt file of flat buckets, compact and in key order, as bbolt's own check accepts it: branch levels as
 * needed, overflow pages for large values, small buckets inside the root page, an empty freelist. Memory stays flat:
 * one unfinished page a level. The file is synced; its directory is the caller's to sync.
 * @throws {RangeError} When keys do not ascend or are of no size bbolt takes: a writer's mistake, never what is on a
 * disk.
 */
export function writeFreshBolt(
  file: string,
  buckets: readonly FreshBucket[],
  options: FreshFileOptions = {},
): { bytes: number; pages: number } {
  const { pageSize = USUAL_PAGE_BYTES, txid = 1, freelist = 'synced', mode = 0o600 } = options;
  const fd = fs.openSync(file, 'wx', mode);
  try {
    const writer = new PageWriter(fd, pageSize);
    const freelistPage = freelist === 'none' ? null : writer.write(FREELIST_FLAG, []);
    const rows = [...buckets]
      .map((bucket) => ({ key: Buffer.from(bucket.name), bucket }))
      .sort((a, b) => Buffer.compare(a.key, b.key))
      .map(({ key, bucket }) => ({ key, value: bucketValue(writer, bucket), child: 0, isBucket: true }));
    writer.finish(writeTree(writer, rows), freelistPage, txid);
    fs.fsyncSync(fd);
    return { bytes: writer.nextPage * pageSize, pages: writer.nextPage };
  } finally {
    fs.closeSync(fd);
  }
}

/** The value of a bucket's element: u64 root page, u64 sequence 0, and with root 0 the bucket's only page. */
function bucketValue(writer: PageWriter, { items }: FreshBucket): Buffer {
  const rows = rowsOf(items);
  const first: PageRow[] = [];
  let bytes = PAGE_HEADER_BYTES;
  let next = rows.next();
  for (; !next.done && bytes + rowBytes(next.value) <= writer.pageSize / INLINE_SHARE; next = rows.next()) {
    const { key, value } = next.value;
    first.push({ ...next.value, key: Buffer.from(key), value: Buffer.from(value) });
    bytes += rowBytes(next.value);
  }
  const header = Buffer.alloc(BUCKET_HEADER_BYTES);
  if (next.done) return Buffer.concat([header, pageImage(0, LEAF_FLAG, first)]);
  header.writeBigUInt64LE(BigInt(writeTree(writer, chain(first, next.value, rows))), 0);
  return header;
}

function* chain(first: readonly PageRow[], row: PageRow, rest: Iterable<PageRow>): Generator<PageRow> {
  yield* first;
  yield held(row);
  for (const page of rest) yield held(page);
}

/** A row waits in its page until that is full, and its source moves on meanwhile. */
function held(row: PageRow): PageRow {
  return { ...row, key: Buffer.from(row.key), value: Buffer.from(row.value) };
}

function* rowsOf(items: Iterable<BoltPair>): Generator<PageRow> {
  let before: Buffer | null = null;
  for (const [key, value] of items) {
    if (key.length === 0 || key.length > MAX_KEY_BYTES || value.length > MAX_VALUE_BYTES) {
      throw new RangeError(`bbolt takes no item with a key of ${key.length} and a value of ${value.length} bytes`);
    }
    if (before !== null && Buffer.compare(before, key) >= 0)
      throw new RangeError('keys for a bbolt bucket do not ascend');
    before = Buffer.from(key);
    yield { key, value, child: 0, isBucket: false };
  }
}

/** What becomes of one bucket: its stored items in, the new ones out, both ascending by key. */
export interface BucketEdit {
  edit: (items: Iterable<BoltPair>) => Iterable<BoltPair>;
  /**
   * Whether a page that cannot be read may be left out. `last`: the last key read before it, `after`: the first key
   * behind it, null for none. Default: never.
   */
  isSpare?: (last: Uint8Array | null, after: Uint8Array | null) => boolean;
}

/**
 * Writes a bbolt file anew: the buckets that `edits` names as it says, made if they are not there, all others as they
 * are. Page size and the way of keeping a freelist are those of the source. Without a source the file begins empty.
 * @param from The file as it is, null for none.
 * @param name How the source is named to people.
 * @throws {RefusedError} `bucket-unreadable` when a page that is needed cannot be read.
 */
export function rewriteBolt(
  from: string | null,
  into: string,
  name: string,
  edits: Readonly<Record<string, BucketEdit>>,
): void {
  if (from === null) {
    writeFreshBolt(
      into,
      Object.entries(edits).map(([bucket, { edit }]) => ({ name: bucket, items: edit([]) })),
    );
    return;
  }
  using source = FileSource.open(from, name);
  const bolt = BoltFile.open(source);
  const buckets = [...new Set([...bolt.bucketNames(), ...Object.keys(edits)])].map((bucket): FreshBucket => {
    const { edit, isSpare } = edits[bucket] ?? { edit: (items: Iterable<BoltPair>) => items };
    return { name: bucket, items: edit(storedItems(bolt, bucket, isSpare ?? (() => false))) };
  });
  const freelist = bolt.current.freelistPage === null ? 'none' : 'synced';
  writeFreshBolt(into, buckets, { pageSize: bolt.pageSize, txid: bolt.txid + 1, freelist });
}

function* storedItems(bolt: BoltFile, name: string, isSpare: NonNullable<BucketEdit['isSpare']>): Generator<BoltPair> {
  const bucket = bolt.bucket(name);
  if (bucket === null) return;
  const refuse = (problem: string, byteOffset: number): never => {
    throw new RefusedError(
      'bucket-unreadable',
      `bucket ${name} cannot be copied: ${problem} (byte ${byteOffset})`,
      'Plan again from another disk: recover plan with --source',
    );
  };
  let last: Uint8Array | null = null;
  const cells = bucket.cells({
    onDamage: (error, _before, after) => {
      if (!isSpare(last, after)) refuse(error.problem, error.byteOffset);
    },
  });
  for (const { page, cell } of cells) {
    if (cell.isBucket) refuse('it holds a bucket of its own, and no store of this family has such', page.byteOffset);
    const key = Buffer.from(page.bytes.subarray(cell.keyStart, cell.valueStart));
    yield [key, page.bytes.subarray(cell.valueStart, cell.end)];
    last = key;
  }
}

/** The items with one key set to a value; it takes its place in the order. */
export function* withKey(items: Iterable<BoltPair>, name: string, value: Uint8Array): Generator<BoltPair> {
  const key = Buffer.from(name);
  let isWritten = false;
  for (const item of items) {
    const order = Buffer.compare(item[0], key);
    if (order >= 0 && !isWritten) {
      yield [key, value];
      isWritten = true;
    }
    if (order !== 0) yield item;
  }
  if (!isWritten) yield [key, value];
}
