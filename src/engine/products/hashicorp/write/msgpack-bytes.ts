import type { RaftServer } from '../disk/configuration.ts';
import type { RaftLog, NewLog } from '../disk/raft-log.ts';

/**
 * How a store encodes `AppendedAt`, which hashicorp/raft has had since 1.3.0: not at all, as Go's binary time, as a
 * msgpack timestamp without or with its extension header, or as nil. Every member must be able to decode it, so a new
 * entry uses the same form as the existing ones.
 */
export type AppendedAtForm = 'absent' | 'binary' | 'timestamp' | 'timestamp-ext' | 'nil';

const APPENDED_AT = raw('AppendedAt');
const FIVE_KEYS = 0x85;
const SIX_KEYS = 0x86;
const NIL = Buffer.of(0xc0);
const TIMESTAMP_64 = Buffer.of(0xd7, 0xff);

/** Detects the form in a stored `logs` value. Keys are sorted, so `AppendedAt` comes first if it is present. */
export function appendedAtForm(value: Uint8Array): AppendedAtForm {
  if (value[0] !== SIX_KEYS || Buffer.compare(value.subarray(1, 1 + APPENDED_AT.length), APPENDED_AT) !== 0)
    return 'absent';
  const tag = value[1 + APPENDED_AT.length] ?? 0;
  if (tag === 0xc0) return 'nil';
  if ((tag >= 0xd4 && tag <= 0xd8) || (tag >= 0xc7 && tag <= 0xc9)) return 'timestamp-ext';
  const isShort = tag === 0xa4 || tag === 0xa8 || tag === 0xac;
  return isShort ? 'timestamp' : 'binary';
}

/**
 * Encodes a `raft.Log` as raft-boltdb does, with sorted keys. It uses the old msgpack spec, in which strings and bytes
 * are both raw and there is no `str8` or `bin`. The decoder is in ../disk/msgpack-log.ts.
 */
export function encodeMsgpackLog(log: NewLog, form: AppendedAtForm, unixMs: number): Buffer {
  const time = form === 'absent' ? [] : [APPENDED_AT, appendedAt(form, unixMs)];
  return Buffer.concat([
    Buffer.of(form === 'absent' ? FIVE_KEYS : SIX_KEYS),
    ...time,
    raw('Data'),
    raw(log.data),
    raw('Extensions'),
    log.extensions == null ? NIL : raw(log.extensions),
    raw('Index'),
    uint(log.index),
    raw('Term'),
    uint(log.term),
    raw('Type'),
    uint(log.type),
  ]);
}

const DATA = raw('Data');

/**
 * Replaces the data of a stored `raft.Log`. All other bytes stay, including the time and keys of later versions.
 * @param log The decoded value, whose data points into `value`.
 */
export function withLogData(value: Uint8Array, log: Pick<RaftLog, 'data'>, data: Uint8Array): Buffer {
  const from = log.data.byteOffset - value.byteOffset;
  const key = Buffer.from(value.buffer, value.byteOffset, from).lastIndexOf(DATA);
  return Buffer.concat([value.subarray(0, key + DATA.length), raw(data), value.subarray(from + log.data.length)]);
}

function appendedAt(form: Exclude<AppendedAtForm, 'absent'>, unixMs: number): Buffer {
  switch (form) {
    case 'binary':
      return raw(goBinaryTime(unixMs));
    case 'timestamp':
      return raw(msgpackTimestamp(unixMs));
    case 'timestamp-ext':
      return Buffer.concat([TIMESTAMP_64, msgpackTimestamp(unixMs)]);
    case 'nil':
      return NIL;
  }
}

/** The data of a `LogConfiguration` entry (hashicorp/raft configuration.go `EncodeConfiguration`). */
export function encodeConfiguration(servers: readonly RaftServer[]): Buffer {
  const rows = servers.map(({ address, id, suffrage }) =>
    Buffer.concat([Buffer.of(0x83), raw('Address'), raw(address), raw('ID'), raw(id), raw('Suffrage'), uint(suffrage)]),
  );
  return Buffer.concat([Buffer.of(0x81), raw('Servers'), arrayHeader(servers.length), ...rows]);
}

/** The voters' addresses as `Peers` of meta.json has them (hashicorp/raft configuration.go `EncodePeers`). */
export function encodePeers(servers: readonly RaftServer[]): Buffer {
  const voters = servers.filter(({ suffrage }) => suffrage === 0);
  return Buffer.concat([arrayHeader(voters.length), ...voters.map(({ address }) => raw(address))]);
}

/** A tag that is followed by a big-endian number of `width` bytes. */
function tagged(tag: number, width: 1 | 2 | 4 | 8, value: number): Buffer {
  const bytes = Buffer.alloc(1 + width, tag);
  if (width === 8) bytes.writeBigUInt64BE(BigInt(value), 1);
  else bytes.writeUIntBE(value, 1, width);
  return bytes;
}

function arrayHeader(count: number): Buffer {
  return count < 16 ? Buffer.of(0x90 | count) : tagged(0xdc, 2, count);
}

/** The raw type of the old spec: fixraw below 32 bytes, otherwise a length of two or four bytes. */
function raw(value: string | Uint8Array): Buffer {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;
  if (bytes.length < 32) return Buffer.concat([Buffer.of(0xa0 | bytes.length), bytes]);
  const header = bytes.length < 0x1_0000 ? tagged(0xda, 2, bytes.length) : tagged(0xdb, 4, bytes.length);
  return Buffer.concat([header, bytes]);
}

/** The shortest unsigned form, which every version of go-msgpack reads into any integer field. */
function uint(value: number): Buffer {
  if (value < 0x80) return Buffer.of(value);
  if (value < 0x100) return tagged(0xcc, 1, value);
  if (value < 0x1_0000) return tagged(0xcd, 2, value);
  return value < 0x1_0000_0000 ? tagged(0xce, 4, value) : tagged(0xcf, 8, value);
}

const UNIX_FROM_YEAR_1_SECONDS = 62_135_596_800;
const UTC = -1;

function parts(unixMs: number): { seconds: number; nanos: number } {
  const seconds = Math.floor(unixMs / 1000);
  return { seconds, nanos: (unixMs - seconds * 1000) * 1_000_000 };
}

/** Go's `time.MarshalBinary` in UTC, 15 bytes: version 1, s64 seconds since year 1, s32 nanoseconds, s16 zone. */
export function goBinaryTime(unixMs: number): Buffer {
  const { seconds, nanos } = parts(unixMs);
  const bytes = Buffer.alloc(15);
  bytes.writeUInt8(1, 0);
  bytes.writeBigInt64BE(BigInt(seconds + UNIX_FROM_YEAR_1_SECONDS), 1);
  bytes.writeInt32BE(nanos, 9);
  bytes.writeInt16BE(UTC, 13);
  return bytes;
}

/** The payload of msgpack's timestamp 64: nanoseconds in the upper 30 bits, seconds in the lower 34. */
export function msgpackTimestamp(unixMs: number): Buffer {
  const { seconds, nanos } = parts(unixMs);
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE((BigInt(nanos) << 34n) | BigInt(seconds));
  return bytes;
}
