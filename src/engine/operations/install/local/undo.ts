import path from 'node:path';
import { DriftError, RefusedError } from '../../../errors.ts';
import { counted } from '../../../model/measure-words.ts';
import { oldReleaseError } from '../../../model/old-release.ts';
import { type FileChange, type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { keepOwner } from '../../../system/copy.ts';
import { makeDirectories, removeTree, renameDurably, syncPath } from '../../../system/durable.ts';
import { differences, listTree, type TreeFile } from '../../../system/tree.ts';
import { restoreFrom, restoreMetadata, type VerifiedBackup, verifyBackup } from '../backup.ts';
import { filesNow, hasExactFiles, syncTree } from '../build.ts';
import type { DataToUndo, Restoration } from '../data-site.ts';
import { Journal, type PlanProgress, type UndoManner } from '../journal.ts';
import { checkNotInUse } from '../place-checks.ts';
import { undoCommand } from '../plan/commands.ts';
import { Run, withRunLock } from '../run-steps.ts';
import {
  copyVerified,
  isBlocked,
  keepAndBlock,
  moveToTargetFilesystem,
  removeOtherStaging,
  removeStaging,
  tryLink,
} from '../staged.ts';
import { isInDirectorySwap, makeParentDirectories, swapFiles, swapState } from '../swap.ts';
import { freeName, listFirstFew, MOVED_ON, movedOnError } from '../work-area.ts';
import type { LocalWorld, RecoveryJob } from '../world.ts';
import { refuseOtherPlanWithSameId } from './checks.ts';

export function examineLocalUndo(job: RecoveryJob): DataToUndo {
  const { plan, dataDir, ops, world } = job;
  const journal = Journal.read(job.journal, ops);
  const begun = journal.stateOf(plan.planId);
  if (isInDirectorySwap(plan, begun)) throw oldReleaseError(`the interrupted swap of plan ${job.shortId}`);
  return {
    dataDir,
    state: begun.state,
    undo: job.undo,
    steps: ['check', 'restore'],
    rechecksUndone: true,
    checkUnused: () => checkNotInUse(dataDir, world),
    checkIsLatestPlan: () => checkIsLatestPlan(job, begun, journal),
    chooseRestoration: () => chooseRestoration(job, begun),
    examineAgain: async () => examineLocalUndo(job),
    whileLocked: (work) => withRunLock(job.work, world, work),
  };
}

async function chooseRestoration(job: RecoveryJob, begun: PlanProgress): Promise<Restoration> {
  const method = begun.state === 'undone' ? await checkStillUndone(job) : await chooseUndoMethod(job, begun);
  const swapsFiles = method.manner !== null;
  const setAside = method.manner?.setAside ?? null;
  return {
    found: method.detail,
    swapsFiles,
    setAside,
    async checkBackup() {
      if (!swapsFiles) return '';
      const backup = await verifyBackup(begun.backup, job.plan.planId, job.ops);
      return `the backup in ${backup.path} is intact`;
    },
    async run(onStep) {
      const run = new UndoRun('undo', job, onStep);
      await run.execute(method);
      return { setAside, ...run.soFar };
    },
  };
}

class UndoRun extends Run<LocalWorld> {
  async execute({ manner, found = [] }: UndoMethod): Promise<void> {
    const { undo, state } = this.state;
    const isUndone = state === 'undone';
    const { plan, ops, work, options } = this.job;
    const { overrides } = options;
    if (manner !== null) {
      await this.step('check', async () => {
        await this.verifiedBackup();
        return { detail: `${counted(plan.files.length, 'file')} of the backup, sha256 equal` };
      });
      if (JSON.stringify(manner) !== JSON.stringify(undo?.manner)) {
        removeStaging(this.job);
        this.note({ event: 'undo', manner, from: found, overrides });
      }
      await this.restore(await this.verifiedBackup(), manner, found);
    }
    if (!isUndone) this.note({ event: 'undone', ...(manner === null && overrides.length > 0 ? { overrides } : {}) });
    removeStaging(this.job);
    syncPath(ops, work);
  }

  private async restore(backup: VerifiedBackup, manner: UndoManner, found: readonly TreeFile[]): Promise<void> {
    const { plan, dataDir, ops, world } = this.job;
    checkNotInUse(dataDir, world);
    await this.step('restore', async () => {
      if (manner.setAside === null) await this.restoreFiles(backup, found);
      else await restoreAndSetAside(this.job, backup, manner.setAside);
      if (!(await hasExactFiles(dataDir, plan.files, ops)))
        throw new DriftError(
          MOVED_ON,
          `${dataDir} is not what was restored: something writes to it`,
          `Stop whatever is writing, and run this again with --override ${MOVED_ON}`,
        );
      // This changes the times of directories, so it comes before they are restored.
      removeOtherStaging(this.job);
      restoreMetadata(dataDir, backup.manifest.entries, ops);
      return { detail: `${counted(plan.files.length, 'file')} as they were, sha256 equal` };
    });
  }

  /**
   * Reverses the apply's order, so that an interrupted undo leaves a state that an interrupted apply could also leave.
   */
  private async restoreFiles(backup: VerifiedBackup, before: readonly TreeFile[]): Promise<void> {
    const { plan, blocked } = this.job;
    const reverse = { create: 'remove', remove: 'create', replace: 'replace' } as const;
    const changes = plan.changes.toReversed().map(({ path: file, kind }) => ({ path: file, kind: reverse[kind] }));
    const wanted = changes.filter((change) => change.kind !== 'remove').map((change) => change.path);
    await restoreFrom(this.job, backup, blocked === null ? wanted : [...wanted, blocked]);
    const directories = new Set(backup.manifest.entries.map((entry) => entry.path));
    await swapFiles(this.job, { changes, before, after: plan.files, directories, mainFile: blocked });
  }
}

/** How the original data is restored. */
interface UndoMethod {
  readonly detail: Restoration['found'];
  /** Null when there is nothing on the disk to swap back. */
  readonly manner: UndoManner | null;
  /** The current files. They are left out if nothing is swapped back. */
  readonly found?: readonly TreeFile[];
}

function checkIsLatestPlan(job: RecoveryJob, begun: PlanProgress, journal: Journal): void {
  const { shortId } = job;
  const { state } = begun;
  refuseOtherPlanWithSameId(job, begun);
  const later = state === 'undone' ? null : journal.otherThan(job.plan.planId);
  if (later !== null)
    throw new RefusedError(
      'other-plan',
      `plan ${shortPlanId(later)} came after ${shortId} on this directory`,
      'Undo that first',
      { next: [undoCommand(later)] },
    );
}

async function checkStillUndone({ plan, shortId, dataDir, ops }: RecoveryJob): Promise<UndoMethod> {
  if (await hasExactFiles(dataDir, plan.files, ops))
    return { detail: 'every file is as it was before the apply', manner: null };
  const problem = `plan ${shortId} was undone, and ${dataDir} has changed since`;
  throw new DriftError(MOVED_ON, problem, 'There is nothing left to undo');
}

/** @throws {DriftError} `data-moved-on` if the apply changed nothing, and something else has changed the files. */
async function chooseUndoMethod(job: RecoveryJob, begun: PlanProgress): Promise<UndoMethod> {
  const { plan, shortId, dataDir, work, options, ops } = job;
  const isLifted = options.overrides.includes(MOVED_ON);
  const setAside = freeName(path.join(work, `set-aside-${shortId}`), ops);
  const aside: UndoManner = { kind: 'files', path: '', setAside };
  const kept = `what is there now is kept in ${setAside}`;
  if (begun.undo !== null) {
    const { manner, from: found } = begun.undo;
    return manner.setAside === null && isLifted
      ? { detail: kept, manner: aside, found }
      : { detail: '', manner, found };
  }
  const swapped = begun.state === 'applying' ? swapState(job) : 'after';
  if (!begun.swapStarted || (swapped === 'before' && ops.facts(dataDir)?.kind === 'directory'))
    return checkUntouched(job);
  const manner: UndoManner = { kind: 'files', path: '', setAside: null };
  const found = await filesNow(job);
  const blocker = isBlocked(job, job.blocked) ? job.blocked : null;
  const moved = movedFiles(plan, begun, found).filter((file) => file !== blocker);
  if (moved.length === 0) {
    const all = `${found.length} of ${found.length} files as the apply left them`;
    const some = 'every file is from before the apply or from it';
    return { detail: begun.state === 'applied' ? all : some, manner, found };
  }
  return { detail: { files: moved, differFrom: 'result', readableIn: dataDir, kept }, manner: aside, found };
}

/** For an apply that stopped before its swap. Abandoning it loses nothing, and later writes are kept. */
async function checkUntouched(job: RecoveryJob): Promise<UndoMethod> {
  const { plan, shortId, dataDir, options } = job;
  const rows = await differencesFromPlan(job);
  const unexpected = rows.map((row) => `${row.path} ${row.what}`);
  const few = listFirstFew(unexpected, '; ');
  const interrupted = 'the apply was interrupted before it changed anything';
  const count = plan.files.length;
  if (unexpected.length === 0)
    return { detail: `${interrupted}: ${count} of ${count} files as the plan found them`, manner: null };
  if (options.overrides.includes(MOVED_ON))
    return { detail: { ok: null, detail: `${interrupted}, and what differs stays as it is: ${few}` }, manner: null };
  throw movedOnError(
    job,
    `${dataDir} is not as plan ${shortId} found it, and ${interrupted}: ${few}`,
    'Something else wrote there, probably a server. There is nothing to undo, and nothing was changed. ' +
      `To abandon the plan and keep the data: --override ${MOVED_ON}; then pick and plan again`,
    rows.map((row) => row.path),
  );
}

/** Compares the files with the plan. Anything that cannot be fingerprinted, such as a link, counts as a difference. */
async function differencesFromPlan(job: RecoveryJob): Promise<ReturnType<typeof differences>> {
  const { plan, dataDir, ops } = job;
  if (ops.facts(dataDir)?.kind !== 'directory') return [{ path: dataDir, what: 'is not a directory' }];
  try {
    return differences(plan.files, await filesNow(job));
  } catch (error) {
    if (error instanceof RefusedError) return [{ path: dataDir, what: `cannot be compared (${error.message})` }];
    throw error;
  }
}

/** The files that match neither the original nor the result. An interrupted apply leaves a mix of those two. */
function movedFiles(plan: RecoveryPlan, { state, result }: PlanProgress, found: readonly TreeFile[]): string[] {
  const differing = (files: readonly TreeFile[]): string[] => differences(files, found).map((row) => row.path);
  const sinceAfter = differing(result ?? []);
  const sinceBefore = state === 'applied' ? sinceAfter : differing(plan.files);
  return sinceAfter.filter((file) => sinceBefore.includes(file));
}

/**
 * Restores the backup file by file, and keeps the current data as a complete data directory in `setAside`. The start
 * blocker is in place from before that copy is complete until the last file is restored, so the copy misses no write.
 * The next run finishes an interrupted one.
 */
async function restoreAndSetAside(job: RecoveryJob, backup: VerifiedBackup, setAside: string): Promise<void> {
  const { plan, dataDir, ops } = job;
  const mainFile = job.mainFile ?? plan.files[0]?.path ?? null;
  const isKept = ops.facts(setAside) !== null;
  if (!isKept || isBlocked(job, mainFile)) {
    const wanted = changesBack(job, await filesNow(job), mainFile).filter((change) => change.kind !== 'remove');
    const staged = wanted.map((change) => change.path);
    await restoreFrom(job, backup, staged);
    for (const file of staged) await moveToTargetFilesystem(job, file);
    if (!isKept) await keepPresent(job, setAside, mainFile, staged);
    else syncPath(ops, path.dirname(setAside));
    const before = await filesNow(job);
    const directories = new Set(backup.manifest.entries.map((entry) => entry.path));
    const changes = changesBack(job, before, mainFile);
    await swapFiles(job, { changes, before, after: plan.files, directories, mainFile });
  } else if (mainFile !== null && ops.facts(path.dirname(path.join(dataDir, mainFile))) !== null)
    syncPath(ops, path.dirname(path.join(dataDir, mainFile)));
  restoreDirectories(job, backup);
}

/** The changes that turn the current files into the original ones. They always include the main file. */
function changesBack({ plan }: RecoveryJob, present: readonly TreeFile[], mainFile: string | null) {
  const original = new Set(plan.files.map((file) => file.path));
  const files = new Set([...differences(plan.files, present).map((row) => row.path), ...(mainFile ? [mainFile] : [])]);
  return [...files].map((file): Pick<FileChange, 'path' | 'kind'> => ({
    path: file,
    kind: original.has(file) ? 'replace' : 'remove',
  }));
}

/** @param replaced Files that will leave the data directory: only those, and new ones, may be kept as hard links. */
async function keepPresent(job: RecoveryJob, setAside: string, mainFile: string | null, replaced: readonly string[]) {
  const { plan, dataDir, ops, world } = job;
  const part = `${setAside}.part`;
  const staying = new Set(plan.files.map((file) => file.path).filter((file) => !replaced.includes(file)));
  const keep = async (file: string): Promise<void> => {
    const from = path.join(dataDir, file);
    const to = path.join(part, file);
    makeDirectories(ops, path.dirname(to), 0o700);
    removeTree(ops, to);
    if (staying.has(file) || !tryLink(from, to, ops)) await copyVerified(from, to, null, ops);
  };
  checkNotInUse(dataDir, world);
  makeDirectories(ops, part, 0o700);
  if (mainFile !== null) {
    makeParentDirectories(job, path.dirname(mainFile));
    await keepAndBlock(job, mainFile, part);
  }
  for (const { path: below, facts } of [{ path: '', facts: ops.facts(dataDir) }, ...listTree(dataDir, ops)]) {
    if (facts === null || below === mainFile) continue;
    if (facts.kind === 'file') await keep(below);
    else {
      makeDirectories(ops, path.join(part, below), 0o700);
      keepOwner(path.join(part, below), facts, ops);
    }
  }
  syncTree(part, ops);
  renameDurably(ops, part, setAside);
}

/** Removes the empty directories that the server has created since, and restores those that it has removed. */
function restoreDirectories({ dataDir, mounts, ops }: RecoveryJob, { manifest }: VerifiedBackup): void {
  const original = manifest.entries.filter((entry) => entry.kind === 'directory').map((entry) => entry.path);
  for (const { path: below, facts } of listTree(dataDir, ops).toReversed()) {
    const directory = path.join(dataDir, below);
    if (facts.kind !== 'directory' || original.includes(below) || mounts.includes(below)) continue;
    if (ops.list(directory).length > 0) continue;
    ops.removeDirectory(directory);
    syncPath(ops, path.dirname(directory));
  }
  for (const below of original) makeDirectories(ops, path.join(dataDir, below), 0o700);
}
