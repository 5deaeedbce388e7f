import zlib from 'node:zlib';
import type { FileSource } from '../../system/file-source.ts';
import { isTar, type Signature } from './signature.ts';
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
