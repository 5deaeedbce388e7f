import fs from 'node:fs';
import path from 'node:path';
import { PermissionError } from '../errors.ts';
import { commandText, formatCommand, placeholder, PROGRAM, shellCommand } from '../model/command.ts';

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
