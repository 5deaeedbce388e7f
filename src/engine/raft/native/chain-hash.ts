import { createHash, hash } from 'node:crypto';

/** Length of a chain hash, in bytes. */
export const CHAIN_BYTES = 16;
/** Chain hash of the empty log. */
export const EMPTY_CHAIN: Uint8Array = new Uint8Array(CHAIN_BYTES);

// Hashing joined bytes takes a third of the time of three updates. Inputs up to this size are joined.
const JOINED_BYTES = 16 * 1024;
const joined = Buffer.alloc(JOINED_BYTES);

/**
 * Chain hash of an entry: the first 16 bytes of SHA-256 over the hash of the entry before, the encoded fields of the
 * entry (32 bytes: index, term, kind, wall clock, payload length) and its payload. Two logs with equal hashes at an
 * index are equal up to it.
 */
export function chainHash(previous: Uint8Array, fields: Uint8Array, payload: Uint8Array): Buffer {
  const length = previous.length + fields.length + payload.length;
  if (length <= JOINED_BYTES) {
    joined.set(previous, 0);
    joined.set(fields, previous.length);
    joined.set(payload, previous.length + fields.length);
    return Buffer.from(hash('sha256', joined.subarray(0, length), 'binary').slice(0, CHAIN_BYTES), 'latin1');
  }
  return createHash('sha256').update(previous).update(fields).update(payload).digest().subarray(0, CHAIN_BYTES);
}

/** Lower-case hex, as the ports and the manifest carry it. */
export function chainHex(hash: Uint8Array): string {
  return Buffer.from(hash.buffer, hash.byteOffset, hash.byteLength).toString('hex');
}

/** Decodes a chain hash from hex, or returns null if it is invalid. */
export function chainBytes(hex: string): Buffer | null {
  return /^[0-9a-f]{32}$/.test(hex) ? Buffer.from(hex, 'hex') : null;
}
