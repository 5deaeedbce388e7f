import type { LogEntry, LogDamage } from '../../../model/reading.ts';
import { ProtobufError, ProtobufReader, WIRE } from '../../../formats/protobuf.ts';

/** One `raft.Log` as decoded from either store. Byte fields point into the buffer that was decoded. */
export interface RaftLog {
  index: number;
  term: number;
  /** `raft.LogType`, see `LOG_TYPE`. */
  type: number;
  data: Uint8Array;
  extensions: Uint8Array | null;
  /** The leader's clock as stored, or null. See `goTimeToRfc3339`. */
  appendedAt: Uint8Array | null;
}

/** An entry that a recovery writes. */
export type NewLog = Pick<RaftLog, 'index' | 'term' | 'type' | 'data'> & Partial<Pick<RaftLog, 'extensions'>>;

/** hashicorp/raft log.go, v1.7.3. Types 2 and 3 are those of raft protocol 1 and carry the complete new peer set. */
export const LOG_TYPE = { command: 0, noop: 1, addPeer: 2, removePeer: 3, barrier: 4, configuration: 5 } as const;

const KINDS = ['command', 'noop', 'confChange', 'confChange', 'barrier', 'confChange'] as const;

/** The record for entries that cannot be read. `lost` is their first and last index, or null where unknown. */
export function toLogDamage(file: string, byteOffset: number, lost: (number | null)[], reason: string): LogDamage {
  const [fromIndex = null, toIndex = null] = lost;
  return { type: 'damage', fromIndex, toIndex, file, byteOffset, reason };
}

/** Converts a decoded record. `times` adds the leader's clock, which a pass that only counts does not need. */
export function toLogEntry(log: RaftLog, file: string, byteOffset: number, times: boolean): LogEntry {
  const entry: LogEntry = {
    type: 'entry',
    index: log.index,
    term: log.term,
    kind: KINDS[log.type] ?? `unknown(${log.type})`, // raft itself panics on a type above 5
    file,
    byteOffset,
    bytes: log.data.length,
    data: log.data,
  };
  if (log.extensions !== null && log.extensions.length > 0) entry.extensions = log.extensions;
  if (times && log.appendedAt !== null) {
    const at = goTimeToRfc3339(log.appendedAt);
    if (at !== null) entry.appendedAt = at;
  }
  return entry;
}

const UNIX_FROM_YEAR_1_SECONDS = 62_135_596_800n;
const NANOS_MAX = 999_999_999;

/**
 * Converts a Go time, as hashicorp/raft stores it, to RFC 3339 in UTC with the digits that Go prints. Returns null for
 * the zero time and for unknown forms. The length shows the form. 15 or 16 bytes are Go's binary form
 * (time.MarshalBinary: version, s64 seconds since year 1, s32 nanoseconds, zone). 4, 8 and 12 bytes are msgpack
 * timestamps (msgpack spec, "Timestamp extension type"), which go-msgpack 1.1.5 writes without the extension header.
 */
export function goTimeToRfc3339(bytes: Uint8Array): string | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  switch (bytes.length) {
    case 15:
    case 16:
      if (view.getUint8(0) !== bytes.length - 14) return null;
      return toRfc3339(view.getBigInt64(1) - UNIX_FROM_YEAR_1_SECONDS, view.getUint32(9));
    case 12:
      return toRfc3339(view.getBigInt64(4), view.getUint32(0));
    case 8:
      return toRfc3339(view.getBigUint64(0) & 0x3_ffff_ffffn, view.getUint32(0) >>> 2);
    case 4:
      return toRfc3339(BigInt(view.getUint32(0)), 0);
    default:
      return null;
  }
}

function toRfc3339(unixSeconds: bigint, nanos: number): string | null {
  const seconds = Number(unixSeconds);
  // RFC 3339 ends with the year 9999, and the zero time (year 1) means "not set".
  if (nanos > NANOS_MAX || seconds <= -Number(UNIX_FROM_YEAR_1_SECONDS) || seconds > 253_402_300_799) return null;
  const whole = new Date(seconds * 1000).toISOString().slice(0, 19);
  const fraction = nanos === 0 ? '' : `.${String(nanos).padStart(9, '0').replace(/0+$/, '')}`;
  return `${whole}${fraction}Z`;
}

/** The position of an entry within a command that was split into parts. */
export interface Chunk {
  /** The same for all parts of one command. */
  operation: number;
  /** Counts from 1. */
  part: number;
  parts: number;
}

/**
 * A command over 512 KiB is logged in parts, each with a `ChunkInfo` in its extensions: 1 op_num, 2 sequence_num from
 * 0, 3 num_chunks (go-raftchunking types/types.proto). Returns null for an unsplit command, and for other extensions.
 */
export function chunkOf({ extensions }: Pick<LogEntry, 'extensions'>): Chunk | null {
  if (extensions === undefined) return null;
  const numbers = [0, 0, 0, 0];
  try {
    for (const reader = new ProtobufReader(extensions); reader.next();) {
      if (reader.wire === WIRE.varint && reader.field <= 3) numbers[reader.field] = reader.low;
      else if (reader.field !== 4) return null;
    }
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
  const [, operation = 0, sequence = 0, parts = 0] = numbers;
  return parts > 0 && sequence < parts ? { operation, part: sequence + 1, parts } : null;
}
