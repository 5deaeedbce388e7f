import path from 'node:path';
import { FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import type { SnapshotMeta } from './snapshot-meta.ts';

/** The snapshot layouts of rqlite: `<id>.db` next to the directory (8 and 9), or files in it (10 and later). */
export type RqliteStyle = 'rqlite-8' | 'rqlite-10';

const DATABASE = Buffer.from('SQLite format 3\0');
const WAL_MAGICS: readonly number[] = [0x377f0682, 0x377f0683];

/** The size of a snapshot's state, or why rqlite would refuse it. `needsFull` is set for an incremental snapshot. */
export interface RqliteState {
  bytes: number;
  mtimeMs: number;
  problem: string | null;
  needsFull: boolean;
}

/**
 * Checks the headers of the files that hold the state of the snapshot in `directory`, as rqlite itself does (rqlite
 * snapshot/store.go `check`, v9.4; snapshot/snapshot.go `loadSnapshot`, v10).
 */
export function rqliteState(directory: string, meta: SnapshotMeta, style: RqliteStyle): RqliteState {
  return style === 'rqlite-8' ? stateBeside(directory, meta) : stateInside(directory);
}

function stateBeside(directory: string, { Size }: SnapshotMeta): RqliteState {
  const name = `${path.basename(directory)}.db`;
  const beside = path.join(path.dirname(directory), name);
  const found = checkHeader(beside, name, isDatabase, 'is not an SQLite database');
  // With an SQLite WAL next to it, the database grows at the next start and may be shorter now.
  const isShort = found.problem === null && found.bytes < Size && !isFile(`${beside}-wal`);
  const problem = isShort ? `${name} has ${found.bytes} bytes, meta.json says ${Size}` : found.problem;
  return { ...found, problem, needsFull: false };
}

function stateInside(directory: string): RqliteState {
  const wals = listDirectory(directory).filter((name) => name.endsWith('.wal'));
  const hasDatabase = isFile(path.join(directory, 'data.db'));
  if (!hasDatabase && wals.length === 0)
    return { bytes: 0, mtimeMs: 0, problem: 'data.db: no such file', needsFull: false };
  const files = [
    ...(hasDatabase
      ? [checkHeader(path.join(directory, 'data.db'), 'data.db', isDatabase, 'is not an SQLite database')]
      : []),
    ...wals.map((name) => checkHeader(path.join(directory, name), name, isWal, 'is not a log of SQLite pages')),
  ];
  return {
    bytes: files.reduce((sum, file) => sum + file.bytes, 0),
    mtimeMs: Math.max(...files.map((file) => file.mtimeMs)),
    problem: files.find((file) => file.problem !== null)?.problem ?? null,
    needsFull: !hasDatabase,
  };
}

function checkHeader(
  file: string,
  name: string,
  isRight: (head: Buffer) => boolean,
  wrong: string,
): { bytes: number; mtimeMs: number; problem: string | null } {
  if (!isFile(file)) return { bytes: 0, mtimeMs: 0, problem: `${name}: no such file` };
  using source = FileSource.open(file, name);
  const problem = isRight(source.read(0, DATABASE.length)) ? null : `${name} ${wrong}`;
  return { bytes: source.size, mtimeMs: source.mtimeMs, problem };
}

function isDatabase(head: Buffer): boolean {
  return head.equals(DATABASE);
}

function isWal(head: Buffer): boolean {
  return head.length >= 4 && WAL_MAGICS.includes(head.readUInt32BE(0));
}
