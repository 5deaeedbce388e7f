import fs from 'node:fs';
import path from 'node:path';
import { PermissionError } from '../errors.ts';
import { LOST_AND_FOUND } from './not-data.ts';
import { orElse } from './or-else.ts';
import { adviseSudo } from './sudo-advice.ts';

/** The files to which access was denied, in order, while `readPermitted` runs. */
let denied: Set<string> | null = null;

/**
 * Returns the result of `read`, unless access to one of its files was denied. Readers treat a file that they cannot
 * open as lost and continue, which is right for damage. But such a result says nothing about data that may be intact
 * and merely belongs to another user.
 * @throws {PermissionError} Names the first file or directory that was denied, and its owner.
 */
export function readPermitted<T>(read: () => T): T {
  const outer = denied;
  const files = (denied = new Set<string>());
  const refuseDenied = (): void => {
    const first = [...files].find((file) => !file.split('/').includes(LOST_AND_FOUND));
    if (first !== undefined) throw permissionError(first);
  };
  try {
    return read();
  } finally {
    denied = outer;
    // This replaces an error of `read` too, which is then only a consequence.
    refuseDenied();
  }
}

/** Call this whenever opening, listing or examining a file fails. */
export function noteDenied(file: string, cause: unknown): void {
  if (isDenied(cause)) denied?.add(file);
}

/** Whether an error of the system says that this user lacks a right. */
export function isDenied(cause: unknown): boolean {
  const { code } = cause as NodeJS.ErrnoException;
  return code === 'EACCES' || code === 'EPERM';
}

/**
 * Like `fs.existsSync`, which also answers "no" for a file in a directory that this user may not enter.
 * @throws {PermissionError} In that case.
 */
export function pathExists(file: string): boolean {
  try {
    fs.accessSync(file);
    return true;
  } catch (cause) {
    if (isDenied(cause)) throw permissionError(file, cause);
    return false;
  }
}

/** Builds the error for the first directory above `file` that this user may not enter, or else for the file itself. */
export function permissionError(file: string, cause?: unknown): PermissionError {
  const blocker = findBlocker(file);
  const { uid, owner, words } = describeOwner(blocker);
  const { hint, next } = adviseSudo(uid);
  return new PermissionError(blocker, owner, `permission denied, ${words}`, hint, { cause, next });
}

/** The owner of a file, and a clause that names the owner and the mode. */
export function describeOwner(file: string): { uid: number | null; owner: string; words: string } {
  const { uid, mode } = orElse(() => fs.statSync(file), { uid: null, mode: null });
  const owner = uid === null ? 'another user' : ownerName(uid);
  const rights = mode === null ? '' : ` (mode ${(mode & 0o7777).toString(8).padStart(4, '0')})`;
  return { uid, owner, words: `it belongs to ${owner}${rights}` };
}

/** A file that does not exist yet is blocked by the directory in which it would be created. */
function findBlocker(file: string): string {
  const way = [path.normalize(file)];
  for (let at = way[0] as string; at !== path.dirname(at); at = path.dirname(at)) way.unshift(path.dirname(at));
  const existing = way.filter((place) => orElse(() => fs.lstatSync(place), null) !== null);
  const isClosed = (place: string): boolean => place !== way.at(-1) && !mayAccess(place, fs.constants.X_OK);
  return existing.find(isClosed) ?? existing.at(-1) ?? (way[0] as string);
}

/** @param mode The rights that are needed, such as `fs.constants.X_OK`. */
export function mayAccess(file: string, mode: number): boolean {
  return orElse(() => fs.accessSync(file, mode), false) !== false;
}

/** Looks the user up in /etc/passwd. A user of another machine or of a directory service is shown by number. */
export function ownerName(uid: number): string {
  const lines = orElse(() => fs.readFileSync('/etc/passwd', 'utf8'), '').split('\n');
  return lines.find((line) => line.split(':')[2] === String(uid))?.split(':')[0] ?? `user ${uid}`;
}
