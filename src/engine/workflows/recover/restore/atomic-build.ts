import path from 'node:path';
import { RefusedError } from '../../../errors.ts';
import { commandText } from '../../../model/command.ts';
import { DataLock } from '../../../raft/adapters/data-lock.ts';
import { makeDirectories, removeTree, syncPath } from '../../../system/durable.ts';
import { type FileOps, REAL_FILES } from '../../../system/file-ops.ts';
import {
  chooseBuildDirectory,
  possibleBuildDirectories,
  listContent,
  resumeMove,
  moveIntoPlace,
  readTargetState,
  findUnmoved,
} from '../../../system/settle.ts';
import { listTree } from '../../../system/tree.ts';
import { followLink } from '../apply/work-area.ts';

/** Ends the name of the directory where it is built: a run that was killed leaves only that. */
const SUFFIX = '.restore';

/**
 * Makes a whole new directory or none. `build` fills one on the filesystem of its place, everything in it is made
 * durable, `check` looks at it, and renames give it its place. An empty directory, perhaps a mount point, is filled,
 * and its owner owns the new files. What a killed run left is finished or removed first.
 * @throws {RefusedError} `not-empty` when something is there.
 */
export async function buildAtomically<T>(
  into: string,
  build: (directory: string) => Promise<T>,
  check: (directory: string, built: T) => Promise<void>,
  ops: FileOps = REAL_FILES,
): Promise<T> {
  const target = followLink(path.resolve(into));
  cleanUpInterruptedRestore(target, ops);
  makeDirectories(ops, path.dirname(target), 0o755);
  const isThere = ops.facts(target) !== null;
  const home = chooseBuildDirectory(ops, target, SUFFIX);
  const release = lockRestore(home, ops);
  try {
    const directory = path.join(home, path.basename(target));
    const built = await build(directory);
    if (isThere) giveTo(directory, target, ops);
    for (const { path: below } of listTree(directory, ops)) syncPath(ops, path.join(directory, below));
    syncPath(ops, directory);
    await check(directory, built);
    // Another process may have made or filled it meanwhile: a rename would go over an empty directory without a word.
    if (!isThere && ops.facts(target) !== null) throw taken(target, ops);
    refuseTaken(target, ops);
    moveIntoPlace(ops, home, directory, target);
    return built;
  } finally {
    // What is whole and only half moved is finished by the next run.
    if (findUnmoved(ops, home) === null) removeTree(ops, home);
    release();
    syncPath(ops, path.dirname(home));
  }
}

/**
 * Finishes or removes what a run that was killed left, and refuses when the place is taken: before the snapshot is read
 * for a long time.
 * @throws {RefusedError} `not-empty`, also when it was finished just now.
 */
export function cleanUpInterruptedRestore(into: string, ops: FileOps = REAL_FILES): void {
  const target = followLink(path.resolve(into));
  for (const home of possibleBuildDirectories(target, SUFFIX)) {
    if (ops.facts(home) === null) continue;
    const release = lockRestore(home, ops);
    try {
      if (resumeMove(ops, home, target, SUFFIX))
        throw new RefusedError(
          'not-empty',
          `${target} is whole now: an earlier run had ended before its last step, which was done just now`,
          `Check it: ${commandText('inspect member', [target])}. To restore another ` +
            `snapshot, name another directory`,
        );
    } finally {
      release();
    }
  }
  refuseTaken(target, ops);
}

/** The owner of an empty directory is who is going to use it: the server, not the administrator who restores. */
function giveTo(directory: string, target: string, ops: FileOps): void {
  const owner = ops.facts(target);
  if (owner === null) return;
  for (const { path: below, facts } of [{ path: '', facts: ops.facts(directory) }, ...listTree(directory, ops)]) {
    if (facts === null || (facts.uid === owner.uid && facts.gid === owner.gid)) continue;
    try {
      ops.setOwner(path.join(directory, below), owner.uid, owner.gid);
    } catch (error) {
      // Only root can give files away; who may write here without that is to use them.
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
      return;
    }
  }
}

/**
 * Two runs must not build in one place: one would give its name to what the other has half done. A simulated disk has
 * one run only.
 * @throws {RefusedError} `restore-running`.
 */
function lockRestore(home: string, ops: FileOps): () => void {
  try {
    if (ops.facts(home) === null) ops.makeDirectory(home, 0o700);
    if (ops !== REAL_FILES) return () => undefined;
    const lock = DataLock.take(home);
    return () => lock.release();
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    // Made or removed by another run in this very moment.
    const isRace = code === 'EEXIST' || code === 'ENOENT';
    if (!isRace && !(cause instanceof RefusedError)) throw cause;
    throw new RefusedError(
      'restore-running',
      `another run is making this directory, in ${home}`,
      'Wait until it has ended, or stop it and run this again',
      { cause },
    );
  }
}

/** @throws {RefusedError} `not-empty` for all but an empty directory, and nothing. */
export function refuseTaken(target: string, ops: FileOps = REAL_FILES): void {
  if (readTargetState(ops, followLink(target), SUFFIX) === 'taken') throw taken(target, ops);
}

function taken(target: string, ops: FileOps): RefusedError {
  const names = ops.facts(target)?.kind === 'directory' ? listContent(ops, target, SUFFIX) : [];
  return new RefusedError(
    'not-empty',
    `${target} exists already${names.length === 0 ? '' : ` and holds ${names.slice(0, 3).join(', ')}`}`,
    'Name a directory that is empty or does not exist: nothing is ever overwritten. ' +
      'To use this one, keep its server from starting, and then move its contents to another directory',
  );
}
