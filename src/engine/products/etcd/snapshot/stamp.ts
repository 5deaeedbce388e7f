import crypto from 'node:crypto';
import type { Stamp, StampedHead } from '../../../disk/snapshots/reader.ts';
import type { FileSource } from '../../../system/file-source.ts';

/**
 * An etcd snapshot does not say when it was taken, so `snapshot save` writes the time into bytes that bbolt leaves
 * unused: its first page holds 80 bytes of data and is otherwise zero. See docs/decisions/README.md.
 */
const STAMP_OFFSET = 256;
const STAMP_BYTES = 64;
const STAMP_END = STAMP_OFFSET + STAMP_BYTES;
const PREFIX = 'raft-inspector taken-at ';
/** Follows the time, if no majority has confirmed the snapshot. */
const UNCONFIRMED = Buffer.from('raft-inspector unconfirmed');
const MAGIC_OFFSET = 16;
const BOLT_MAGIC = 0xed0cdaed;

/** When `snapshot save` took this snapshot, RFC 3339; null if another program took it. */
export function readStamp(source: FileSource): string | null {
  if (source.size < STAMP_END) return null;
  const [text = ''] = source.read(STAMP_OFFSET, STAMP_BYTES).toString('latin1').split('\0');
  const ms = text.startsWith(PREFIX) ? Date.parse(text.slice(PREFIX.length)) : Number.NaN;
  return Number.isNaN(ms) ? null : new Date(ms).toISOString();
}

export function isMarkedUnconfirmed(source: FileSource): boolean {
  return (
    source.size >= STAMP_END + UNCONFIRMED.length && source.read(STAMP_END, UNCONFIRMED.length).equals(UNCONFIRMED)
  );
}

export function stampHead(head: Buffer, { takenAt, isUnconfirmed }: Stamp): StampedHead | null {
  const end = STAMP_END + UNCONFIRMED.length;
  if (head.length < end || head.readUInt32LE(MAGIC_OFFSET) !== BOLT_MAGIC) return null;
  const bytes = Buffer.from(head.subarray(0, end));
  const holdsTime = bytes.subarray(STAMP_OFFSET, STAMP_END).every((byte) => byte === 0);
  if (holdsTime) bytes.write(`${PREFIX}${takenAt.toISOString()}`, STAMP_OFFSET, STAMP_BYTES, 'latin1');
  if (isUnconfirmed) UNCONFIRMED.copy(bytes, STAMP_END);
  return { bytes, holdsTime, endsInSha256: true };
}

/** Appends the SHA-256 with which a snapshot ends to the bytes of a database. */
export async function* withHash(database: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const hash = crypto.createHash('sha256');
  for await (const chunk of database) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}
