// mvccpb.KeyValue (etcd 3.6 api/mvccpb/kv.proto): 1 key (bytes), 2 create_revision, 3 mod_revision, 4 version
// (varints),
// 5 value (bytes), 6 lease (varint). Go's encoder writes fields in order and leaves zero values out.

/** A revision key: u64be main, '_', u64be sub, and a 't' for a tombstone. */
export interface Revision {
  main: number;
  sub: number;
  isTombstone: boolean;
}

export const REVISION_BYTES = 17;
const UNDERSCORE = 0x5f;
const TOMBSTONE_MARK = 0x74;
const MAX_SUB = 2 ** 32;

const enum Message {
  KEY_FIELD = 1,
  VALUE_FIELD = 5,
  // Bit n says that field n may have this wire type. Fields 7 to 15 are unknown, and may have either.
  VARINT_FIELDS = 0b1111_1111_1101_1100,
  BYTES_FIELDS = 0b1111_1111_1010_0010,
  MAX_VARINT_BYTES = 10,
}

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
  return findKeyAndValue(bytes, start, end, into) >= 0;
}

/** Like `findUserKey`, but returns where the value begins: `end` if there is none, and -1 if the message is invalid. */
export function findKeyAndValue(bytes: Uint8Array, start: number, end: number, into: KeySpan): number {
  into.from = into.to = start;
  let valueAt = end;
  let at = start;
  while (at < end) {
    const tag = bytes[at++] as number;
    const field = tag >> 3;
    if (tag >= 0x80 || at >= end) return -1;
    const first = at;
    while ((bytes[at++] as number) >= 0x80) if (at >= end) return -1;
    if (at - first > Message.MAX_VARINT_BYTES) return -1;
    if ((tag & 7) === 0 && ((Message.VARINT_FIELDS >> field) & 1) === 1) continue;
    if ((tag & 7) !== 2 || ((Message.BYTES_FIELDS >> field) & 1) === 0) return -1;
    let length = bytes[at - 1] as number;
    for (let i = at - 2; i >= first; i--) length = length * 128 + ((bytes[i] as number) & 0x7f);
    if (length > end - at) return -1;
    if (field === Message.KEY_FIELD) {
      into.from = at;
      into.to = at + length;
    } else if (field === Message.VALUE_FIELD) valueAt = at;
    at += length;
  }
  return valueAt;
}
