// What the files of a member hold, found without the tool's readers.
import fs from 'node:fs';
import path from 'node:path';
import type { Stage } from './stage.ts';

/** Paths in the data directory. */
export const FILES = {
  etcd: { log: 'member/wal', database: 'member/snap/db', snapshots: 'member/snap' },
  consul: { log: 'raft/raft.db', database: 'raft/raft.db', snapshots: 'raft/snapshots' },
  vault: { log: 'raft/raft.db', database: 'vault.db', snapshots: 'raft/snapshots' },
  nomad: { log: 'server/raft/raft.db', database: 'server/raft/raft.db', snapshots: 'server/raft/snapshots' },
} as const;

export const KEY_PREFIX = 'ledger-';
export const KEY_DIGITS = 4;
const KEY = new RegExp(`${KEY_PREFIX}\\d{${KEY_DIGITS}}`, 'g');
/** Covers both meta pages of a bolt file. */
const DAMAGE = Buffer.alloc(8192, 'damage');

export function findKeys(text: string): string[] {
  return [...new Set(text.match(KEY))].toSorted();
}

export function locate({ bed }: Stage, n: number, file: string): string {
  return bed.path(n, path.join(bed.installer.dataDir, file));
}

export function damageDatabase(stage: Stage, n: number): void {
  const file = locate(stage, n, FILES[stage.product].database);
  if (fs.existsSync(file)) fs.writeFileSync(file, DAMAGE, { flag: 'r+' });
}

function searchFiles(place: string): string[] {
  if (place.endsWith('.tmp')) return [];
  try {
    if (fs.statSync(place).isDirectory())
      return fs.readdirSync(place).flatMap((name) => searchFiles(path.join(place, name)));
    const bytes = fs.readFileSync(place);
    if (bytes.subarray(0, DAMAGE.length).equals(DAMAGE)) return [];
    const found: string[] = [];
    for (let at = bytes.indexOf(KEY_PREFIX); at >= 0; at = bytes.indexOf(KEY_PREFIX, at + 1))
      found.push(bytes.toString('latin1', at, at + KEY_PREFIX.length + KEY_DIGITS));
    return found;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/**
 * The keys in a member's files, without a damaged database and without what was set aside. This searches bytes, so it
 * can also find an entry that has been cut from the log.
 */
export function readDiskKeys(
  stage: Stage,
  n: number,
  files: readonly string[] = Object.values(FILES[stage.product]),
): string[] {
  return findKeys(files.flatMap((file) => searchFiles(locate(stage, n, file))).join(' '));
}

/** Whether both the log and the database are there, and hold client writes. */
export function isDiskIntact(stage: Stage, n: number): boolean {
  const { log, database } = FILES[stage.product];
  return [database, log].every((file) => readDiskKeys(stage, n, [file]).length > 0);
}
