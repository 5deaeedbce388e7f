import crypto from 'node:crypto';
import fs from 'node:fs';
import { FileSource } from '../../../system/file-source.ts';

/**
 * An etcd snapshot does not say when it was taken, so `snapshot save` writes the time into bytes that bbolt leaves
 * unused: its first page holds 80 bytes of data and is otherwise zero. See docs/decisions/0013-etcd-snapshot-time.md.
 */
const STAMP_OFFSET = 256;
const STAMP_BYTES = 64;
const STAMP_END = STAMP_OFFSET + STAMP_BYTES;
const PREFIX = 'raft-inspector taken-at ';
/** Follows the time, if no majority has confirmed the snapshot. */
const UNCONFIRMED = Buffer.from('raft-inspector unconfirmed');
const HASH_BYTES = 32;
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

/** Marks a snapshot whose SHA-256 has been verified, and renews that. Any other file stays as it is. */
export async function markUnconfirmed(file: string): Promise<void> {
  using source = FileSource.open(file);
  if (source.size < STAMP_END || source.read(MAGIC_OFFSET, 4).readUInt32LE() !== BOLT_MAGIC) return;
  await using handle = await fs.promises.open(file, 'r+');
  await handle.write(UNCONFIRMED, 0, UNCONFIRMED.length, STAMP_END);
  const imageBytes = source.size - HASH_BYTES;
  const hash = crypto.createHash('sha256');
  for await (const chunk of fs.createReadStream(file, { end: imageBytes - 1 })) hash.update(chunk as Buffer);
  await handle.write(hash.digest(), 0, HASH_BYTES, imageBytes);
  await handle.sync();
}

/**
 * Adds the time to the stream of an etcd snapshot and renews the SHA-256 at its end. The hash is renewed only if the one
 * that the server sent matches, so that damage on the way stays visible. Any other stream passes unchanged.
 */
export async function* withStamp(chunks: AsyncIterable<Uint8Array>, takenAt: Date): AsyncGenerator<Uint8Array> {
  const [received, written] = [crypto.createHash('sha256'), crypto.createHash('sha256')];
  let held: Buffer = Buffer.alloc(0);
  let state: 'start' | 'stamped' | 'other' = 'start';
  for await (const chunk of chunks) {
    if (state === 'other') {
      yield chunk;
      continue;
    }
    held = Buffer.concat([held, chunk]);
    if (state === 'start' && held.length < STAMP_END + HASH_BYTES) continue;
    if (state === 'start' && !hasRoom(held)) {
      state = 'other';
      yield held;
      continue;
    }
    const image = held.subarray(0, Math.max(0, held.length - HASH_BYTES));
    held = held.subarray(image.length);
    received.update(image);
    if (state === 'start') image.write(`${PREFIX}${takenAt.toISOString()}`, STAMP_OFFSET, STAMP_BYTES, 'latin1');
    state = 'stamped';
    written.update(image);
    yield image;
  }
  if (state !== 'other') yield state === 'stamped' && received.digest().equals(held) ? written.digest() : held;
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

function hasRoom(head: Buffer): boolean {
  return (
    head.readUInt32LE(MAGIC_OFFSET) === BOLT_MAGIC && head.subarray(STAMP_OFFSET, STAMP_END).every((byte) => byte === 0)
  );
}
