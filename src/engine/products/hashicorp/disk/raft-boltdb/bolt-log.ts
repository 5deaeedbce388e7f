import path from 'node:path';
import type { CorruptDataError } from '../../../../errors.ts';
import type { EntryRange, LogDamage, LogRecord } from '../../../../model/reading.ts';
import { BoltFile } from '../../../../formats/bbolt/file.ts';
import type { CellVisit } from '../../../../formats/bbolt/walk.ts';
import { FileSource } from '../../../../system/file-source.ts';
import type { LogStore } from '../log-store.ts';
import { decodeMsgpackLog } from '../msgpack-log.ts';
import { toLogEntry } from '../raft-log.ts';
import { finding, type Finding } from '../../../../model/finding.ts';
import { ELEMENT_BYTES, LEAF_FLAG, PAGE_HEADER_BYTES } from '../../../../formats/bbolt/page.ts';

export const LOGS_BUCKET = 'logs';

/** The log of a raft-boltdb file: bucket `logs`, key u64 big-endian index, value msgpack `raft.Log`. */
export class BoltLog implements LogStore {
  constructor(
    private readonly root: string,
    readonly newestFile: string,
  ) {}

  *records(range: EntryRange, times: boolean): IterableIterator<LogRecord> {
    using source = FileSource.open(path.join(this.root, this.newestFile), this.newestFile);
    const to = range.to ?? Number.MAX_SAFE_INTEGER;
    const lost: LogDamage[] = [];
    let last = (range.from ?? 1) - 1;
    const onDamage = (error: CorruptDataError, before: Buffer | null, after: Buffer | null): void => {
      lost.push(this.lostPages(error, before, after, last));
    };
    const bucket = BoltFile.open(source).bucket(LOGS_BUCKET);
    if (bucket === null) return;
    for (const visit of bucket.cells({
      onDamage,
      ...(range.from === undefined ? {} : { from: encodeIndex(range.from) }),
    })) {
      if (lost.length > 0) yield* lost.splice(0);
      const { page, cell } = visit;
      if (cell.isBucket) continue;
      const index = indexIn(page.bytes, cell.keyStart, cell.valueStart);
      if (index === null) {
        yield this.damage(
          null,
          page.byteOffset,
          `a key of ${cell.valueStart - cell.keyStart} bytes is not a log index`,
        );
        continue;
      }
      if (index > to) return;
      last = index;
      yield this.record(index, visit, times);
    }
    yield* lost;
  }

  private record(index: number, { page, cell }: CellVisit, times: boolean): LogRecord {
    const log = decodeMsgpackLog(page.bytes, cell.valueStart, cell.end);
    if (typeof log === 'string')
      return this.damage(index, page.byteOffset, `the entry under key ${index} does not decode: ${log}`);
    if (log.index !== index)
      return this.damage(index, page.byteOffset, `the entry under key ${index} says index ${log.index}`);
    return toLogEntry(log, this.newestFile, page.byteOffset, times);
  }

  private damage(index: number | null, byteOffset: number, reason: string): LogDamage {
    return { type: 'damage', fromIndex: index, toIndex: index, file: this.newestFile, byteOffset, reason };
  }

  /** `before` is the last key read, or the first key of the lost page as its parent has it. */
  private lostPages(error: CorruptDataError, before: Buffer | null, after: Buffer | null, last: number): LogDamage {
    const first = before && decodeIndex(before);
    const end = after && decodeIndex(after);
    const fromIndex = first === null ? last + 1 : Math.max(first, last + 1);
    const toIndex = end === null || end <= fromIndex ? null : end - 1;
    return {
      type: 'damage',
      fromIndex,
      toIndex,
      file: this.newestFile,
      byteOffset: error.byteOffset,
      reason: error.problem,
    };
  }
}

function encodeIndex(index: number): Buffer {
  const key = Buffer.alloc(8);
  key.writeBigUInt64BE(BigInt(index));
  return key;
}

function decodeIndex(key: Buffer): number | null {
  return indexIn(key, 0, key.length);
}

function indexIn(bytes: Buffer, from: number, to: number): number | null {
  if (to - from !== 8) return null;
  const index = bytes.readUInt32BE(from) * 0x1_0000_0000 + bytes.readUInt32BE(from + 4);
  return Number.isSafeInteger(index) ? index : null;
}

const BLOCK_BYTES = 1 << 20;
const KEY_BYTES = 8;

interface Position {
  index: number;
  term: number;
}

/**
 * Checks whether a lost meta page belonged to the newest commit. Bolt never overwrites pages that the previous commit
 * uses, so the entries of a newer commit are still in the file, with nothing pointing to them. They were acknowledged,
 * because a commit ends with its meta page. Entries that a later leader removed are there too, but have an older term.
 */
export function lostCommit(source: FileSource, bolt: BoltFile): Finding[] {
  if (bolt.metas.every((meta) => meta.problem === null)) return [];
  const key = bolt.bucket(LOGS_BUCKET)?.lastKey() ?? null;
  const value = key && bolt.bucket(LOGS_BUCKET)?.get(key);
  const last = key?.length === KEY_BYTES && value ? entryAt(key, value) : null;
  if (last === null) return [];
  const newest = newestBehind(source, bolt.pageSize, last);
  if (newest === null) return [];
  const which = newest === last.index + 1 ? `entry ${newest} was` : `entries ${last.index + 1}..${newest} were`;
  const message = `${which} written by a commit whose meta page is lost: the server starts as of the one before, without them`;
  const fix = 'Recover from another member that has them';
  const byteOffset = (1 - bolt.current.page) * bolt.pageSize;
  return [finding('bolt-commit-lost', 'error', message, { file: source.name, byteOffset, fix })];
}

/** The highest index on any leaf page that could follow `last`. */
function newestBehind(source: FileSource, pageSize: number, last: Position): number | null {
  let newest: number | null = null;
  for (let from = 0; from < source.size; from += BLOCK_BYTES) {
    const block = source.read(from, BLOCK_BYTES);
    for (let at = 0; at + pageSize <= block.length; at += pageSize) {
      const found = lastOnPage(source, block.subarray(at, at + pageSize), from + at, newest ?? last.index);
      if (found !== null && found.term >= last.term) newest = found.index;
    }
  }
  return newest;
}

/** The last entry of a page that is a leaf, where its index is above `above`. */
function lastOnPage(source: FileSource, page: Buffer, byteOffset: number, above: number): Position | null {
  const count = page.readUInt16LE(10);
  const isLeaf = page.readUInt16LE(8) === LEAF_FLAG && page.readBigUInt64LE(0) === BigInt(byteOffset / page.length);
  const element = PAGE_HEADER_BYTES + (count - 1) * ELEMENT_BYTES;
  if (!isLeaf || count === 0 || element + ELEMENT_BYTES > page.length) return null;
  if (page.readUInt32LE(element) !== 0 || page.readUInt32LE(element + 8) !== KEY_BYTES) return null;
  const at = byteOffset + element + page.readUInt32LE(element + 4);
  const key = source.read(at, KEY_BYTES);
  if (key.length < KEY_BYTES || key.readBigUInt64BE() <= BigInt(above)) return null;
  const size = page.readUInt32LE(element + 12);
  return at + KEY_BYTES + size > source.size ? null : entryAt(key, source.read(at + KEY_BYTES, size));
}

function entryAt(key: Buffer, value: Buffer): Position | null {
  const log = decodeMsgpackLog(value, 0, value.length);
  return typeof log === 'string' || BigInt(log.index) !== key.readBigUInt64BE() ? null : log;
}
