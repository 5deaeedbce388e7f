import path from 'node:path';
import { CorruptDataError, UnreadableError } from '../../../errors.ts';
import { finding, type Finding } from '../../../model/finding.ts';
import type { ReadOptions } from '../../../model/reading.ts';
import { FREELIST_COUNT_IN_FIRST } from '../../../formats/bbolt/check.ts';
import { PAGE_HEADER_BYTES } from '../../../formats/bbolt/page.ts';
import { FileSource, isFile } from '../../../system/file-source.ts';
import type { DataDir } from './data-dir.ts';
import { readEtcdDb, type EtcdDb } from './db/index.ts';

/** The member's `db` as read; `problem` says why it is not to be relied on. */
export interface Backend {
  db: EtcdDb | null;
  name: string | null;
  bytes: number | null;
  mtimeMs: number;
  problem: string | null;
  /** The file was read, and its bytes are wrong; false too where it could not be read at all. */
  isDamaged: boolean;
  /** What the page that ends a start says of itself, when the db has one. */
  brokenPage: PageMark | null;
  findings: Finding[];
  source: Pick<FileSource, 'inode'> | null;
}

/** Id and flags as they stand in a page's header, and where the ids end that it claims as a free list. */
export interface PageMark {
  id: bigint;
  flags: number;
  idsEnd: number;
}

/** A server that writes moves the file under the reader; it is read again this often before it is taken as it is. */
const ATTEMPTS = 3;
const FIX = 'Take the state of another member, or a snapshot file';

/** Reads `member/snap/db` (or `file` in its place). Damage ends as findings and `problem`. */
export function readBackend(place: { path: string; name: string } | null, options: ReadOptions): Backend {
  const nothing: Backend = {
    db: null,
    name: place?.name ?? null,
    bytes: null,
    mtimeMs: 0,
    problem: 'there is no db',
    isDamaged: false,
    brokenPage: null,
    findings: [],
    source: null,
  };
  if (!place) return nothing;
  try {
    return readAttempts(place, options, ATTEMPTS);
  } catch (error) {
    if (!(error instanceof CorruptDataError) && !(error instanceof UnreadableError)) throw error;
    const byteOffset = error instanceof CorruptDataError ? error.byteOffset : null;
    const bad = finding('db-unreadable', 'error', error.problem, { file: place.name, byteOffset, fix: FIX });
    const problem = `its db cannot be read: ${error.problem}`;
    return { ...nothing, ...sizeOf(place), problem, isDamaged: error instanceof CorruptDataError, findings: [bad] };
  }
}

function readAttempts(place: { path: string; name: string }, options: ReadOptions, attempts: number): Backend {
  for (let left = attempts; ; left--) {
    using source = FileSource.open(place.path, place.name);
    const db = readEtcdDb(source, {
      depth: options.depth ?? 'full',
      ...(options.progress ? { progress: options.progress } : {}),
    });
    const moved = db.bolt.movedOn();
    if (moved && left > 1) continue;
    const findings = [...db.findings];
    if (moved)
      findings.push(
        finding(
          'inconsistent-view',
          'info',
          'a server wrote to the db while it was read: parts may be from different moments',
          { file: place.name },
        ),
      );
    const problem = db.problem && !moved ? `its db is damaged: ${db.problem.problem}` : null;
    return {
      db,
      name: place.name,
      bytes: source.size,
      mtimeMs: source.mtimeMs,
      problem,
      isDamaged: problem !== null,
      brokenPage: markOf(source, db),
      findings,
      source: { inode: source.inode },
    };
  }
}

function markOf(source: FileSource, { bolt, faults }: EtcdDb): PageMark | null {
  const page = (faults?.get('broken') ?? faults?.get('freelist'))?.page;
  if (page === undefined) return null;
  const at = page * bolt.pageSize;
  const header = source.read(at, PAGE_HEADER_BYTES);
  if (header.length < PAGE_HEADER_BYTES) return null;
  const count = header.readUInt16LE(10);
  // The highest count says that the true one follows: what is too long then has no end that matters.
  const idsEnd = count === FREELIST_COUNT_IN_FIRST ? Infinity : at + PAGE_HEADER_BYTES + count * 8;
  return { id: header.readBigUInt64LE(0), flags: header.readUInt16LE(8), idsEnd };
}

function sizeOf(place: { path: string; name: string }): Partial<Backend> {
  try {
    using source = FileSource.open(place.path, place.name);
    return { bytes: source.size, mtimeMs: source.mtimeMs, source: { inode: source.inode } };
  } catch {
    return {};
  }
}

/**
 * `<index>.snap.db`: a backend received from a leader and not yet swapped in, which etcd would take at its next start.
 */
export function pendingBackend(directory: DataDir, index: number): { path: string; name: string } | null {
  if (!directory.snapDir) return null;
  const name = `${index.toString(16).padStart(16, '0')}.snap.db`;
  const file = path.join(directory.snapDir, name);
  return isFile(file) ? { path: file, name: directory.snapPrefix + name } : null;
}
