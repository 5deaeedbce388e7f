/**
 * Layout of a data.mdb file, data version 2, little-endian, 64 bit (LMDB 1.0 line as shipped in npm lmdb 3.5.6:
 * liblmdb/mdb.c, MDB_page_header, MDB_meta, MDB_db, MDB_node, MDB_ovpage).
 *
 *     page   | 0 number u64 | 8 transaction u64 | 16 pad u16 | 18 flags u16 | 20 lower u16 | 22 upper u16 | 24 content
 *            overflow pages have at 20 the count of pages u32; only the first of them has a header
 *     meta   | 24 magic u32 | 28 version u32 | 32 address u64 | 40 map size u64 | 48 free tree | 96 main tree |
 *            | 144 last page u64 | 152 transaction u64 | 160 boot id u64 |
 *     tree   | 0 pad u32 | 4 flags u16 | 6 depth u16 | 8 branch pages u64 | 16 leaf pages u64 |
 *            | 24 overflow pages u64 | 32 entries u64 | 40 root u64 |
 *            the pad of the free tree in a meta page is the page size
 *     node   | 0 value bytes u32 | 4 flags u16 | 6 key bytes u16 | 8 key | value |
 *            in a branch, bytes 0 to 5 are the child's page number
 *     big    | 0 page u64 | 8 transaction u64 | 16 pages u64 |            value of a node with flag 1
 */
export const PAGE_HEADER_BYTES = 24;
const META_BYTES = 168;
const TREE_BYTES = 48;
const NODE_HEADER_BYTES = 8;
const BIG_VALUE_BYTES = 24;

const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;

export const PAGE = { branch: 0x01, leaf: 0x02, overflow: 0x04, meta: 0x08 } as const;
export const NODE = { bigValue: 0x01, subTree: 0x02, duplicates: 0x04 } as const;

/** mdb.c: MAX_PAGESIZE; the smallest is that of mdb_env_set_pagesize. */
const MIN_PAGE_BYTES = 256;
const MAX_PAGE_BYTES = 0x10000;
/** mdb.c: CURSOR_STACK. No tree is deeper. */
export const MAX_DEPTH = 32;
/** lmdb.h: a value's size is 32 bits; more than this is never allocated for one. */
const MAX_VALUE_BYTES = 256 * 1024 * 1024;

/**
 * An unsigned 64-bit field as a number; Infinity when it is not a safe integer (P_INVALID, all ones, is one of those).
 */
export function u64(bytes: Buffer, at: number): number {
  const high = bytes.readUInt32LE(at + 4);
  return high > 0x1fffff ? Infinity : high * 0x1_0000_0000 + bytes.readUInt32LE(at);
}

/** Root and size of one B+ tree; `root` null when it is empty. */
export interface TreeHead {
  readonly flags: number;
  readonly depth: number;
  readonly entries: number;
  readonly root: number | null;
}

const INVALID_PAGE = 0xffff_ffff_ffff_ffffn;

/** Decodes 48 bytes from `at`. An invalid root is returned as Infinity, which the tree walk then rejects. */
export function decodeTreeHead(bytes: Buffer, at: number): TreeHead {
  return {
    flags: bytes.readUInt16LE(at + 4),
    depth: bytes.readUInt16LE(at + 6),
    entries: u64(bytes, at + 32),
    root: bytes.readBigUInt64LE(at + 40) === INVALID_PAGE ? null : u64(bytes, at + 40),
  };
}

/** A file that can be read at any offset. Sizes and offsets are in bytes. */
export interface ByteSource {
  /** The name of the file in messages. */
  readonly name: string;
  /** The size when the file was opened. Nothing beyond it is read. */
  readonly size: number;
  /** Fills `into` from `offset`; returns the bytes read, fewer only at the end of the file. */
  readInto(into: Uint8Array, offset: number): number;
}

/** An inconsistency in a file. `byteOffset` is the start of the page or node. */
export interface PageDamage {
  readonly byteOffset: number;
  readonly problem: string;
}

/** One of the two meta pages: the start of one transaction's view. */
export interface Meta {
  /** 0 or 1: transaction N writes page N mod 2. */
  readonly page: 0 | 1;
  readonly byteOffset: number;
  readonly transaction: number;
  readonly pageBytes: number;
  /** Highest page number in use. */
  readonly lastPage: number;
  readonly free: TreeHead;
  readonly main: TreeHead;
}

/** A meta page that cannot be used. */
export interface BadMeta {
  readonly page: 0 | 1;
  readonly byteOffset: number;
  readonly problem: string;
}

export type MetaPage = Meta | BadMeta;

const STABLE_ATTEMPTS = 16;

export function isSound(meta: MetaPage): meta is Meta {
  return !('problem' in meta);
}

/** Both meta pages, read until two readings agree: a writer may be replacing one of them meanwhile. */
export function readMetas(source: ByteSource): readonly [MetaPage, MetaPage] {
  let before = rawMetas(source);
  for (let attempt = 0; attempt < STABLE_ATTEMPTS; attempt++) {
    const after = rawMetas(source);
    if (before.every(({ bytes }, i) => bytes.equals(after[i]?.bytes ?? Buffer.alloc(0)))) break;
    before = after;
  }
  return [decodeMeta(source, before[0], 0), decodeMeta(source, before[1], 1)];
}

interface RawMeta {
  readonly byteOffset: number;
  readonly bytes: Buffer;
}

function rawMetas(source: ByteSource): readonly [RawMeta, RawMeta] {
  const first = rawMeta(source, 0);
  const said =
    first.bytes.length === META_BYTES && first.bytes.readUInt32LE(24) === MAGIC ? first.bytes.readUInt32LE(48) : 0;
  if (isPageSize(said)) return [first, rawMeta(source, said)];
  return [first, searchSecond(source)];
}

/** If page 0 is destroyed, tries each page size until it finds a second meta page that states that size. */
function searchSecond(source: ByteSource): RawMeta {
  for (let size = MIN_PAGE_BYTES; size <= MAX_PAGE_BYTES; size *= 2) {
    const raw = rawMeta(source, size);
    if (raw.bytes.length === META_BYTES && raw.bytes.readUInt32LE(24) === MAGIC && raw.bytes.readUInt32LE(48) === size)
      return raw;
  }
  return rawMeta(source, 4096);
}

function rawMeta(source: ByteSource, byteOffset: number): RawMeta {
  const bytes = Buffer.alloc(META_BYTES);
  return { byteOffset, bytes: bytes.subarray(0, source.readInto(bytes, byteOffset)) };
}

function isPageSize(bytes: number): boolean {
  return bytes >= MIN_PAGE_BYTES && bytes <= MAX_PAGE_BYTES && (bytes & (bytes - 1)) === 0;
}

function decodeMeta(source: ByteSource, { byteOffset, bytes }: RawMeta, page: 0 | 1): MetaPage {
  const bad = (problem: string): BadMeta => ({ page, byteOffset, problem: `meta page ${page} ${problem}` });
  if (bytes.length < META_BYTES) return bad(`is cut: the file ends at byte ${source.size}`);
  if ((bytes.readUInt16LE(18) & PAGE.meta) === 0) return bad('is not marked as one');
  if (bytes.readUInt32LE(24) !== MAGIC) return bad('lacks the magic number');
  const version = bytes.readUInt32LE(28) & 0xffff;
  if (version !== DATA_VERSION) return bad(`says data version ${version}, this tool reads ${DATA_VERSION}`);
  if (u64(bytes, 0) !== page) return bad(`says it is page ${u64(bytes, 0)}`);
  const meta: Meta = {
    page,
    byteOffset,
    transaction: u64(bytes, 152),
    pageBytes: bytes.readUInt32LE(48),
    lastPage: u64(bytes, 144),
    free: decodeTreeHead(bytes, 48),
    main: decodeTreeHead(bytes, 96),
  };
  return metaProblem(meta, u64(bytes, 40)) === null ? meta : bad(metaProblem(meta, u64(bytes, 40)) ?? '');
}

function metaProblem(meta: Meta, mapBytes: number): string | null {
  if (!isPageSize(meta.pageBytes)) return `says a page size of ${meta.pageBytes} bytes`;
  if (!Number.isFinite(meta.transaction)) return 'has an impossible transaction number';
  // Both say 0 in a file that was never written to.
  if (meta.transaction !== 0 && meta.transaction % 2 !== meta.page)
    return `says transaction ${meta.transaction}, which belongs on the other one`;
  if (!Number.isFinite(meta.lastPage) || meta.lastPage < 1) return 'has an impossible last page';
  if ((meta.lastPage + 1) * meta.pageBytes > mapBytes)
    return `says last page ${meta.lastPage}, beyond its map of ${mapBytes} bytes`;
  if (meta.main.flags !== 0) return `says its main tree has flags ${meta.main.flags}`;
  for (const tree of [meta.free, meta.main]) {
    if (tree.root !== null && (tree.root < 2 || tree.root > meta.lastPage))
      return `names root page ${tree.root}, of pages up to ${meta.lastPage}`;
  }
  return null;
}

/** A branch or leaf page with a valid header. Its nodes are checked one by one. */
export interface TreePage {
  readonly number: number;
  readonly byteOffset: number;
  readonly kind: 'branch' | 'leaf';
  /** The transaction that wrote the page. */
  readonly transaction: number;
  readonly nodes: number;
  readonly bytes: Buffer;
}

interface BranchNode {
  readonly key: Buffer;
  readonly child: number;
}

export interface LeafNode {
  readonly key: Buffer;
  readonly flags: number;
  /** The contents of the node: the value, a tree head, or a pointer to a large value. */
  readonly inline: Buffer;
  readonly valueBytes: number;
  /** Where the value (or its pointer) begins in the file. */
  readonly byteOffset: number;
}

export function isDamage(value: object): value is PageDamage {
  return 'problem' in value;
}

/** Reads one page of a view; every field is checked against the page and the view before it is used. */
export function readPage(source: ByteSource, meta: Meta, number: number): TreePage | PageDamage {
  const byteOffset = Number.isFinite(number) ? number * meta.pageBytes : 0;
  const bad = (problem: string): PageDamage => ({ byteOffset, problem: `page ${number} ${problem}` });
  if (!Number.isInteger(number) || number < 2 || number > meta.lastPage)
    return { byteOffset: 0, problem: `page ${number} is outside the pages 2..${meta.lastPage}` };
  const bytes = Buffer.allocUnsafe(meta.pageBytes);
  const got = byteOffset < source.size ? source.readInto(bytes, byteOffset) : 0;
  if (got < meta.pageBytes) return bad(`is cut: the file ends at byte ${source.size}`);
  const problem = headerProblem(bytes, number, meta);
  if (problem !== null) return bad(problem);
  const flags = bytes.readUInt16LE(18);
  if (flags !== PAGE.branch && flags !== PAGE.leaf) return bad(`is not a branch or leaf page (flags ${flags})`);
  const [lower, upper] = [bytes.readUInt16LE(20), bytes.readUInt16LE(22)];
  if (lower % 2 !== 0 || lower > upper || upper > meta.pageBytes - PAGE_HEADER_BYTES)
    return bad(`has impossible bounds ${lower}..${upper}`);
  const nodes = lower / 2;
  if (nodes < (flags === PAGE.branch ? 2 : 1)) return bad(`holds ${nodes} nodes`);
  return {
    number,
    byteOffset,
    kind: flags === PAGE.branch ? 'branch' : 'leaf',
    transaction: u64(bytes, 8),
    nodes,
    bytes,
  };
}

/** A page from a later transaction was reused while (or after) this view was read. */
function headerProblem(bytes: Buffer, number: number, meta: Meta): string | null {
  if (u64(bytes, 0) !== number) return `says it is page ${u64(bytes, 0)}`;
  const transaction = u64(bytes, 8);
  return transaction > meta.transaction ? `is of transaction ${transaction}, later than ${meta.transaction}` : null;
}

/** Start of node `i` in its page, or null when the pointer or the node's head leads out of the page. */
function nodeAt({ bytes }: TreePage, i: number): number | null {
  const pointer = bytes.readUInt16LE(PAGE_HEADER_BYTES + 2 * i);
  const at = pointer + PAGE_HEADER_BYTES;
  const isInside = pointer % 2 === 0 && pointer >= bytes.readUInt16LE(22) && at + NODE_HEADER_BYTES <= bytes.length;
  return isInside && at + NODE_HEADER_BYTES + bytes.readUInt16LE(at + 6) <= bytes.length ? at : null;
}

export function branchNode(page: TreePage, i: number): BranchNode | PageDamage {
  const at = nodeAt(page, i);
  if (at === null)
    return { byteOffset: page.byteOffset, problem: `branch page ${page.number} has an impossible node ${i}` };
  const { bytes } = page;
  const child = bytes.readUInt32LE(at) + bytes.readUInt16LE(at + 4) * 0x1_0000_0000;
  return { key: readNodeKey(bytes, at), child };
}

export function leafNode(page: TreePage, i: number): LeafNode | PageDamage {
  const at = nodeAt(page, i);
  const bad = (problem: string): PageDamage => ({
    byteOffset: page.byteOffset,
    problem: `leaf page ${page.number}, node ${i}: ${problem}`,
  });
  if (at === null) return bad('leads out of the page');
  const { bytes } = page;
  const [valueBytes, flags] = [bytes.readUInt32LE(at), bytes.readUInt16LE(at + 4)];
  const key = readNodeKey(bytes, at);
  const from = at + NODE_HEADER_BYTES + key.length;
  if (flags !== 0 && flags !== NODE.bigValue && flags !== NODE.subTree) return bad(`has flags ${flags}`);
  if (flags === NODE.subTree && valueBytes !== TREE_BYTES) return bad(`names a database in ${valueBytes} bytes`);
  const inlineBytes = flags === NODE.bigValue ? BIG_VALUE_BYTES : valueBytes;
  if (from + inlineBytes > bytes.length) return bad(`has a value of ${inlineBytes} bytes, more than the page holds`);
  return {
    key,
    flags,
    inline: bytes.subarray(from, from + inlineBytes),
    valueBytes,
    byteOffset: page.byteOffset + from,
  };
}

function readNodeKey(bytes: Buffer, at: number): Buffer {
  return bytes.subarray(at + NODE_HEADER_BYTES, at + NODE_HEADER_BYTES + bytes.readUInt16LE(at + 6));
}

/** A value in pages of its own. */
interface BigValue {
  readonly first: number;
  readonly pages: number;
  readonly byteOffset: number;
  readonly value: Buffer;
}

export function readBigValue(source: ByteSource, meta: Meta, node: LeafNode): BigValue | PageDamage {
  const [first, pages] = [u64(node.inline, 0), u64(node.inline, 16)];
  const bad = (problem: string, byteOffset = node.byteOffset): PageDamage => ({
    byteOffset,
    problem: `value of ${node.valueBytes} bytes ${problem}`,
  });
  if (pages !== Math.floor((PAGE_HEADER_BYTES - 1 + node.valueBytes) / meta.pageBytes) + 1)
    return bad(`is said to fill ${pages} pages`);
  if (first < 2 || first + pages - 1 > meta.lastPage)
    return bad(`is at page ${first}, outside the pages 2..${meta.lastPage}`);
  const byteOffset = first * meta.pageBytes;
  const end = byteOffset + PAGE_HEADER_BYTES + node.valueBytes;
  if (end > source.size) return bad(`is cut: the file ends at byte ${source.size}`, byteOffset);
  if (node.valueBytes > MAX_VALUE_BYTES) return bad(`is larger than ${MAX_VALUE_BYTES}`, byteOffset);
  const bytes = Buffer.allocUnsafe(PAGE_HEADER_BYTES + node.valueBytes);
  if (source.readInto(bytes, byteOffset) < bytes.length) return bad('is cut', byteOffset);
  const problem = headerProblem(bytes, first, meta);
  if (problem !== null) return bad(`is on page ${first}, which ${problem}`, byteOffset);
  if (bytes.readUInt16LE(18) !== PAGE.overflow || bytes.readUInt32LE(20) !== pages)
    return bad(`is on page ${first}, which is not an overflow page of ${pages}`, byteOffset);
  return { first, pages, byteOffset: byteOffset + PAGE_HEADER_BYTES, value: bytes.subarray(PAGE_HEADER_BYTES) };
}
