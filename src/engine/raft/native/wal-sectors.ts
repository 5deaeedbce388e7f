import { readCounter, writeCounter } from './counter.ts';
import { crc32c } from './crc32c.ts';

/**
 * The write-ahead file is a ring of sectors. Sectors are numbered without end, and number n lies at place n modulo
 * `WAL_SECTORS`. A commit takes whole blocks of them.
 *
 * ```text
 *  0        4                  12            16           512
 *  | crc32c | first sector     | bytes of    | content    |
 *  | u32    | of its commit u64| commit, u32 | 496 bytes  |
 * ```
 *
 * A disk writes a sector whole or not at all. So a write that was cut off leaves sound sectors of an earlier lap among
 * its own, and damage leaves unsound ones: the two are never taken for each other. The checksum starts from the file's
 * id xor the place, so that a sector of another file or place is unsound too.
 */
export const SECTOR_BYTES = 512;
export const WAL_SECTORS = 8192;
export const WAL_BYTES = WAL_SECTORS * SECTOR_BYTES;
/** 4,096 bytes: no write touches a page that holds an earlier commit. */
export const BLOCK_SECTORS = 8;
/** Number of the first sector of a new file. Blank sectors belong to "commit 0". */
export const FIRST_SECTOR = WAL_SECTORS;

export const SECTOR_HEAD_BYTES = 16;
export const CONTENT_BYTES = SECTOR_BYTES - SECTOR_HEAD_BYTES;
const CRC_BYTES = 4;

/** Identifies the commit that an intact sector belongs to. */
export interface SectorHead {
  readonly first: number;
  readonly bytes: number;
}

export function sectorsFor(contentBytes: number): number {
  return BLOCK_SECTORS * Math.ceil(contentBytes / (BLOCK_SECTORS * CONTENT_BYTES));
}

export function byteOffsetOf(sector: number): number {
  return (sector % WAL_SECTORS) * SECTOR_BYTES;
}

/** Turns the content at the beginning of `sectors` into the sectors of a commit, in place. */
export function spreadOver(sectors: Buffer, id: number, head: SectorHead): void {
  for (let n = sectors.length / SECTOR_BYTES - 1; n >= 0; n--) {
    const [at, from] = [n * SECTOR_BYTES, n * CONTENT_BYTES];
    const held = Math.max(0, Math.min(CONTENT_BYTES, head.bytes - from));
    sectors.copyWithin(at + SECTOR_HEAD_BYTES, from, from + held);
    if (held < CONTENT_BYTES) sectors.fill(0, at + SECTOR_HEAD_BYTES + held, at + SECTOR_BYTES);
    writeCounter(sectors, at + CRC_BYTES, head.first, 'sector');
    sectors.writeUInt32BE(head.bytes, at + 12);
    sectors.writeUInt32BE(checksum(sectors, at, id, head.first + n), at);
  }
}

export function blankWal(id: number): Buffer {
  const file = Buffer.allocUnsafe(WAL_BYTES);
  spreadOver(file, id, { first: 0, bytes: 0 });
  return file;
}

/** Returns null if the sector is damaged or beyond the end of the file. */
export function headOf(file: Buffer, id: number, sector: number): SectorHead | null {
  const at = byteOffsetOf(sector);
  if (at + SECTOR_BYTES > file.length || file.readUInt32BE(at) !== checksum(file, at, id, sector)) return null;
  const [first, bytes] = [readCounter(file, at + CRC_BYTES), file.readUInt32BE(at + 12)];
  return first === null || sectorsFor(bytes) > WAL_SECTORS ? null : { first, bytes };
}

/** Returns the content of a commit, even if its sectors are damaged. */
export function gather(file: Buffer, { first, bytes }: SectorHead): Buffer {
  const content = Buffer.alloc(bytes);
  for (let n = 0; n * CONTENT_BYTES < bytes; n++) {
    const at = byteOffsetOf(first + n) + SECTOR_HEAD_BYTES;
    if (at < file.length) file.copy(content, n * CONTENT_BYTES, at, at + CONTENT_BYTES);
  }
  return content;
}

/** Maps an offset in a commit's content to an offset in the file. */
export function contentOffset(first: number, inContent: number): number {
  return byteOffsetOf(first + Math.floor(inContent / CONTENT_BYTES)) + SECTOR_HEAD_BYTES + (inContent % CONTENT_BYTES);
}

function checksum(bytes: Buffer, at: number, id: number, sector: number): number {
  return crc32c(bytes.subarray(at + CRC_BYTES, at + SECTOR_BYTES), (id ^ (sector % WAL_SECTORS)) >>> 0);
}
