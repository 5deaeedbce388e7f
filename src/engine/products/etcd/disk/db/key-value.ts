// mvccpb.KeyValue (etcd 3.6 api/mvccpb/kv.proto): 1 key (bytes), 2 create_revision, 3 mod_revision, 4 version
// (varints),
// 5 value (bytes), 6 lease (varint). Go's encoder writes fields in order and leaves zero values out.

/** A revision key: u64be main, '_', u64be sub, and a 't' for a tombstone. */
export interface Revision {
  main: number;
  sub: number;
  isTombstone: boolean;
}

const REVISION_BYTES = 17;
const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;
const MAX_SUB = 2 ** 32;
const KEY_FIELD = 1;
const VALUE_FIELD = 5;
const LEASE_FIELD = 6;

/** Null when the bytes are not a revision key. */
export function decodeRevision(key: Buffer): Revision | null {
  const isTombstone = key.length === REVISION_BYTES + 1 && key[REVISION_BYTES] === TOMBSTONE_MARK;
  if ((key.length !== REVISION_BYTES && !isTombstone) || key[8] !== UNDERSCORE) return null;
  const main = u64be(key, 0);
  const sub = u64be(key, 9);
  return Number.isSafeInteger(main) && sub < MAX_SUB ? { main, sub, isTombstone } : null;
}

/** A big-endian u64 as a number: exact up to 2^53, larger than any safe integer above that. */
export function u64be(bytes: Buffer, offset: number): number {
  return bytes.readUInt32BE(offset) * 2 ** 32 + bytes.readUInt32BE(offset + 4);
}

/** The position of the user key in the bytes of a message. */
export interface KeySpan {
  from: number;
  to: number;
}

/** The user key of an encoded `KeyValue`; null when the bytes are no such message. */
export function userKeyOf(value: Buffer): Buffer | null {
  const span: KeySpan = { from: 0, to: 0 };
  return findUserKey(value, 0, value.length, span) ? value.subarray(span.from, span.to) : null;
}

/**
 * Finds the user key of the `KeyValue` in `bytes[start, end)` and stores its position in `into`. Returns false if the
 * message is invalid. It steps over all fields, so that a broken length anywhere is noticed. A known field of the wrong
 * wire type is invalid too, because etcd exits when it loads such a row.
 */
export function findUserKey(bytes: Uint8Array, start: number, end: number, into: KeySpan): boolean {
  into.from = into.to = start;
  let at = start;
  while (at < end) {
    const tag = bytes[at++] as number;
    const wire = tag & 7;
    if (tag >= 0x80 || tag < 8 || (wire !== 0 && wire !== 2)) return false; // only fields 1 to 15 exist, as varint or bytes
    if (tag >> 3 <= LEASE_FIELD && (wire === 2) !== (tag >> 3 === KEY_FIELD || tag >> 3 === VALUE_FIELD)) return false;
    if (at >= end) return false;
    let number = bytes[at++] as number;
    if (number >= 0x80) {
      number &= 0x7f;
      for (let scale = 128; ; scale *= 128) {
        if (at >= end || scale > 2 ** 63) return false;
        const byte = bytes[at++] as number;
        if (wire === 2) number += (byte & 0x7f) * scale; // a number is only stepped over
        if (byte < 0x80) break;
      }
    }
    if (wire === 0) continue;
    if (number > end - at) return false;
    if (tag === 0x0a) {
      into.from = at;
      into.to = at + number;
    }
    at += number;
  }
  return true;
}
