import type { ByteSource } from '../../../system/file-source.ts';

/**
 * What is at a position in a WAL segment. `end` is a zero length field or the exact end of the file, and `short` is
 * fewer than 8 bytes. `oversized` is a body that exceeds the file or any sane size, and `malformed` is a body that is
 * not a record.
 */
export type FrameStatus = 'record' | 'end' | 'short' | 'oversized' | 'malformed';

/** Record types of walpb (etcd v3.6.14, server/storage/wal/wal.go). */
export const RECORD = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

/** Before 3.5.5 etcd refused a log with a record of this size or more. */
export const SERVER_MAX_RECORD_BYTES = 10 << 20;
/** The largest record that is accepted. etcd's limit was 10 MiB before 3.5.5, and requests are 1.5 MiB by default. */
export const MAX_RECORD_BYTES = 64 << 20;

const WINDOW_BYTES = 1 << 20;
const HEADER_BYTES = 8;
const MAX_PADDING_BYTES = 7;
const NO_BYTES = Buffer.alloc(0);

/**
 * Reads the frames of one WAL segment. A frame is a length field of 8 bytes, a walpb.Record, and zeros up to the next
 * multiple of 8. Segments created by etcd 2.0 to 2.2 have no padding, even where a later release appended to them. The
 * fields describe the last frame, whose bytes stay in `buffer` until the next call, so nothing is allocated per record.
 * @see etcd v3.6.14, server/storage/wal/decoder.go and walpb/record.proto
 */
export class WalFrameReader {
  /** Start of the frame in the file. */
  offset = 0;
  /** Start of the next frame; meaningful after `record` and `malformed`. */
  nextOffset = 0;
  type = 0;
  storedCrc = 0;
  /** The record's data: `buffer[dataFrom, dataTo)`. Empty where it has none. */
  dataFrom = 0;
  dataTo = 0;
  buffer: Buffer = NO_BYTES;
  /** The frame's body and padding in `buffer`. */
  bodyFrom = 0;
  bodyTo = 0;
  /** The size of the body according to the length field, which may be wrong. */
  claimedBytes = 0;
  readonly size: number;
  /** Bytes from one possible start of a frame to the next. */
  readonly step: 1 | 8;
  private window: Buffer;
  private windowStart = 0;
  private windowEnd = 0;
  private cursor = 0;

  constructor(
    private readonly source: ByteSource,
    /** Where to stop reading. A second walk passes the end that the first one saw. */
    limit = source.size,
  ) {
    this.size = Math.min(source.size, limit);
    this.window = Buffer.allocUnsafe(Math.max(HEADER_BYTES, Math.min(WINDOW_BYTES, this.size)));
    this.step = isUnpadded(source, this.size) ? 1 : 8;
  }

  get data(): Buffer {
    return this.buffer.subarray(this.dataFrom, this.dataTo);
  }

  /** Reads the frame at `offset` (a multiple of `step`). */
  at(offset: number): FrameStatus {
    this.offset = offset;
    this.nextOffset = offset;
    const left = this.size - offset;
    if (left <= 0) return 'end';
    if (left < HEADER_BYTES) return 'short';
    if (!this.load(offset, HEADER_BYTES)) return 'short';
    const { window } = this;
    const low = window.readUInt32LE(this.cursor);
    const high = window.readUInt32LE(this.cursor + 4);
    if (low === 0 && high === 0) return 'end';
    const padding = high >>> 31 === 1 ? (high >>> 24) & 7 : 0;
    this.bodyFrom = 0;
    this.bodyTo = 0;
    this.claimedBytes = (high & 0xff_ffff) * 2 ** 32 + low;
    // In a valid length field bits 59 to 62 are clear, and the frame ends where another can start.
    if ((high & 0x7800_0000) !== 0 || (low + padding) % this.step !== 0) return 'malformed';
    if ((high & 0xff_ffff) !== 0 || low > MAX_RECORD_BYTES || low + padding > left - HEADER_BYTES) return 'oversized';
    if (!this.load(offset, HEADER_BYTES + low + padding)) return 'oversized';
    this.nextOffset = offset + HEADER_BYTES + low + padding;
    this.buffer = this.window;
    this.bodyFrom = this.cursor + HEADER_BYTES;
    this.bodyTo = this.bodyFrom + low + padding;
    return this.decodeRecord(this.bodyFrom + low) ? 'record' : 'malformed';
  }

  /** Whether the frame at `offset` reaches into a part of a partial file that has not been fetched. */
  isAbsentAt(offset: number): boolean {
    const present = this.source.partial?.presentFrom(offset) ?? Infinity;
    if (offset + present >= this.size) return false;
    if (present < HEADER_BYTES) return true;
    return HEADER_BYTES + this.source.read(offset, HEADER_BYTES).readUInt32LE(0) + MAX_PADDING_BYTES > present;
  }

  /** Whether the length field is plausible, so that the next frame may start at this frame's end. */
  get hasPlausibleEnd(): boolean {
    return this.nextOffset > this.offset && this.nextOffset % this.step === 0;
  }

  /**
   * Splits the body and the padding at 512-byte sectors, and returns true if one piece is all zeros. That is the sign
   * of a write that only partly reached the disk (isTornEntry, decoder.go).
   */
  hasZeroSector(): boolean {
    const { buffer, bodyTo } = this;
    let fileAt = this.offset + HEADER_BYTES;
    for (let at = this.bodyFrom; at < bodyTo;) {
      const end = Math.min(bodyTo, at + 512 - (fileAt % 512));
      let allZero = true;
      for (let i = at; i < end && allZero; i++) allZero = buffer[i] === 0;
      if (allZero) return true;
      fileAt += end - at;
      at = end;
    }
    return false;
  }

  /**
   * Compares the last frame with the file again. A running server may have filled in bytes that were zero or half
   * written when they were buffered. In that case the buffer is dropped, so that `at` reads the file again.
   * @returns Whether the bytes of the frame changed.
   */
  hasChanged(): boolean {
    const from = this.offset - this.windowStart;
    const length = Math.min(Math.max(HEADER_BYTES, this.nextOffset - this.offset), this.windowEnd - this.offset);
    if (from < 0 || length <= 0) return false;
    const fresh = this.source.read(this.offset, length);
    if (fresh.equals(this.window.subarray(from, from + length))) return false;
    this.windowEnd = this.windowStart;
    return true;
  }

  /** Makes `[offset, offset + length)` available at `this.cursor`. Returns false if the file has become shorter. */
  private load(offset: number, length: number): boolean {
    if (offset >= this.windowStart && offset + length <= this.windowEnd) {
      this.cursor = offset - this.windowStart;
      return true;
    }
    if (length > this.window.length) this.window = Buffer.allocUnsafe(length + WINDOW_BYTES);
    const wanted = this.source.readAhead(offset, length, Math.min(this.window.length, this.size - offset));
    this.windowStart = offset;
    this.windowEnd = offset + this.source.readInto(this.window.subarray(0, wanted), offset);
    this.cursor = 0;
    return offset + length <= this.windowEnd;
  }

  /** Decodes walpb.Record (varint type = 1, varint crc = 2, bytes data = 3) inline for speed. Rejects other fields. */
  private decodeRecord(end: number): boolean {
    const { buffer } = this;
    let at = this.bodyFrom;
    this.type = 0;
    this.storedCrc = 0;
    this.dataFrom = end;
    this.dataTo = end;
    while (at < end) {
      const tag = buffer[at++] as number;
      let value = 0;
      let scale = 1;
      let byte: number;
      do {
        if (at >= end || scale > 0x8_0000_0000) return false;
        byte = buffer[at++] as number;
        value += (byte & 0x7f) * scale;
        scale *= 128;
      } while (byte >= 0x80);
      if (tag === 0x08) this.type = value;
      else if (tag === 0x10) this.storedCrc = value;
      else if (tag === 0x1a) {
        if (value > end - at) return false;
        this.dataFrom = at;
        at += value;
        this.dataTo = at;
      } else return false;
    }
    return this.type >= RECORD.metadata && this.type <= RECORD.snapshot && this.storedCrc <= 0xffff_ffff;
  }
}

/** How many frames to probe for padding. One of the first few has a size that is not a multiple of 8. */
const FRAMES_TO_PROBE = 8;
const RECORD_TAG = 0x08;

/** Whether the first record whose size is not a multiple of 8 is directly followed by the next one. */
function isUnpadded(source: ByteSource, size: number): boolean {
  for (let at = 0, frame = 0; frame < FRAMES_TO_PROBE && at + HEADER_BYTES <= size; frame++) {
    const field = source.read(at, HEADER_BYTES);
    if (field.length < HEADER_BYTES || field[7] !== 0) return false;
    const bytes = field.readUInt32LE(0);
    at += HEADER_BYTES + bytes;
    if (bytes % 8 !== 0) return source.read(at + HEADER_BYTES, 1)[0] === RECORD_TAG;
  }
  return false;
}

/**
 * The fields of a raftpb.Entry {1 V type, 2 V term, 3 V index, 4 L data}. One object is reused for all entries, so that
 * nothing is allocated per entry. A missing field is 0, because proto3 omits zeros.
 */
export class EntryHeader {
  type = 0;
  term = 0;
  index = 0;
  /** The bounds of the payload in the buffer that was passed to `decode`. They are equal if there is none. */
  dataFrom = 0;
  dataTo = 0;

  /** Decodes the record of a frame. Returns false if it is not an entry, or is malformed. */
  read(frame: WalFrameReader): boolean {
    return frame.type === RECORD.entry && this.decode(frame.buffer, frame.dataFrom, frame.dataTo) === undefined;
  }

  /** Returns a description of the problem, or undefined on success. */
  decode(buffer: Uint8Array, from: number, to: number): string | undefined {
    this.type = 0;
    this.term = 0;
    this.index = 0;
    this.dataFrom = to;
    this.dataTo = to;
    for (let at = from; at < to;) {
      const tag = buffer[at++] as number;
      let value = 0;
      let scale = 1;
      let byte: number;
      do {
        if (at >= to || scale > 2 ** 63) return 'the entry is cut short inside its record';
        byte = buffer[at++] as number;
        value += (byte & 0x7f) * scale;
        scale *= 128;
      } while (byte >= 0x80);
      if (value > Number.MAX_SAFE_INTEGER) return 'a number of the entry is outside 0..2^53-1';
      if (tag === 0x08) this.type = value;
      else if (tag === 0x10) this.term = value;
      else if (tag === 0x18) this.index = value;
      else if (tag === 0x22) {
        if (value > to - at) return 'the payload is longer than the record';
        this.dataFrom = at;
        at += value;
        this.dataTo = at;
      } else return 'the entry holds an unknown field';
    }
    return this.index === 0 ? 'the entry has no index' : undefined;
  }

  get kind(): 'command' | 'noop' | 'confChange' {
    if (this.type !== 0) return 'confChange';
    return this.dataTo > this.dataFrom ? 'command' : 'noop';
  }
}
