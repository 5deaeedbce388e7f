import path from 'node:path';
import { PartialError } from '../../errors.ts';
import { withFlags } from '../../model/command.ts';
import type { FileChange, RecoveryPlan } from '../../model/plan.ts';
import { keepOwner } from '../../system/copy.ts';
import { makeDirectories, renameDurably, syncPath } from '../../system/durable.ts';
import type { FileOps } from '../../system/file-ops.ts';
import { START_BLOCKER_SHA256 } from '../../system/start-blocker.ts';
import { differences, hashFile, type TreeFile } from '../../system/tree.ts';
import { emptiedBy, filesNow, hasExactFiles } from './build.ts';
import type { PlanProgress } from './journal.ts';
import { checkNotInUse } from './place-checks.ts';
import { blockStart, findStaged, isBlocked, moveToTargetFilesystem, type Site } from './staged.ts';
import { listFirstFew, movedOnError } from './work-area.ts';
import type { LocatedPlan, RecoveryJob } from './world.ts';

/** A swap that goes file by file. `before` and `after` list the whole data directory. */
export interface FileSwap {
  readonly changes: readonly Pick<FileChange, 'path' | 'kind'>[];
  readonly before: readonly TreeFile[];
  readonly after: readonly TreeFile[];
  /** Directories that are kept even if they become empty. */
  readonly directories?: ReadonlySet<string>;
  /**
   * Set if the files only work together. The start blocker replaces this file first, and its new version is swapped in
   * last. Null if a server may start after each rename.
   */
  readonly mainFile: string | null;
}

/**
 * Renames the changed files into place in order, syncing each. After an interrupted run, it skips those that are done.
 * @throws {RefusedError} `process-running`, because a server's writes to a swapped-out file would be lost.
 * @throws {DriftError} `data-moved-on`, before anything is touched, if a file is neither the old nor the new version.
 */
export async function swapFiles(job: RecoveryJob, swap: FileSwap): Promise<void> {
  const { dataDir, ops } = job;
  const changes = await examineChanges(job, swap);
  const main = changes.find((change) => change.path === swap.mainFile);
  const isDue = changes.some((change) => change.state === 'before');
  // The main file is blocked and put back even if its content stays the same.
  if (isDue && main?.state === 'after') {
    if (main.kind !== 'remove') await checkStaged(job, main.path, swap);
    main.state = 'before';
  }
  // Copying to another filesystem takes time and space, so all of it is done before the first rename.
  const staged = new Map<string, string>();
  for (const { path: below, kind, state } of changes)
    if (state === 'before' && kind !== 'remove') staged.set(below, await moveToTargetFilesystem(job, below));
  if (isDue) checkNotInUse(dataDir, job.world);
  if (isDue && main !== undefined) {
    makeParentDirectories(job, path.dirname(main.path));
    blockStart(job, main.path);
  }
  for (const { path: below, state } of changes) {
    const [live, built] = [path.join(dataDir, below), staged.get(below)];
    if (built !== undefined) {
      makeParentDirectories(job, path.dirname(below));
      renameDurably(ops, built, live);
    } else if (state === 'before') ops.unlink(live);
    // An interrupted run may have renamed or removed the file without syncing the directory.
    if (ops.facts(path.dirname(live)) !== null) syncPath(ops, path.dirname(live));
  }
  removeEmptied(job, swap, changes);
}

/** Puts the changes in the order of the swap, and finds out which of them are done. */
async function examineChanges(job: RecoveryJob, swap: FileSwap) {
  const isMain = (change: { readonly path: string }): boolean => change.path === swap.mainFile;
  const ordered = swap.changes.filter((change) => !isMain(change));
  if (swap.mainFile !== null) ordered.push(swap.changes.find(isMain) ?? { path: swap.mainFile, kind: 'replace' });
  const changes = await Promise.all(
    ordered.map(async (change) => ({ ...change, state: await fileState(job, change.path, swap) })),
  );
  const unexpected = changes.filter((change) => change.state === 'other').map((change) => change.path);
  if (unexpected.length > 0)
    throw movedOnError(
      job,
      `${unexpected.join(', ')}: neither the original nor the result of the plan`,
      'Nothing more was changed. Find out what wrote to the directory',
      unexpected,
    );
  return changes;
}

/** Removes the directories that the changes have left empty. */
function removeEmptied(job: RecoveryJob, swap: FileSwap, changes: FileSwap['changes']): void {
  const { dataDir, ops } = job;
  const left = swap.after.map((file) => file.path);
  for (const below of emptiedBy(changes, left)) {
    const directory = path.join(dataDir, below);
    if (swap.directories?.has(below) || job.mounts.includes(below)) continue;
    if (ops.facts(directory) === null || ops.list(directory).length > 0) continue;
    ops.removeDirectory(directory);
    syncPath(ops, path.dirname(directory));
  }
}

async function fileState(job: RecoveryJob, file: string, swap: FileSwap): Promise<'before' | 'after' | 'other'> {
  const now = await hashIfPresent(path.join(job.dataDir, file), job.ops);
  if (now === digestIn(swap.after, file)) return 'after';
  if (now !== digestIn(swap.before, file) && !(file === swap.mainFile && now === START_BLOCKER_SHA256)) return 'other';
  await checkStaged(job, file, swap);
  return 'before';
}

function digestIn(files: readonly TreeFile[], file: string): string | null {
  return files.find((known) => known.path === file)?.sha256 ?? null;
}

/** @throws {PartialError} When the new version of a file is missing, or is not what was built. */
async function checkStaged(job: RecoveryJob, file: string, swap: FileSwap): Promise<void> {
  const after = digestIn(swap.after, file);
  const staged = findStaged(job, file) ?? path.join(job.staging, file);
  if (after === null || (await hashIfPresent(staged, job.ops)) === after) return;
  throw new PartialError(
    `${staged}, which should be swapped in, has changed since it was built`,
    'Undo the plan first',
    { next: [withFlags(job.undo, { execute: true })] },
  );
}

/** Creates the directories that a new file needs, with the owner and mode that they have in the build. */
export function makeParentDirectories(job: Site, below: string): void {
  const { dataDir, staging, ops } = job;
  const directory = path.join(dataDir, below);
  if (ops.facts(directory) !== null) return;
  if (below !== '.') makeParentDirectories(job, path.dirname(below));
  makeDirectories(ops, directory, 0o700);
  const built = ops.facts(path.join(staging, below));
  if (built !== null) keepOwner(directory, built, ops);
}

async function hashIfPresent(file: string, ops: FileOps): Promise<string | null> {
  const facts = ops.facts(file);
  if (facts === null) return null;
  return facts.kind === 'file' ? (await hashFile(file, ops)).sha256 : 'not a file';
}

/**
 * Release 0.1.0 exchanged a whole directory with two renames. Only the middle of that differs from a swap of files, so
 * its finished applies are undone like any other.
 */
export function isInDirectorySwap(plan: RecoveryPlan, { state, swapStarted, byFile, undo }: PlanProgress): boolean {
  if (state === 'undoing') return undo?.manner.kind === 'directory';
  return state === 'applying' && swapStarted && !byFile && plan.swap.kind === 'directory';
}

/** How far the swap of an apply has got: `before` while all built files are still staged, `partly` while some are. */
export function swapState(job: LocatedPlan): 'before' | 'partly' | 'after' {
  const { plan, dataDir, ops } = job;
  const { changes } = plan;
  if (isBlocked(job, job.blocked)) return 'partly';
  const waits = changes.filter(
    ({ path: file, kind }) =>
      (kind === 'remove' ? ops.facts(path.join(dataDir, file)) : findStaged(job, file)) !== null,
  );
  return waits.length === 0 ? 'after' : waits.length === changes.length ? 'before' : 'partly';
}

/**
 * Whether the swap of an unfinished apply is done, even if a server has written to the result since.
 * @throws {PartialError} If the built files are gone and were not swapped in, for example to free space.
 */
export async function isSwapped(job: RecoveryJob, after: readonly TreeFile[]): Promise<boolean> {
  const { shortId, dataDir, staging, ops } = job;
  if (swapState(job) !== 'after') return false;
  // Until the run has finished, a swap leaves the staging directory.
  if (ops.facts(staging) !== null || (await hasExactFiles(dataDir, after, ops))) return true;
  throw new PartialError(
    `what plan ${shortId} had built in ${staging} is gone before it was swapped in`,
    'Undo the plan, then apply it again',
    { next: [withFlags(job.undo, { execute: true })] },
  );
}

/**
 * Checks that the backup holds what is about to leave the directory. A server that ran in between may have changed a
 * file without changing its size. Files that are swapped one by one are compared at that moment instead.
 * @throws {DriftError} `data-moved-on`.
 */
export async function refuseMovedOn(job: RecoveryJob): Promise<void> {
  const { plan, shortId, dataDir } = job;
  const isUntouched = plan.swap.kind === 'directory' && swapState(job) === 'before';
  const changing = new Set(isUntouched ? [] : plan.changes.map((change) => change.path));
  const unexpected = differences(plan.files, await filesNow(job))
    .map((row) => row.path)
    .filter((file) => !changing.has(file) && !(file === job.blocked && isBlocked(job, file)));
  if (unexpected.length === 0) return;
  throw movedOnError(
    job,
    `${dataDir} has changed since the result of plan ${shortId} was built: ${listFirstFew(unexpected)}`,
    'Nothing was changed. A server wrote to it after the backup was made. Abandon this plan, then pick and plan again',
    unexpected,
  );
}
