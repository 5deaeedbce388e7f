import fs from 'node:fs';
import path from 'node:path';
import { PermissionError } from '../errors.ts';
import { commandText, formatCommand, placeholder, PROGRAM, shellCommand } from '../model/command.ts';

/** Files that could not be looked at for want of permission, while a caller watches. */
let watched: Set<string> | null = null;

export interface Watched<T> {
  /** What may not be read, in the order it was met. */
  readonly denied: readonly string[];
  /** What the work gave. Throws what it threw. */
  readonly result: () => T;
}

/**
 * Runs `work` and tells which files it wanted and was not allowed to. Readers take a file that cannot be opened for a
 * lost one and go on, which is right for damage: only here is it known that the data may be whole and merely belongs to
 * another user.
 */
function watchDenied<T>(work: () => T): Watched<T> {
  const before = watched;
  const own = new Set<string>();
  watched = own;
  try {
    const value = work();
    return { denied: [...own], result: () => value };
  } catch (error) {
    return {
      denied: [...own],
      result: () => {
        throw error;
      },
    };
  } finally {
    watched = before;
  }
}

/** Called wherever a file, a directory or a name in one is looked at and the system refuses. */
export function noteDenied(file: string, cause: unknown): void {
  const { code } = cause as NodeJS.ErrnoException;
  if (code === 'EACCES' || code === 'EPERM') watched?.add(file);
}

/** Where the way to `file` ends for this user: a directory that may not be entered, or the file itself. */
export function permissionError(file: string, cause?: unknown): PermissionError {
  const blocker = blockerOf(file);
  const { uid, mode } = factsOf(blocker);
  const owner = uid === null ? 'another user' : ownerName(uid);
  const rights = mode === null ? '' : ` (mode ${(mode & 0o7777).toString(8).padStart(4, '0')})`;
  const [hint, ...next] = wayIn(uid);
  return new PermissionError(blocker, owner, `permission denied, it belongs to ${owner}${rights}`, hint, {
    cause,
    next: next.map((line) => ({ line })),
  });
}

function blockerOf(file: string): string {
  const above: string[] = [];
  for (let at = path.dirname(path.normalize(file)); ; at = path.dirname(at)) {
    above.unshift(at);
    if (at === path.dirname(at)) break;
  }
  return above.find((directory) => !mayPass(directory)) ?? path.normalize(file);
}

function mayPass(directory: string): boolean {
  try {
    fs.accessSync(directory, fs.constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function factsOf(file: string): { uid: number | null; mode: number | null } {
  try {
    const { uid, mode } = fs.statSync(file);
    return { uid, mode };
  } catch {
    return { uid: null, mode: null };
  }
}

/** By /etc/passwd; a user of another machine, or of a directory service, is known by number only. */
export function ownerName(uid: number): string {
  try {
    const line = fs
      .readFileSync('/etc/passwd', 'utf8')
      .split('\n')
      .find((line) => line.split(':')[2] === String(uid));
    return line?.split(':')[0] ?? `user ${uid}`;
  } catch {
    return `user ${uid}`;
  }
}

/**
 * The hint, and the command to type. Root itself is kept out by a network file system that maps it to nobody, or by a
 * container that lacks the capability.
 */
function wayIn(uid: number | null): [hint: string, ...next: string[]] {
  const command = typedCommand();
  if (process.geteuid?.() === 0 && uid !== null && uid !== 0)
    return ['Even root may not read it here: run it as its owner', `sudo -u '#${uid}' ${command}`];
  if (process.geteuid?.() === 0) return ['Even root may not read it here: run it on the host that has the data'];
  return ['Run it with sudo', `sudo ${command}`];
}

/** The command that runs, to type it again. Where this is a library in another program, only its name is known. */
function typedCommand(): string {
  const [, program = '', ...words] = process.argv;
  const isTool = /^(?:run|thread|raft-inspector)(?:\.[cm]?js)?$/.test(path.basename(program));
  return isTool
    ? formatCommand(shellCommand(PROGRAM, ...words))
    : commandText('inspect member', [placeholder('place')]);
}

/**
 * What `read` gives, unless this user was not allowed to read something of it: then what was read says nothing about
 * the data.
 * @throws {PermissionError} Names the first file or directory in the way and who may read it.
 */
export function readPermitted<T>(read: () => T): T {
  const { denied, result } = watchDenied(read);
  const [first] = denied.filter((file) => !file.split('/').includes('lost+found'));
  if (first !== undefined) throw permissionError(first);
  return result();
}
