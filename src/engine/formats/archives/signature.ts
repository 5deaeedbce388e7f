import zlib from 'node:zlib';
import type { FileSource } from '../../system/file-source.ts';
import { orElse } from '../../system/or-else.ts';
import type { Packing } from './unpack.ts';

export type Signature = 'bolt' | 'gzip' | 'zip' | 'tar' | 'empty' | 'unknown';

/** Little-endian magic of a bolt meta page, 16 bytes into the page (bbolt internal/common/meta.go). */
const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_AT = 16;
const HEAD_BYTES = 16;
const TAR_BYTES = 512;

/**
 * Detects the format from the content. A bolt file with a destroyed first page is recognised by its second meta page.
 */
export function detectFormat(source: FileSource): Signature {
  if (source.size === 0) return 'empty';
  const head = source.read(0, HEAD_BYTES);
  if (head[0] === 0x1f && head[1] === 0x8b) return 'gzip';
  if (isZip(head)) return 'zip';
  // Before bolt, because a database inside a tar may begin where a second meta page would be.
  if (isTar(source.read(0, TAR_BYTES))) return 'tar';
  return isBolt(source) ? 'bolt' : 'unknown';
}

/** A zip starts with its first entry or, if it is empty, with the end of its directory. */
function isZip(head: Buffer): boolean {
  return ['PK\x03\x04', 'PK\x05\x06'].includes(head.toString('latin1', 0, 4));
}

/** Both POSIX and GNU tar write this mark into every header. */
function isTar(head: Buffer): boolean {
  return head.toString('latin1', 257, 262) === 'ustar';
}

function isBolt(source: FileSource): boolean {
  const pages = [0, ...Array.from({ length: 15 }, (_, shift) => 1024 << shift)];
  return pages.some((at) => {
    const magic = source.read(at + MAGIC_AT, 4);
    return magic.length === 4 && magic.readUInt32LE(0) === BOLT_MAGIC;
  });
}

const PEEK_BYTES = 4096;
/** Bounds what the first bytes of a decompression bomb may expand to. */
const MAX_PEEKED_BYTES = 16 << 20;
export const RAFT_FILES = new Set(['meta.json', 'state.bin', 'SHA256SUMS', 'SHA256SUMS.sealed']);

/**
 * The packing of a file, and its first unpacked bytes. `raft-archive` is a snapshot as Consul, Nomad and Vault save it.
 */
export interface Packed {
  packing: Packing | 'raft-archive';
  head: Buffer;
}

/** Returns null if the file is not packed. Only its first bytes are read. */
export function detectPacking(source: FileSource, format: Signature): Packed | null {
  if (format === 'zip') return { packing: 'zip', head: Buffer.alloc(0) };
  if (format === 'unknown') return detectByName(source);
  if (format !== 'gzip' && format !== 'tar') return null;
  const head = format === 'tar' ? source.read(0, 512) : peek(source.read(0, PEEK_BYTES));
  const name = head.toString('latin1', 0, Math.max(0, head.subarray(0, 100).indexOf(0)));
  // Zeros are the end of a tar, and a stream that yields nothing was most likely meant to be a snapshot archive.
  if (RAFT_FILES.has(name) || head.subarray(0, 512).every((byte) => byte === 0))
    return { packing: 'raft-archive', head };
  if (format === 'tar') return { packing: 'tar', head };
  return { packing: isTar(head) ? 'tar.gz' : 'gzip', head };
}

/** Too little of these two streams is fixed to go by their content alone. */
function detectByName(source: FileSource): Packed | null {
  const ending = /\.(zlib|Z)(?:\.final)?$/.exec(source.name)?.[1];
  const head = ending === undefined ? Buffer.alloc(0) : source.read(0, 2);
  if (head.length < 2) return null;
  if (ending === 'zlib') return head[0] === 0x78 && head.readUInt16BE() % 31 === 0 ? { packing: 'zlib', head } : null;
  // compress(1) has the same ending, and a header.
  return head.readUInt16BE() === 0x1f9d || head.toString('latin1') === '[{' ? null : { packing: 'lzw', head };
}

/** Decompresses the start of a gzip stream. The result is empty if it is damaged. */
function peek(packed: Buffer): Buffer {
  const options = { finishFlush: zlib.constants.Z_SYNC_FLUSH, maxOutputLength: MAX_PEEKED_BYTES };
  // Reading the whole file reports what is wrong, and where.
  return orElse(() => zlib.gunzipSync(packed, options), Buffer.alloc(0));
}
