import path from 'node:path';
import { RefusedError } from '../errors.ts';
import { removeTree, renameDurably, syncPath } from './durable.ts';
import type { FileOps } from './file-ops.ts';
import { isNotData } from './not-data.ts';

/** The name of a directory that is complete and checked, while its content is moved into the target. */
const READY = 'ready';
/**
 * A server recognises its data by these names, so they are moved last, in this order. Until then the directory looks
 * empty to it. The log comes first, because etcd with a separate log directory starts afresh on data that has no log.
 */
const DECISIVE = ['wal', 'snap', 'data', 'member', 'raft'];
/**
 * Log files that have no directory of their own are moved after those, or a server would start without its snapshots.
 */
const LOG_FILE = /^(?!vault\.db$|wal-meta\.db$).*\.(?:db|wal)$/;

/** The state of the path at which a directory is to be created. An empty directory may be a mount point. */
type TargetState = 'absent' | 'empty' | 'taken';

/** @param suffix The suffix of the build directory. What a killed run left in there is ignored. */
export function readTargetState(ops: FileOps, target: string, suffix: string): TargetState {
  const facts = ops.facts(target);
  if (facts === null) return 'absent';
  return facts.kind === 'directory' && listContent(ops, target, suffix).length === 0 ? 'empty' : 'taken';
}

/** Lists a directory, without the names that do not count as content. */
export function listContent(ops: FileOps, target: string, suffix: string): string[] {
  const own = path.basename(buildDirectoryInside(target, suffix));
  return ops.list(target).filter((name) => !isNotData(name) && name !== own);
}

/**
 * Returns the directory to build in, which is always on the target's file system. It is beside the target or, if the
 * target exists, inside it, because a mount point cannot be replaced by a rename.
 */
export function chooseBuildDirectory(ops: FileOps, target: string, suffix: string): string {
  return ops.facts(target) === null ? buildDirectoryBeside(target, suffix) : buildDirectoryInside(target, suffix);
}

/** Returns both build directories in which a killed run may have left something. */
export function possibleBuildDirectories(target: string, suffix: string): [beside: string, inside: string] {
  return [buildDirectoryBeside(target, suffix), buildDirectoryInside(target, suffix)];
}

function buildDirectoryBeside(target: string, suffix: string): string {
  return path.join(path.dirname(target), `.${path.basename(target)}${suffix}`);
}

function buildDirectoryInside(target: string, suffix: string): string {
  return path.join(target, `.new${suffix}`);
}

/** Returns the directory with the files that a killed run has not moved yet, or null if there are none. */
export function findUnmoved(ops: FileOps, buildDirectory: string): string | null {
  const ready = path.join(buildDirectory, READY);
  return ops.facts(ready) !== null && ops.list(ready).length > 0 ? ready : null;
}

/**
 * Moves a complete, durable and checked directory to its target. If the target does not exist, that is one rename.
 * Otherwise the names are moved one by one, in an order in which a server never starts from partial data, and
 * `resumeMove` can finish the job.
 * @param buildDirectory The result of `chooseBuildDirectory`.
 * @throws {RefusedError} `not-empty` if one of the names exists in the target. Nothing is moved in that case.
 */
export function moveIntoPlace(ops: FileOps, buildDirectory: string, built: string, target: string): void {
  if (path.dirname(buildDirectory) !== target) return renameDurably(ops, built, target);
  const ready = path.join(buildDirectory, READY);
  if (built !== ready) renameDurably(ops, built, ready);
  moveAll(ops, ready, target);
}

/**
 * Finishes a move that a killed run had begun, and removes the build directory.
 * @returns Whether there was a move to finish.
 * @throws {RefusedError} `not-empty` if one of the names exists in the target. Nothing is overwritten.
 */
export function resumeMove(ops: FileOps, buildDirectory: string, target: string, suffix: string): boolean {
  const waiting = path.dirname(buildDirectory) === target ? findUnmoved(ops, buildDirectory) : null;
  const isBegun = waiting !== null && listContent(ops, target, suffix).length > 0;
  if (isBegun) moveAll(ops, waiting, target);
  removeTree(ops, buildDirectory);
  syncPath(ops, path.dirname(buildDirectory));
  return isBegun;
}

function moveAll(ops: FileOps, from: string, target: string): void {
  const rank = (name: string): number => (LOG_FILE.test(name) ? DECISIVE.length : DECISIVE.indexOf(name));
  const names = ops.list(from).sort((a, b) => rank(a) - rank(b));
  const taken = names.map((name) => path.join(target, name)).find((place) => ops.facts(place) !== null);
  if (taken !== undefined)
    throw new RefusedError(
      'not-empty',
      `${taken} has appeared before ${target} was whole: nothing is ever overwritten`,
      'Stop the program that created it, probably a server, and move it away. Then run this command again to finish',
    );
  for (const name of names) renameDurably(ops, path.join(from, name), path.join(target, name));
}
