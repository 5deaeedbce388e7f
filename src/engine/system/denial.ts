// Explains an error of the system that says "not allowed", wherever it was thrown and however it was wrapped.
import fs from 'node:fs';
import path from 'node:path';
import { EXIT, InspectorError, PermissionError } from '../errors.ts';
import { describeOwner, isDenied, mayAccess, permissionError } from './permission.ts';
import { adviseSudo } from './sudo-advice.ts';

/** Node adds `dest` for a call with two paths, and `address` and `port` for a socket. */
interface SystemError extends NodeJS.ErrnoException {
  readonly dest?: string;
  readonly address?: string;
  readonly port?: number;
}

const MAX_CAUSES = 10;

/**
 * Replaces an error that would be reported as a bug or as damage, if its real cause is a missing right. Any other error
 * is returned as it is.
 */
export function explainDenial<Thrown>(thrown: Thrown): Thrown | PermissionError {
  const hasOwnMeaning = thrown instanceof InspectorError && thrown.exitCode !== EXIT.findings;
  return hasOwnMeaning ? thrown : (findDenial(thrown) ?? thrown);
}

/**
 * For a reader that treats a file which it cannot read as absent. Call it in the `catch`.
 * @throws {PermissionError} If the file may well be there, and only the right to read it is missing.
 */
export function throwIfDenied(error: unknown): void {
  const denial = findDenial(error);
  if (denial !== null) throw denial;
}

/** The missing right that an error or one of its causes reports, or null if there is none. */
export function findDenial(thrown: unknown): PermissionError | null {
  let error = thrown;
  for (let depth = 0; depth < MAX_CAUSES && error instanceof Error; depth += 1) {
    if (error instanceof PermissionError) return error;
    if ((error as SystemError).code === 'EROFS') return readOnlyError(error);
    if (isDenied(error)) return deniedError(error);
    error = error instanceof AggregateError ? error.errors[0] : error.cause;
  }
  return null;
}

function readOnlyError(cause: SystemError): PermissionError {
  const file = cause.dest ?? cause.path ?? 'a file';
  const hint = 'Choose another place, or mount it writable. If a failing disk has remounted itself, copy it first';
  return new PermissionError(file, describeOwner(file).owner, 'the filesystem is mounted read-only', hint, { cause });
}

function deniedError(cause: SystemError): PermissionError {
  const { syscall = 'a call of the system', address, port = -1 } = cause;
  if (syscall.startsWith('spawn')) return programError(cause);
  const file = address?.includes('/') === true ? address : deniedFile(cause);
  if (file !== undefined) return permissionError(file, cause);
  const subject = address === undefined ? syscall : `${syscall} ${address}${port < 0 ? '' : `:${port}`}`;
  const { hint, next } =
    syscall === 'connect' ? { hint: 'Check the firewall rules of this machine', next: [] } : adviseSudo(null);
  return new PermissionError(subject, 'another user', 'permission denied', hint, { cause, next });
}

/** To create, rename or remove a file takes the right to write to its directory. */
function deniedFile({ syscall = '', path: file, dest }: SystemError): string | undefined {
  if (file === undefined) return undefined;
  if (syscall === 'copyfile') return mayAccess(file, fs.constants.R_OK) ? dest : file;
  const changed = { rename: [file, dest], link: [dest], symlink: [dest], unlink: [file], rmdir: [file] }[syscall] ?? [];
  const directories = changed.flatMap((name) => (name === undefined ? [] : path.dirname(name)));
  return directories.find((directory) => !mayAccess(directory, fs.constants.W_OK)) ?? file;
}

/** Not even root may start a file that nobody may execute, so sudo is advised only for one that cannot be reached. */
function programError(cause: SystemError): PermissionError {
  const program = cause.path ?? 'a program';
  const hasPath = program.includes('/');
  if (hasPath && !mayAccess(program, fs.constants.F_OK)) return permissionError(program, cause);
  const { owner, words } = describeOwner(program);
  const problem = `this user may not execute it${hasPath ? `, ${words}` : ', or may not enter a directory in PATH'}`;
  const hint = 'Check that the program is executable, and that its filesystem is not mounted noexec';
  return new PermissionError(program, owner, problem, hint, { cause });
}
