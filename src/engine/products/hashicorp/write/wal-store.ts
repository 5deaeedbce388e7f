import fs from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import { counter, insidePath } from '../../../disk/target-kit.ts';
import { RefusedError, CorruptDataError } from '../../../errors.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { rewriteBolt, withKey, writeFreshBolt } from '../../../formats/bbolt/write/fresh-file.ts';
import type { LogIndex, Term } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import type { NewLog } from '../disk/raft-log.ts';
import { BINARY_CODEC } from '../disk/raft-wal/frames.ts';
import {
  readSegmentList,
  segmentFileName,
  type SegmentInfo,
  META_BUCKET,
  META_FILE,
  META_KEY,
  STABLE_BUCKET,
  tailRow,
} from '../disk/raft-wal/meta.ts';
import { encodeBinaryLog, fillSegment } from './wal-segment.ts';

const USUAL_SEGMENT_BYTES = 64 << 20;
/** Go's zero time, which stands for an entry without a time. */
const NO_TIME_MS = Date.parse('0001-01-01T00:00:00Z');

/** The segment list of a `wal-meta.db`. `rows` are the stored objects, so that unknown fields are kept. */
export interface WalList {
  nextSegmentId: number;
  rows: Record<string, unknown>[];
  segments: SegmentInfo[];
}

/** The one segment that a recovery writes, and the change to the segment list. It is stored in the plan. */
export const walChangeSchema = z.strictObject({
  segment: z.strictObject({
    file: insidePath,
    baseIndex: counter,
    id: counter,
    codec: counter,
    sizeLimit: counter,
    /** The last entry that is kept from the old file of that name; null if none is. */
    keepTo: counter.nullable(),
  }),
  /** The new list. If it is null, the list stays, and the segment replaces the one with its name. */
  list: z.strictObject({ NextSegmentID: counter, Segments: z.array(z.record(z.string(), z.unknown())) }).nullable(),
  /** The segment files that the new list no longer names. */
  removed: z.array(insidePath),
  /** The oldest entry that is left. */
  firstKept: counter,
});
type WalChange = z.output<typeof walChangeSchema>;

/** @throws {CorruptDataError} When there is no list. */
export function readWalList(file: string, name: string): WalList {
  using source = FileSource.open(file, name);
  const bolt = BoltFile.open(source);
  const segments = readSegmentList(bolt);
  if (typeof segments === 'string') throw new CorruptDataError(name, 0, segments);
  const stored = JSON.parse(bolt.bucket(META_BUCKET)?.get(META_KEY)?.toString('utf8') ?? '{}') as {
    NextSegmentID: number;
    Segments: Record<string, unknown>[] | null;
  };
  return { nextSegmentId: stored.NextSegmentID, rows: stored.Segments ?? [], segments };
}

/** Whether entries of this log are encoded by the application, so that only it can write one. */
export function hasOwnCodec(list: WalList): boolean {
  return list.segments.some(({ Codec }) => Codec !== BINARY_CODEC);
}

/**
 * Plans to cut the log after `keepTo`, ready for the next entry. An unsealed tail that holds `keepTo`, or begins right
 * after it, is rewritten. A sealed segment is cut by its row in the list and followed by a new segment, as the library
 * does (raft-wal v0.4.2 wal.go `truncateTailLocked`). If the log does not reach `keepTo`, only the new segment remains.
 * @param last The log's last entry, 0 for none.
 * @throws {RefusedError} `application-codec` for a log with an encoding of the application's own.
 */
export function planWalChange(list: WalList, last: LogIndex, keepTo: LogIndex, createTime: string): WalChange {
  if (hasOwnCodec(list)) {
    throw new RefusedError(
      'application-codec',
      'the application encodes this log itself: only it can write an entry',
      'The program that wrote it has to recover it',
    );
  }
  const { segments } = list;
  const first = segments[0]?.MinIndex ?? keepTo + 1;
  const tail = segments.at(-1);
  const isInTail =
    tail !== undefined &&
    !tail.sealed &&
    keepTo + 1 >= Math.max(first, tail.BaseIndex) &&
    (last >= keepTo || tail.BaseIndex === keepTo + 1);
  if (isInTail) {
    const { BaseIndex: baseIndex, ID: id, Codec: codec, SizeLimit: sizeLimit, file } = tail;
    return {
      segment: { file, baseIndex, id, codec, sizeLimit, keepTo: keepTo >= baseIndex ? keepTo : null },
      list: null,
      removed: [],
      firstKept: first,
    };
  }
  const isInLog = keepTo >= first && keepTo <= last;
  const at = isInLog ? segments.findIndex(({ MaxIndex, sealed }) => sealed && MaxIndex >= keepTo) : -1;
  return newTail(list, at, keepTo, createTime);
}

/** Plans an empty log that continues after `keepTo`. This works with any encoding of the entries. */
export function planEmptyWal(list: WalList, keepTo: LogIndex, createTime: string): WalChange {
  return newTail(list, -1, keepTo, createTime);
}

/** Cuts row `at` of the list at `keepTo` and adds a new segment. If `at` is -1, only the new segment remains. */
function newTail(
  { nextSegmentId: id, rows, segments }: WalList,
  at: number,
  keepTo: LogIndex,
  createTime: string,
): WalChange {
  const baseIndex = keepTo + 1;
  const sizeLimit = segments.at(-1)?.SizeLimit ?? USUAL_SEGMENT_BYTES;
  const codec = segments.at(-1)?.Codec ?? BINARY_CODEC;
  const row = tailRow(id, baseIndex, codec, createTime, sizeLimit);
  const kept = rows.slice(0, at + 1).map((row, n) => (n === at ? { ...row, MaxIndex: keepTo } : row));
  return {
    segment: { file: segmentFileName(baseIndex, id), baseIndex, id, codec, sizeLimit, keepTo: null },
    list: { NextSegmentID: id + 1, Segments: [...kept, row] },
    removed: segments.slice(at + 1).map(({ file }) => file),
    firstKept: at < 0 ? baseIndex : (segments[0]?.MinIndex ?? baseIndex),
  };
}

/** A log for a new directory. Its entries follow `after` without a gap. */
export interface NewWal {
  readonly currentTerm: Term;
  readonly after: LogIndex;
  readonly entries: Iterable<NewLog>;
}

/** Writes a new log with a term and no vote. Full segments are sealed, and the last one is open, as the library needs. */
export function writeWalStore(directory: string, wal: NewWal, now: Date, sizeLimit = USUAL_SEGMENT_BYTES): void {
  fs.mkdirSync(directory, { mode: 0o700 });
  const payloads = encodeInOrder(wal);
  const time = now.toISOString();
  const rows: ReturnType<typeof tailRow>[] = [];
  for (let baseIndex = wal.after + 1; ;) {
    const id = rows.length;
    const file = path.join(directory, segmentFileName(baseIndex, id));
    const { count, indexStart } = fillSegment(file, { baseIndex, id, codec: BINARY_CODEC, sizeLimit }, payloads);
    const row = tailRow(id, baseIndex, BINARY_CODEC, time, sizeLimit);
    baseIndex += count;
    rows.push(indexStart === null ? row : { ...row, MaxIndex: baseIndex - 1, IndexStart: indexStart, SealTime: time });
    if (indexStart === null) break;
  }
  const list = JSON.stringify({ NextSegmentID: rows.length, Segments: rows });
  writeFreshBolt(path.join(directory, META_FILE), [
    { name: META_BUCKET, items: [[Buffer.from(META_KEY), Buffer.from(list)]] },
    { name: STABLE_BUCKET, items: [[Buffer.from('CurrentTerm'), walCounter(wal.currentTerm)]] },
  ]);
}

/** The library finds an entry by its place in the segment, so a gap would give it the wrong ones. */
function* encodeInOrder({ after, entries }: NewWal): Generator<Buffer> {
  let last = after;
  for (const entry of entries) {
    if (entry.index !== last + 1) throw new Error(`entry ${entry.index} does not follow entry ${last}`);
    last = entry.index;
    yield encodeBinaryLog(entry, NO_TIME_MS);
  }
}

/** Rewrites `wal-meta.db` with a new list, a new term or both, and keeps everything else. */
export function rewriteWalMeta(
  from: string,
  into: string,
  name: string,
  list: WalChange['list'],
  currentTerm: Term | null,
): void {
  rewriteBolt(from, into, name, {
    [META_BUCKET]: {
      edit: (items) => (list === null ? items : withKey(items, META_KEY, Buffer.from(JSON.stringify(list)))),
    },
    [STABLE_BUCKET]: {
      edit: (items) => (currentTerm === null ? items : withKey(items, 'CurrentTerm', walCounter(currentTerm))),
    },
  });
}

/** A u64 as raft-wal keeps terms: little-endian, unlike raft-boltdb. */
function walCounter(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}
