// Explains an error of the system that says "no room", wherever it was thrown and however it was wrapped.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { EXIT, InspectorError, RefusedError } from '../errors.ts';
import { orElse } from './or-else.ts';

const MAX_CAUSES = 10;
const SCRATCH_PREFIX = 'raft-inspector-';

/** A disk of this machine has no room. That says nothing about the data, and is no failure of the tool. */
export class NoRoomError extends RefusedError {
  constructor(reason: string, hint: string, options?: ErrorOptions) {
    super('no-space', reason, hint, options);
  }
}

/** libuv has no name for EDQUOT, so Node reports it as an unknown error. */
function isOverQuota({ code, errno }: NodeJS.ErrnoException): boolean {
  return code === 'EDQUOT' || errno === -os.constants.errno.EDQUOT;
}

export function isDiskFull(error: unknown): error is NodeJS.ErrnoException & { dest?: string } {
  if (!(error instanceof Error)) return false;
  // A watch reports its own limit with the same code.
  const { code, syscall } = error as NodeJS.ErrnoException;
  return (code === 'ENOSPC' && syscall !== 'watch') || isOverQuota(error);
}

/**
 * Replaces an error that would be reported as a bug, as damage or as wrong use, if its real cause is a full disk. Any
 * other error is returned as it is.
 */
export function explainFullDisk<Thrown>(thrown: Thrown): Thrown | NoRoomError {
  const hasOwnMeaning =
    thrown instanceof InspectorError && thrown.exitCode !== EXIT.findings && thrown.exitCode !== EXIT.usage;
  return hasOwnMeaning ? thrown : (findFullDisk(thrown) ?? thrown);
}

/** The lack of room that an error or one of its causes reports, or null if there is none. */
export function findFullDisk(thrown: unknown): NoRoomError | null {
  let error = thrown;
  for (let depth = 0; depth < MAX_CAUSES && error instanceof Error; depth += 1) {
    if (error instanceof NoRoomError) return error;
    if (isDiskFull(error)) return describe(error);
    // An error of a clean-up hides the one that came before it.
    const { suppressed = error.cause } = error as { suppressed?: unknown };
    error = error instanceof AggregateError ? error.errors[0] : suppressed;
  }
  return null;
}

function describe(cause: NodeJS.ErrnoException & { dest?: string }): NoRoomError {
  const problem = isOverQuota(cause) ? 'the quota is used up' : 'the disk is full';
  const file = cause.dest ?? cause.path;
  if (file === undefined) {
    const hint = `Free some space where this command writes, and in the temporary directory ${withoutRunDirectory(os.tmpdir())}, which TMPDIR replaces`;
    return new NoRoomError(`${problem} on this machine`, hint, { cause });
  }
  const { directory, hint = 'Free some space there, or choose another disk' } = locate(path.dirname(file));
  return new NoRoomError(`${problem} at ${directory}`, hint, { cause });
}

/** A command that only reads runs in a thread, whose TMPDIR is such a directory below the operator's. */
const RUN_PREFIX = `${SCRATCH_PREFIX}run-`;

function withoutRunDirectory(directory: string): string {
  return !isMainThread && path.basename(directory).startsWith(RUN_PREFIX) ? path.dirname(directory) : directory;
}

const scratchParents = new Set<string>();

/** Call it before a temporary directory is made there. */
export function noteScratchParent(parent: string): void {
  const given = withoutRunDirectory(path.resolve(parent));
  scratchParents.add(given).add(orElse(() => fs.realpathSync(given), given));
}

/** The directory that the operator will find, and for a temporary one, how to choose another. */
export function locate(place: string): { directory: string; hint?: string } {
  const whole = path.resolve(place);
  const [parent] = [...scratchParents]
    .filter((each) => whole === each || whole.startsWith(path.join(each, SCRATCH_PREFIX)))
    .sort((a, b) => a.length - b.length);
  if (parent === undefined) return { directory: findExisting(whole) };
  const isDefault = orElse(() => fs.realpathSync(parent) === fs.realpathSync(withoutRunDirectory(os.tmpdir())), false);
  const other = isDefault
    ? 'set TMPDIR to a directory with more room. Commands that have --scratch take that too'
    : 'name a directory with more room with --scratch';
  return { directory: parent, hint: `Temporary files go there. Free some space, or ${other}` };
}

export function findExisting(place: string): string {
  let existing = path.resolve(place);
  while (!fs.existsSync(existing) && existing !== path.dirname(existing)) existing = path.dirname(existing);
  return existing;
}
