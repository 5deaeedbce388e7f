import fs from 'node:fs';
import path from 'node:path';
import { PermissionError } from '../errors.ts';
import { commandText, formatCommand, placeholder, PROGRAM, shellCommand } from '../model/command.ts';
import { LOST_AND_FOUND } from './not-data.ts';
import { orElse } from './or-else.ts';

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
  const { code } = cause as NodeJS.ErrnoException;
  if (code === 'EACCES' || code === 'EPERM') denied?.add(file);
}

/** Builds the error for the first directory above `file` that this user may not enter, or else for the file itself. */
export function permissionError(file: string, cause?: unknown): PermissionError {
  const blocker = findBlocker(file);
  const { uid, mode } = orElse(() => fs.statSync(blocker), { uid: null, mode: null });
  const owner = uid === null ? 'another user' : ownerName(uid);
  const rights = mode === null ? '' : ` (mode ${(mode & 0o7777).toString(8).padStart(4, '0')})`;
  const [hint, ...next] = adviseAccess(uid);
  return new PermissionError(blocker, owner, `permission denied, it belongs to ${owner}${rights}`, hint, {
    cause,
    next: next.map((line) => ({ line })),
  });
}

function findBlocker(file: string): string {
  const above: string[] = [];
  for (let at = path.dirname(path.normalize(file)); ; at = path.dirname(at)) {
    above.unshift(at);
    if (at === path.dirname(at)) break;
  }
  return above.find((directory) => !mayAccess(directory, fs.constants.X_OK)) ?? path.normalize(file);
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

/**
 * Returns a hint and the command to type. Even root can be denied access, by a network file system that maps it to
 * `nobody` or in a container that lacks the capability.
 */
function adviseAccess(uid: number | null): [hint: string, ...next: string[]] {
  const command = typedCommand();
  if (process.geteuid?.() === 0 && uid !== null && uid !== 0)
    return ['Even root may not read it here: run it as its owner', `sudo -u '#${uid}' ${command}`];
  if (process.geteuid?.() === 0) return ['Even root may not read it here: run it on the host that has the data'];
  return ['Run it with sudo', `sudo ${command}`];
}

/** Returns the current command line. When the tool runs as a library in another program, it returns an example. */
function typedCommand(): string {
  const [, program = '', ...words] = process.argv;
  const isTool = /^(?:run|thread|raft-inspector)(?:\.[cm]?js)?$/.test(path.basename(program));
  return isTool
    ? formatCommand(shellCommand(PROGRAM, ...words))
    : commandText('inspect member', [placeholder('place')]);
}
