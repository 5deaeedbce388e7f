import { finding, type Finding } from '../../../../model/finding.ts';
import { LEAF_ELEMENT_BYTES, LEAF_FLAG, PAGE_HEADER_BYTES } from '../../../../formats/bbolt/page.ts';
import type { BoltFile } from '../../../../formats/bbolt/file.ts';
import type { FileSource } from '../../../../system/file-source.ts';
import { decodeMsgpackLog } from '../msgpack-log.ts';
import { LOGS_BUCKET } from './bolt-log.ts';

const BLOCK_BYTES = 1 << 20;
const KEY_BYTES = 8;

interface Position {
  index: number;
  term: number;
}

/**
 * Of two meta pages one is lost: did it belong to the newest commit? Bolt never writes over pages that the commit
 * before still uses, so the entries of a newer one lie in the file and nothing leads to them. They were acknowledged,
 * since a commit ends with its meta page. Entries that a later leader had taken back lie there too, and have an older
 * term than the end of the log.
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
  const element = PAGE_HEADER_BYTES + (count - 1) * LEAF_ELEMENT_BYTES;
  if (!isLeaf || count === 0 || element + LEAF_ELEMENT_BYTES > page.length) return null;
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
