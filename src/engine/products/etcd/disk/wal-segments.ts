import path from 'node:path';
import { listDirectory } from '../../../system/file-source.ts';

/** One WAL segment by its name: `<seq:16hex>-<index:16hex>.wal`. */
export interface WalSegment {
  path: string;
  /** Path below the member's directory, for people. */
  name: string;
  seq: number;
  /** The index that its first entry was expected to have when it was created. */
  firstIndex: number;
  /** The position of this segment among those that are present. */
  ordinal: number;
}

/**
 * The size at which etcd starts the next segment, before it acknowledges the write that crossed it (SegmentSizeBytes
 * and Save, wal.go, 3.3 to 3.6). A build with a larger size preallocates larger files, which do not end at their last
 * record.
 */
export const SEGMENT_BYTES = 64 * 1000 * 1000;

const SEGMENT_NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** The segments of a WAL directory in sequence. Other files, such as `0.tmp`, are not part of the log. */
export function listSegments(directory: string, namePrefix: string): WalSegment[] {
  const segments: WalSegment[] = [];
  for (const file of listDirectory(directory)) {
    const parsed = parseSegmentName(file);
    if (!parsed) continue;
    segments.push({ path: path.join(directory, file), name: namePrefix + file, ...parsed, ordinal: segments.length });
  }
  return segments;
}

const BROKEN = '.broken';

/** The copies that etcd made of segments before truncating them, oldest first (etcd v3.6.14, wal/repair.go). */
export function listBroken(segments: readonly WalSegment[]): WalSegment[] {
  const [oldest] = segments;
  if (!oldest) return [];
  const directory = path.dirname(oldest.path);
  const prefix = oldest.name.slice(0, -path.basename(oldest.path).length);
  const copies: WalSegment[] = [];
  for (const file of listDirectory(directory)) {
    const parsed = file.endsWith(BROKEN) ? parseSegmentName(file.slice(0, -BROKEN.length)) : null;
    // The entries of a purged segment were applied long ago.
    if (parsed && parsed.seq >= oldest.seq)
      copies.push({ path: path.join(directory, file), name: prefix + file, ...parsed, ordinal: 0 });
  }
  return copies;
}

/** Treats a single file as a segment, whatever its name is. */
export function loneSegment(file: string): WalSegment {
  const name = path.basename(file);
  return { path: file, name, ...(parseSegmentName(name) ?? { seq: 0, firstIndex: 0 }), ordinal: 0 };
}

export function parseSegmentName(file: string): { seq: number; firstIndex: number } | null {
  const match = SEGMENT_NAME.exec(file);
  if (!match) return null;
  const [seq, firstIndex] = [Number.parseInt(match[1] as string, 16), Number.parseInt(match[2] as string, 16)];
  return Number.isSafeInteger(seq) && Number.isSafeInteger(firstIndex) ? { seq, firstIndex } : null;
}

/** Sequence number and index, spelled as in a segment's name. */
export function segmentName(seq: number, firstIndex: number): string {
  return `${seq.toString(16).padStart(16, '0')}-${firstIndex.toString(16).padStart(16, '0')}.wal`;
}
