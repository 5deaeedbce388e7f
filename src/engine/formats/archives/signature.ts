import zlib from 'node:zlib';
import type { FileSource } from '../../system/file-source.ts';
import type { Packing } from './unpack.ts';

const PEEK_BYTES = 4096;
/** Of a broken header no more is needed than tells a name. */
const MAX_PEEKED_BYTES = 16 << 20;
const RAFT_FILES = new Set(['meta.json', 'state.bin', 'SHA256SUMS', 'SHA256SUMS.sealed']);

/**
 * A packed file and what its first plain bytes are; `raft-archive` for what Consul, Nomad and Vault themselves save.
 */
export interface Packed {
  packing: Packing | 'raft-archive';
  head: Buffer;
}

/** How a file is packed, null when it is not. Reads its first bytes only. */
export function packingOf(source: FileSource, format: Signature): Packed | null {
  if (format === 'zip') return { packing: 'zip', head: Buffer.alloc(0) };
  if (format !== 'gzip' && format !== 'tar') return null;
  const head = format === 'tar' ? source.read(0, 512) : peek(source.read(0, PEEK_BYTES));
  const name = head.toString('latin1', 0, Math.max(0, head.subarray(0, 100).indexOf(0)));
  // Zeros are the end of a tar; and a stream that says nothing was most likely meant to be an archive.
  if (RAFT_FILES.has(name) || head.subarray(0, 512).every((byte) => byte === 0))
    return { packing: 'raft-archive', head };
  if (format === 'tar') return { packing: 'tar', head };
  return { packing: isTar(head) ? 'tar.gz' : 'gzip', head };
}

/** What the first packed bytes unpack to; empty when they are broken. */
function peek(packed: Buffer): Buffer {
  try {
    return zlib.gunzipSync(packed, { finishFlush: zlib.constants.Z_SYNC_FLUSH, maxOutputLength: MAX_PEEKED_BYTES });
  } catch {
    return Buffer.alloc(0); // reading it in earnest tells what is wrong, and where
  }
}

export type Signature = 'bolt' | 'gzip' | 'zip' | 'tar' | 'empty' | 'unknown';

/** Little-endian magic of a bolt meta page, 16 bytes into the page (bbolt internal/common/meta.go). */
const BOLT_MAGIC = 0xed0cdaed;
const MAGIC_AT = 16;
const HEAD_BYTES = 16;
const TAR_BYTES = 512;

/** What the first bytes say a file is. A bolt file whose first page is destroyed is known by its second meta page. */
export function detectFormat(source: FileSource): Signature {
  if (source.size === 0) return 'empty';
  const head = source.read(0, HEAD_BYTES);
  if (head[0] === 0x1f && head[1] === 0x8b) return 'gzip';
  if (isZip(head)) return 'zip';
  // Before bolt, because a database inside a tar may begin where a second meta page would be.
  if (isTar(source.read(0, TAR_BYTES))) return 'tar';
  return isBolt(source) ? 'bolt' : 'unknown';
}

/** A first file, or the directory of an archive that has none. */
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
