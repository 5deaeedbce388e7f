import path from 'node:path';
import { PartialError } from '../../../errors.ts';
import { withFlags } from '../../../model/command.ts';
import type { FileChange } from '../../../model/plan.ts';
import { keepOwner } from '../../../system/copy.ts';
import { makeDirectories, renameDurably, syncPath } from '../../../system/durable.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import { START_BLOCKER_SHA256 } from '../../../system/start-blocker.ts';
import { differences, hashFile, type TreeFile } from '../../../system/tree.ts';
import { emptiedBy, filesNow, hasExactFiles } from './build.ts';
import type { UndoManner } from './journal.ts';
import { checkNotInUse } from './place-checks.ts';
import { blockStart, findStaged, isBlocked, moveToTargetFilesystem, type Site } from './staged.ts';
import { listFirstFew, movedOnError } from './work-area.ts';
import type { LocatedPlan, RecoveryJob } from './world.ts';

/** What is swapped file by file. `before` and `after` list the whole data directory. */
export interface FileSwap {
  readonly changes: readonly Pick<FileChange, 'path' | 'kind'>[];
  readonly before: readonly TreeFile[];
  readonly after: readonly TreeFile[];
  /** Directories that stay though nothing is left in them. */
  readonly directories?: ReadonlySet<string>;
  /**
   * Where the files only work together: the start blocker replaces this one first, and its new version comes last.
   * Null if a server may start after each rename.
   */
  readonly mainFile: string | null;
}

/**
 * Renames each changed file over, in order, durable one by one; after a cut-off run, those that are still old.
 * @throws {RefusedError} `process-running`: what a server writes to a file that was swapped out would be lost.
 * @throws {DriftError} `data-moved-on`, before anything is touched, when a file is neither the old nor the new one.
 */
export async function swapFiles(job: RecoveryJob, swap: FileSwap): Promise<void> {
  const { dataDir, ops } = job;
  const isMain = (change: { readonly path: string }): boolean => change.path === swap.mainFile;
  const ordered = swap.changes.filter((change) => !isMain(change));
  if (swap.mainFile !== null) ordered.push(swap.changes.find(isMain) ?? { path: swap.mainFile, kind: 'replace' });
  const changes = await Promise.all(
    ordered.map(async (change) => ({ ...change, state: await fileState(job, change.path, swap) })),
  );
  const odd = changes.filter((change) => change.state === 'other').map((change) => change.path);
  if (odd.length > 0)
    throw movedOnError(
      job,
      `${odd.join(', ')}: neither as before the exchange nor as after it`,
      'Something wrote to the directory in between: nothing more was changed. Find out what',
      odd,
    );
  const main = changes.find(isMain);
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
    // A run that was cut off may have renamed or removed it without making that durable.
    if (ops.facts(path.dirname(live)) !== null) syncPath(ops, path.dirname(live));
  }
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
    `${staged}, which was to be swapped in, is not as it was built`,
    'Bring the original back first',
    { next: [withFlags(job.undo, { execute: true })] },
  );
}

/** Directories that the new file needs, as they were built. */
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

/** Without `setAside` the present directory goes where an apply moves it. */
type DirectorySwap = Pick<UndoManner, 'path'> & Partial<UndoManner>;

/**
 * How far a swap of directories got, from what lies where. In the `gap` there is no data directory. `foreign`: another
 * one was created in the gap, as by a supervised server that was restarted.
 */
function directoryState(
  { dataDir, staging, away, ops }: LocatedPlan,
  { path: part, setAside }: DirectorySwap,
): 'before' | 'gap' | 'after' | 'foreign' {
  if (ops.facts(path.join(staging, part)) === null) return 'after';
  if (ops.facts(setAside ?? away) === null) return 'before';
  return ops.facts(path.join(dataDir, part)) === null ? 'gap' : 'foreign';
}

/**
 * Finishes a swap that an earlier version began: a whole directory for the one that was built, by two renames. After a
 * crash between them there is no data directory, and this is the first thing to finish.
 * @throws {RefusedError} `process-running`, before the first one.
 * @throws {DriftError} `data-moved-on` when another directory has appeared in its place.
 */
export function swapDirectory(job: RecoveryJob, swap: DirectorySwap): void {
  const { ops } = job;
  const [live, staged] = [path.join(job.dataDir, swap.path), path.join(job.staging, swap.path)];
  const away = swap.setAside ?? job.away;
  const state = directoryState(job, swap);
  if (state === 'foreign')
    throw movedOnError(
      job,
      `a new ${live} has appeared in the middle of the exchange`,
      'A server was started meanwhile, and began with nothing. Stop it, check what it wrote, and move that away: ' +
        `mv ${live} ${live}.empty; then run this again`,
    );
  if (state === 'before') {
    checkNotInUse(job.dataDir, job.world);
    renameDurably(ops, live, away);
  }
  // The last rename may have been made by a run that was cut off before it was durable.
  else
    for (const directory of [path.dirname(live), path.dirname(state === 'gap' ? away : staged)])
      if (ops.facts(directory) !== null) syncPath(ops, directory);
  if (state !== 'after') renameDurably(ops, staged, live);
}

/** How far the swap of an apply got: `before` while all that was built still waits, `partly` while some of it does. */
export function swapState(job: LocatedPlan): ReturnType<typeof directoryState> | 'partly' {
  const { plan, swap, dataDir, ops } = job;
  const { changes } = plan;
  if (swap.kind === 'directory') return directoryState(job, swap);
  if (isBlocked(job, job.blocked)) return 'partly';
  const waits = changes.filter(
    ({ path: file, kind }) =>
      (kind === 'remove' ? ops.facts(path.join(dataDir, file)) : findStaged(job, file)) !== null,
  );
  return waits.length === 0 ? 'after' : waits.length === changes.length ? 'before' : 'partly';
}

/**
 * Whether the swap of an unfinished apply is done, whatever a server has written to the result since.
 * @throws {PartialError} When what was built is gone and was not swapped in: removed to free space, for example.
 */
export async function isSwapped(job: RecoveryJob, after: readonly TreeFile[]): Promise<boolean> {
  const { swap, shortId, dataDir, staging, away, ops } = job;
  if (swapState(job) !== 'after') return false;
  // A swap leaves the old directory, or the one where the files were built, until the run has finished.
  const traces = swap.kind === 'directory' ? [away, path.join(dataDir, swap.path)] : [staging];
  if (traces.every((trace) => ops.facts(trace) !== null) || (await hasExactFiles(dataDir, after, ops))) return true;
  throw new PartialError(
    `what plan ${shortId} had built in ${staging} is gone before it was swapped in`,
    'Bring back what was there, then apply again',
    { next: [withFlags(job.undo, { execute: true })] },
  );
}

/**
 * The backup must hold what is about to leave the directory: a server that ran in between may have left files of equal
 * length. Files that are swapped one by one are compared at that moment.
 * @throws {DriftError} `data-moved-on`.
 */
export async function refuseMovedOn(job: RecoveryJob): Promise<void> {
  const { plan, swap, shortId, dataDir } = job;
  // With the old directory away there is nothing left that a server could have written to.
  if (swap.kind === 'directory' && directoryState(job, swap) !== 'before') return;
  const isUntouched = plan.swap.kind === 'directory' && swapState(job) === 'before';
  const changing = new Set(isUntouched ? [] : plan.changes.map((change) => change.path));
  const odd = differences(plan.files, await filesNow(job))
    .map((row) => row.path)
    .filter((file) => !changing.has(file) && !(file === job.blocked && isBlocked(job, file)));
  if (odd.length === 0) return;
  throw movedOnError(
    job,
    `${dataDir} has changed since the result of plan ${shortId} was built: ${listFirstFew(odd)}`,
    'A server wrote to it, and no backup has that. Nothing was changed: abandon this plan, then pick and plan again',
    odd,
  );
}
