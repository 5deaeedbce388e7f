import type { ByteSource } from '../../../../system/file-source.ts';
import type { RaftLog } from '../raft-log.ts';

/**
 * Layout of a raft-wal segment file (hashicorp/raft-wal v0.4.2 segment/format.go), all little-endian:
 *
 * ```text
 *  0  magic u32 58eb6b0d | reserved 3 | version u8      file header of 32 bytes
 *  8  BaseIndex u64   16  SegmentID u64   24  Codec u64
 * 32  frames, each on an 8-byte boundary:
 *     type u8 | reserved 3 | length or CRC u32 | payload | zeros up to the next boundary
 * ```
 */
export const FILE_HEADER_BYTES = 32;
export const FRAME_HEADER_BYTES = 8;
export const SEGMENT_MAGIC = 0x58eb6b0d;
/** Largest payload the library accepts, in bytes. */
const MAX_PAYLOAD_BYTES = 64 << 20;
export const FRAME = { none: 0, entry: 1, index: 2, commit: 3 } as const;

const WINDOW_BYTES = 256 << 10;

/** One frame. The object and its bytes are reused by the next step. */
export interface Frame {
  type: number;
  /** Start of the frame in the file. */
  offset: number;
  /** Start of the next frame. */
  end: number;
  /** Payload length; 0 for a commit. */
  length: number;
  /** CRC-32C that a commit frame carries. */
  crc: number;
  /** Header, payload and padding. */
  bytes: Buffer;
}

export function framePayload(frame: Frame): Buffer {
  return frame.bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + frame.length);
}

/** Why a walk ended. `zeros` means that nothing more was written, and `cut` that the file ends inside a frame. */
export type StopReason = 'end of file' | 'zeros' | 'cut' | 'bad header';

/** Walks frames through a sliding window; memory is one window or one frame, whichever is larger. */
export class FrameWalker {
  stopped: StopReason | null = null;
  private window = Buffer.alloc(0);
  private windowStart = 0;
  private spare = Buffer.alloc(0);
  private readonly frame: Frame;

  constructor(
    private readonly source: ByteSource,
    /** Start of the frame read next. */
    public offset = FILE_HEADER_BYTES,
    private readonly windowBytes = WINDOW_BYTES,
  ) {
    this.frame = { type: 0, offset, end: offset, length: 0, crc: 0, bytes: this.window };
  }

  /** The next frame; null at the end, and `stopped` says why. */
  next(): Frame | null {
    const { frame, offset } = this;
    const header = this.bytesAt(offset, FRAME_HEADER_BYTES);
    if (header === null) return this.stop(offset >= this.source.size ? 'end of file' : 'cut');
    const word = header.readUInt32LE(4);
    const type = header[0] as number;
    if (type === FRAME.none && word === 0 && header.readUInt32LE(0) === 0) return this.stop('zeros');
    if (type === FRAME.none || type > FRAME.commit) return this.stop('bad header');
    frame.length = type === FRAME.commit ? 0 : word;
    if (frame.length > MAX_PAYLOAD_BYTES || (type === FRAME.index && frame.length % 4 !== 0))
      return this.stop('bad header');
    const size = FRAME_HEADER_BYTES + Math.ceil(frame.length / 8) * 8;
    const bytes = this.bytesAt(offset, size);
    if (bytes === null) return this.stop('cut');
    frame.type = type;
    frame.crc = word;
    frame.offset = offset;
    frame.bytes = bytes;
    frame.end = this.offset = offset + size;
    return frame;
  }

  private stop(reason: StopReason): null {
    this.stopped = reason;
    return null;
  }

  private bytesAt(offset: number, length: number): Buffer | null {
    if (offset + length > this.source.size) return null;
    const at = offset - this.windowStart;
    if (at < 0 || at + length > this.window.length) this.fill(offset, length);
    const start = offset - this.windowStart;
    return start + length <= this.window.length ? this.window.subarray(start, start + length) : null;
  }

  private fill(offset: number, length: number): void {
    const wanted = Math.min(Math.max(length, this.windowBytes), this.source.size - offset);
    if (this.spare.length < wanted) this.spare = Buffer.allocUnsafe(wanted);
    this.window = this.spare.subarray(0, this.source.readInto(this.spare.subarray(0, wanted), offset));
    this.windowStart = offset;
  }
}

export interface SegmentHeader {
  baseIndex: number;
  id: string;
  codec: number;
}

/** Returns the file header, or why it is invalid. */
export function readSegmentHeader(source: ByteSource): SegmentHeader | string {
  const bytes = source.read(0, FILE_HEADER_BYTES);
  if (bytes.length < FILE_HEADER_BYTES) return 'it is shorter than its header';
  if (bytes.readUInt32LE(0) !== SEGMENT_MAGIC || bytes.readUInt32LE(4) !== 0)
    return 'it does not begin with the magic of a raft-wal segment';
  const [base, id, codec] = [bytes.readBigUInt64LE(8), bytes.readBigUInt64LE(16), bytes.readBigUInt64LE(24)];
  if (base > BigInt(Number.MAX_SAFE_INTEGER)) return `its base index is ${base}`;
  return {
    baseIndex: Number(base),
    id: id.toString(16).padStart(16, '0'),
    codec: codec > 0xffff_ffffn ? 0xffff_ffff : Number(codec),
  };
}

/** The library's own codec; ids from 65536 on belong to applications. */
export const BINARY_CODEC = 1;

/**
 * Decodes an entry of codec 1 (raft-wal v0.4.2 codec.go `BinaryCodec`): uvarint Index, Term, Type, then Data and
 * Extensions each behind its uvarint length, then Go's binary time to the end. Returns what is wrong as a string.
 */
export function decodeBinaryLog(payload: Uint8Array): RaftLog | string {
  const cursor = { at: 0 };
  const index = uvarint(payload, cursor);
  const term = uvarint(payload, cursor);
  const type = uvarint(payload, cursor);
  if (index < 0 || term < 0 || type < 0) return 'its index, term or type is out of range';
  if (type > 255) return `its log type is ${type}, which no byte holds`;
  const data = sized(payload, cursor);
  const extensions = data && sized(payload, cursor);
  if (data === null || extensions === null) return 'a field is longer than the rest of the entry';
  return { index, term, type, data, extensions, appendedAt: payload.subarray(cursor.at) };
}

/** -1 when it ends early or passes 2^53. */
function uvarint(bytes: Uint8Array, cursor: { at: number }): number {
  let value = 0;
  let scale = 1;
  for (let n = 0; n < 10 && cursor.at < bytes.length; n++) {
    const byte = bytes[cursor.at++] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return value <= Number.MAX_SAFE_INTEGER ? value : -1;
    scale *= 128;
  }
  return -1;
}

function sized(bytes: Uint8Array, cursor: { at: number }): Uint8Array | null {
  const length = uvarint(bytes, cursor);
  if (length < 0 || length > bytes.length - cursor.at) return null;
  const start = cursor.at;
  cursor.at += length;
  return bytes.subarray(start, cursor.at);
}
