import fs from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type FileSource, toInode } from './file-source.ts';
import { orElse } from './or-else.ts';

/** Reads a file that the kernel provides. Returns null if it is missing or belongs to another user. */
export function readProcFile(...parts: string[]): string | null {
  return orElse(() => fs.readFileSync(path.join(...parts), 'utf8'), null);
}

/** Returns the number after `name` in lines such as `MemTotal:  16384 kB`. */
export function numberAfter(text: string | null, name: string): number | null {
  const line = text?.split('\n').find((line) => line.startsWith(name));
  const found = /\d+/.exec(line?.slice(name.length) ?? '')?.[0];
  return found === undefined ? null : Number(found);
}

export function readProcessName(pid: number, proc = '/proc'): string | null {
  return readProcFile(proc, String(pid), 'comm')?.trim() || null;
}

/** Returns null if the directory is missing or not readable. */
export function tryListing(directory: string): string[] | null {
  return orElse(() => fs.readdirSync(directory), null);
}

/** Returns null if the link is missing or belongs to another user. */
export function tryReadLink(...parts: string[]): string | null {
  return orElse(() => fs.readlinkSync(path.join(...parts)), null);
}

export function listProcesses(proc: string): string[] {
  return (tryListing(proc) ?? []).filter((name) => /^\d+$/.test(name));
}

/** A lock on a file. `pid` is null for a lock of an open file description, for which the kernel reports no process. */
export interface HeldLock {
  pid: number | null;
}

/**
 * Finds a lock on one of `sources` in /proc/locks. Returns null if there is none, or the system is not Linux. Taking a
 * lock to find out would disturb a running server. A lock with a pid is preferred: etcd's db has an flock with a pid,
 * while its WAL files have locks of the open file description, which have none.
 * @see man 5 proc, /proc/locks
 */
export function heldLock(sources: readonly Pick<FileSource, 'inode'>[], locksFile = '/proc/locks'): HeldLock | null {
  const copied = lockedCopies.find(({ file }) => {
    const inode = orElse(() => toInode(fs.statSync(file)), null);
    return sources.some((source) => isDeepStrictEqual(source.inode, inode));
  });
  return copied?.lock ?? findLock(readProcFile(locksFile) ?? '', sources);
}

const lockedCopies: { file: string; lock: HeldLock }[] = [];

/** Records that the original of a file was locked while it was copied. `heldLock` then reports that for the copy. */
export function noteLockedCopy(file: string, lock: HeldLock): void {
  lockedCopies.push({ file, lock });
}

/** Whether this system shows its processes and their locks. macOS has no /proc. */
export function hasProc(proc = '/proc'): boolean {
  return (tryListing(proc) ?? []).length > 0;
}

/** Like `heldLock`, for the text of a /proc/locks. */
export function findLock(text: string, sources: readonly Pick<FileSource, 'inode'>[]): HeldLock | null {
  const wanted = new Set(sources.map(({ inode }) => `${inode.major}:${inode.minor}:${inode.number}`));
  let found: HeldLock | null = null;
  for (const line of text.split('\n')) {
    const lock = parseLock(line);
    if (!lock || !wanted.has(lock.inode)) continue;
    if (lock.pid !== null) return { pid: lock.pid };
    found = { pid: null };
  }
  return found;
}

/**
 * Parses `1: FLOCK  ADVISORY  WRITE 2214 08:01:131090 0 EOF`, where the device is hexadecimal and the inode decimal.
 * Lines of waiting processes (`->`) are ignored.
 */
function parseLock(line: string): { pid: number | null; inode: string } | null {
  const match = /^\d+: (?:\w+)\s+\w+\s+\w+\s+(-?\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /.exec(line);
  if (!match) return null;
  const pid = Number(match[1]);
  const [major, minor] = [Number.parseInt(match[2] as string, 16), Number.parseInt(match[3] as string, 16)];
  return { pid: pid > 0 ? pid : null, inode: `${major}:${minor}:${match[4]}` };
}
