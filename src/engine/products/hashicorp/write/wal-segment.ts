import fs from 'node:fs';
import { createSynced } from '../../../disk/target-kit.ts';
import { CorruptDataError } from '../../../errors.ts';
import { varint } from '../../../formats/protobuf-writer.ts';
import type { LogIndex } from '../../../model/raft.ts';
import { crc32c } from '../../../system/crc32c.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { RaftLog, NewLog } from '../disk/raft-log.ts';
import {
  FILE_HEADER_BYTES,
  FRAME,
  FRAME_HEADER_BYTES,
  FrameWalker,
  SEGMENT_MAGIC,
  framePayload,
} from '../disk/raft-wal/frames.ts';
import { goBinaryTime } from './msgpack-bytes.ts';

const BATCH_BYTES = 1 << 20;
const ALIGNMENT = 8;

/** Encodes an entry in the library's own codec (raft-wal v0.4.2 codec.go `BinaryCodec`). */
export function encodeBinaryLog(log: NewLog, unixMs: number): Buffer {
  const extensions = log.extensions ?? Buffer.alloc(0);
  return Buffer.concat([
    varint(log.index),
    varint(log.term),
    varint(log.type),
    varint(log.data.length),
    log.data,
    varint(extensions.length),
    extensions,
    goBinaryTime(unixMs),
  ]);
}

/** Replaces the data of a stored entry and keeps all other bytes. The data of `log` points into `payload`. */
export function withBinaryData(payload: Uint8Array, log: Pick<RaftLog, 'data'>, data: Uint8Array): Buffer {
  const from = log.data.byteOffset - payload.byteOffset;
  return Buffer.concat([
    payload.subarray(0, from - varint(log.data.length).length),
    varint(data.length),
    data,
    payload.subarray(from + log.data.length),
  ]);
}

/** Rewrites a stored entry. It returns the same object for an entry that does not change. */
export type EntryRewrite = (stored: Uint8Array) => Uint8Array;

interface SegmentShape {
  baseIndex: LogIndex;
  id: number;
  codec: number;
  /** The size of the file in bytes, which the library allocates in advance. */
  sizeLimit: number;
}

/** A new segment file. The entries from the older file in `keep` are written before `entry`. */
export interface SegmentToWrite extends SegmentShape {
  keep: { file: string; name: string; to: LogIndex; rewrite?: EntryRewrite | undefined } | null;
  entry: Uint8Array | null;
}

/**
 * Writes and syncs a segment file; the caller syncs the directory. The kept frames are copied in batches of about a
 * megabyte, and the new entry gets its own batch. If the size limit is reached, an index follows. That tells the
 * library that the segment is sealed, although its list does not say so yet.
 * @throws {CorruptDataError} If some of the kept entries are missing.
 */
export function writeSegment(file: string, segment: SegmentToWrite): void {
  createSynced(file, 0o644, (fd) => {
    const frames = new FrameWriter(fd, segment);
    if (segment.keep !== null) copyEntries(frames, segment.baseIndex, segment.keep);
    if (segment.entry !== null) {
      frames.entry(segment.entry);
      frames.commit();
    }
    frames.finish();
  });
}

/**
 * Writes and syncs a segment file with the next of `entries`, until they end or the segment is full.
 * @returns How many it holds, and the offset of its index if it is full.
 */
export function fillSegment(
  file: string,
  segment: SegmentShape,
  entries: Iterator<Uint8Array>,
): { count: number; indexStart: number | null } {
  return createSynced(file, 0o644, (fd) => {
    const frames = new FrameWriter(fd, segment);
    let count = 0;
    let indexStart: number | null = null;
    for (let next; indexStart === null && (next = entries.next()).done !== true; count++)
      indexStart = frames.entry(next.value);
    if (count > 0) frames.commit();
    frames.finish();
    return { count, indexStart };
  });
}

function copyEntries(
  frames: FrameWriter,
  baseIndex: LogIndex,
  { file, name, to, rewrite = (stored) => stored }: NonNullable<SegmentToWrite['keep']>,
): void {
  using source = FileSource.open(file, name);
  const walker = new FrameWalker(source);
  let next = baseIndex;
  for (let frame = walker.next(); frame !== null && next <= to; frame = walker.next()) {
    if (frame.type !== FRAME.entry) continue;
    const stored = framePayload(frame);
    const now = rewrite(stored);
    frames.frame(now === stored ? frame.bytes : encodeFrame(FRAME.entry, now.length, now));
    next++;
  }
  if (next <= to)
    throw new CorruptDataError(
      name,
      walker.offset,
      `the segment ends before entry ${next}, entries up to ${to} were to be kept`,
    );
  frames.commit();
}

/** Appends frames and keeps the running checksum; the first commit covers the file header too. */
class FrameWriter {
  private readonly offsets: number[] = [];
  private readonly pending: Buffer[] = [];
  private pendingBytes = 0;
  private written = 0;
  private crc = 0;

  constructor(
    private readonly fd: number,
    private readonly segment: SegmentShape,
  ) {
    const header = Buffer.alloc(FILE_HEADER_BYTES);
    header.writeUInt32LE(SEGMENT_MAGIC, 0);
    header.writeBigUInt64LE(BigInt(segment.baseIndex), 8);
    header.writeBigUInt64LE(BigInt(segment.id), 16);
    header.writeBigUInt64LE(BigInt(segment.codec), 24);
    this.add(header);
  }

  /** A whole entry frame, padding included. */
  frame(bytes: Uint8Array): void {
    this.offsets.push(this.offset);
    this.add(Buffer.from(bytes));
    if (this.pendingBytes >= BATCH_BYTES) this.commit();
  }

  /** Adds an entry. If that fills the segment, it adds the index too, and returns the offset of its content. */
  entry(payload: Uint8Array): number | null {
    this.frame(encodeFrame(FRAME.entry, payload.length, payload));
    const indexStart = this.offset + FRAME_HEADER_BYTES;
    if (indexStart + padded(this.offsets.length * 4) + FRAME_HEADER_BYTES <= this.segment.sizeLimit) return null;
    this.index();
    return indexStart;
  }

  commit(): void {
    if (this.pendingBytes === 0) return;
    this.add(encodeFrame(FRAME.commit, this.crc));
    this.crc = 0;
    this.flush();
  }

  finish(): void {
    // A header alone is not committed, because the library writes its own when it appends.
    this.flush();
    if (this.written < this.segment.sizeLimit) fs.ftruncateSync(this.fd, this.segment.sizeLimit);
  }

  private index(): void {
    const array = Buffer.alloc(this.offsets.length * 4);
    for (const [at, offset] of this.offsets.entries()) array.writeUInt32LE(offset, at * 4);
    this.add(encodeFrame(FRAME.index, array.length, array));
  }

  private get offset(): number {
    return this.written + this.pendingBytes;
  }

  private add(bytes: Buffer): void {
    this.pending.push(bytes);
    this.pendingBytes += bytes.length;
    this.crc = crc32c(bytes, this.crc);
  }

  private flush(): void {
    const bytes = Buffer.concat(this.pending.splice(0));
    this.pendingBytes = 0;
    fs.writeFileSync(this.fd, bytes);
    this.written += bytes.length;
  }
}

function padded(bytes: number): number {
  return Math.ceil(bytes / ALIGNMENT) * ALIGNMENT;
}

function encodeFrame(type: number, word: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + padded(payload.length));
  bytes.writeUInt8(type, 0);
  bytes.writeUInt32LE(word, 4);
  bytes.set(payload, FRAME_HEADER_BYTES);
  return bytes;
}
