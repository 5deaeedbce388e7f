import path from 'node:path';
import { DriftError, RefusedError } from '../../../errors.ts';
import { makeDirectories, removeTree, syncPath } from '../../../system/durable.ts';
import { differences, type TreeFile } from '../../../system/tree.ts';
import type { UndoReport } from '../../../model/apply-report.ts';
import { type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { type Backup, dressTree, restoreFrom, verifyBackup } from './backup.ts';
import { filesNow, holds } from './build.ts';
import { Journal, type JournalState, type UndoManner, type UndoStepId } from './journal.ts';
import { refuseOther } from './look.ts';
import { notInUse } from './place-checks.ts';
import { asOnlyRun, Checks, type Found, type Prepared, refuse, Run, stepOf } from './run-steps.ts';
import { restoreAndSetAside } from './set-aside.ts';
import { removeOtherStaging, removeStaging } from './staged.ts';
import { isBlocked } from './block-start.ts';
import { swapDirectory, swapFiles, swapState } from './swap.ts';
import { type ApplyOptions, filesOf, freeName, MOVED_ON, movedOn, someOf } from './workplace.ts';
import { type Job, jobOf, type LocalWorld, REAL_WORLD } from './world.ts';
import { commandText } from '../../../model/command.ts';
import { undoCommand } from '../commands.ts';

const STEPS: readonly UndoStepId[] = ['check', 'restore'];

/**
 * Checks everything an undo depends on, and returns what it would do, what blocks it, and the undo itself: the original
 * content, names, modes, owners and times, from the verified backup, built aside and swapped by rename. The next run
 * finishes one that was cut off. The run throws:
 * @throws {RefusedError} Nothing to undo, or a server runs. @throws {DriftError} `data-moved-on`.
 * @throws {CorruptDataError} The backup is damaged.
 */
export async function prepareUndo(
  plan: RecoveryPlan,
  options: ApplyOptions,
  world: LocalWorld = REAL_WORLD,
): Promise<Prepared<UndoReport>> {
  const job = jobOf(plan, options, world);
  const looked = await lookBeforeUndo(job);
  return {
    preview: previewOf(job, looked),
    errors: looked.checks.errors,
    async run(onStep) {
      refuse(looked.checks);
      return asOnlyRun(job.work, world, async () => {
        const run = new UndoRun('undo', job, onStep);
        run.endGap();
        // The lock keeps it so from here on, and the swap of the apply may just have been finished.
        const now = await lookBeforeUndo(job);
        refuse(now.checks);
        return run.go(now, previewOf(job, now));
      });
    },
  };
}

/** Checks, and undoes if nothing blocks it. */
export async function undoPlan(plan: RecoveryPlan, options: ApplyOptions, world?: LocalWorld): Promise<UndoReport> {
  return (await prepareUndo(plan, options, world)).run();
}

function previewOf({ plan, dataDir }: Job, { checks, manner, isUndone }: UndoLook): UndoReport {
  return {
    planId: plan.planId,
    state: isUndone ? 'already-undone' : 'preview',
    dataDir,
    // With nothing to swap back there is nothing to check and restore.
    steps: manner === null && checks.errors.length === 0 ? [] : STEPS.map((id) => stepOf(id, 'not-started')),
    setAside: manner?.setAside ?? null,
    ...checks.report,
  };
}

class UndoRun extends Run<LocalWorld> {
  /** While the data directory is absent there is nothing to restore: the swap of the apply is finished first. */
  endGap(): void {
    const { job, state } = this;
    const { swap } = job;
    if (state.state === 'applying' && state.swapStarted && swap.kind === 'directory' && swapState(job) === 'gap')
      swapDirectory(job, swap);
  }

  async go({ manner, found, isUndone }: UndoLook, preview: UndoReport): Promise<UndoReport> {
    const { undo } = this.state;
    const { plan, ops, work, options } = this.job;
    const { overrides } = options;
    if (manner !== null) {
      await this.step('check', async () => {
        await this.wholeBackup();
        return { detail: `${filesOf(plan.files.length)} of the backup, sha256 equal` };
      });
      // What the apply had moved away has its copy in the backup.
      if (JSON.stringify(manner) !== JSON.stringify(undo?.manner)) {
        this.removeLeft();
        this.note({ event: 'undo', manner, from: found, overrides });
      }
      await this.restore(await this.wholeBackup(), manner, found);
    }
    if (!isUndone) this.note({ event: 'undone', ...(manner === null && overrides.length > 0 ? { overrides } : {}) });
    this.removeLeft();
    syncPath(ops, work);
    return { ...preview, state: isUndone ? 'already-undone' : undo === null ? 'undone' : 'resumed', ...this.soFar };
  }

  private async restore(backup: Backup, manner: UndoManner, found: readonly TreeFile[]): Promise<void> {
    const { plan, dataDir, ops, world } = this.job;
    notInUse(dataDir, world);
    await this.step('restore', async () => {
      if (manner.kind === 'directory') await this.restoreDirectory(backup, manner, found);
      else if (manner.setAside === null) await this.restoreFiles(backup, found);
      else await restoreAndSetAside(this.job, backup, manner.setAside);
      if (!(await holds(dataDir, plan.files, ops)))
        throw new DriftError(
          MOVED_ON,
          `${dataDir} is not what was restored: something writes to it`,
          `Find out what, stop it, and run this again with --override ${MOVED_ON}`,
        );
      // This changes the times of directories, so it comes before they are restored.
      removeOtherStaging(this.job);
      dressTree(dataDir, backup.manifest.entries, ops);
      return { detail: `${filesOf(plan.files.length)} as they were, sha256 equal` };
    });
  }

  /** The apply in reverse order: cut off anywhere, it leaves what an apply cut off at that file leaves. */
  private async restoreFiles(backup: Backup, before: readonly TreeFile[]): Promise<void> {
    const { plan, blocked } = this.job;
    const reverse = { create: 'remove', remove: 'create', replace: 'replace' } as const;
    const changes = plan.changes.toReversed().map(({ path: file, kind }) => ({ path: file, kind: reverse[kind] }));
    const wanted = changes.filter((change) => change.kind !== 'remove').map((change) => change.path);
    await restoreFrom(this.job, backup, blocked === null ? wanted : [...wanted, blocked]);
    const directories = new Set(backup.manifest.entries.map((entry) => entry.path));
    await swapFiles(this.job, { changes, before, after: plan.files, directories, mainFile: blocked });
  }

  /** Finishes an undo that an earlier version began. */
  private async restoreDirectory(backup: Backup, manner: UndoManner, found: readonly TreeFile[]): Promise<void> {
    const { dataDir, away, ops } = this.job;
    const { path: part, setAside } = manner;
    // Once the present directory is away, the staged one is whole: it is never built anew in the gap.
    if (ops.facts(setAside ?? away) === null) {
      await this.refuseWrites(manner, found);
      await restoreFrom(this.job, backup, [part]);
      // That may have taken long enough for a server to start, write and stop.
      await this.refuseWrites(manner, found);
      // If all of it was moved away by hand, an empty directory is swapped out.
      makeDirectories(ops, path.join(dataDir, part), 0o700);
    }
    swapDirectory(this.job, manner);
  }

  /** @throws {DriftError} `data-moved-on` where the present data would not be kept. */
  private async refuseWrites({ setAside }: UndoManner, found: readonly TreeFile[]): Promise<void> {
    const { dataDir, ops } = this.job;
    if (setAside !== null || (await holds(dataDir, found, ops))) return;
    throw new DriftError(
      MOVED_ON,
      `${dataDir} has changed since this undo was begun`,
      `Writes accepted since would be lost. To go back anyway, and keep what is there now: --override ${MOVED_ON}`,
    );
  }

  private removeLeft(): void {
    removeStaging(this.job);
    removeTree(this.job.ops, this.job.away);
  }
}

/** How the original comes back, and from what. */
interface Way {
  readonly detail: Found;
  /** Null when there is nothing on the disk to swap back. */
  readonly manner: UndoManner | null;
  /** All files as they are now; left out where nothing is swapped back. */
  readonly found?: readonly TreeFile[];
}

type UndoLook = Awaited<ReturnType<typeof lookBeforeUndo>>;

/** All checks, for the preview as for the run. Nothing is created. */
async function lookBeforeUndo(job: Job) {
  const { plan, dataDir, ops, world } = job;
  const journal = Journal.read(job.journal, ops);
  const begun = journal.stateOf(plan.planId);
  const isUndone = begun.state === 'undone';
  const checks = new Checks(world);
  let way: Way = { detail: '', manner: null };
  if (await checks.add('journal', () => lastBegun(job, begun, journal))) {
    await checks.add('in use', () => notInUse(dataDir, world));
    await checks.add(isUndone ? 'result' : 'files', async () => {
      way = isUndone ? await lookUndone(job) : await wayBack(job, begun);
      return way.detail;
    });
  }
  const { manner, found = [] } = way;
  // A preview must not promise what the backup cannot keep.
  if (checks.errors.length === 0 && manner !== null)
    await checks.add('backup', async () => {
      const { path: kept } = await verifyBackup(begun.backup, plan.planId, ops);
      return `the backup in ${kept} is whole`;
    });
  return { checks, manner, isUndone: isUndone && checks.errors.length === 0, found };
}

function lastBegun(job: Job, begun: JournalState, journal: Journal): Found {
  const { shortId } = job;
  const { state } = begun;
  refuseOther(job, begun);
  if (state === 'planned')
    throw new RefusedError(
      'nothing-to-undo',
      `plan ${shortId} was never applied to ${job.dataDir}`,
      `${commandText('recover undo')} alone lists what can be undone. ` +
        'If the disk was moved or mounted elsewhere, name the data directory with --data',
    );
  const later = state === 'undone' ? null : journal.otherThan(job.plan.planId);
  if (later !== null)
    throw new RefusedError(
      'other-plan',
      `plan ${shortPlanId(later)} came after ${shortId} on this directory`,
      'Undo that first',
      { next: [undoCommand(later)] },
    );
  return state === 'undoing' ? 'an undo was cut off, and continues' : '';
}

async function lookUndone({ plan, shortId, dataDir, ops }: Job): Promise<Way> {
  if (await holds(dataDir, plan.files, ops))
    return { detail: 'every file is as it was before the apply', manner: null };
  const problem = `plan ${shortId} was undone, and ${dataDir} has changed since`;
  throw new DriftError(MOVED_ON, problem, 'There is nothing left to undo');
}

/** @throws {DriftError} `data-moved-on` when writes would be lost, or something is in the way that is not ours. */
async function wayBack(job: Job, begun: JournalState): Promise<Way> {
  const { plan, shortId, dataDir, work, options, world, ops } = job;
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
    return lookUntouched(job);
  const manner: UndoManner = { kind: 'files', path: '', setAside: null };
  if (swapped === 'gap')
    return { detail: 'the exchange of the apply was cut off half-way: it is finished first, then undone', manner };
  const found = await filesNow(job);
  const blocker = isBlocked(job, job.blocked) ? job.blocked : null;
  const moved = movedFiles(plan, begun, found).filter((file) => file !== blocker);
  if (moved.length === 0) {
    const all = `${found.length} of ${found.length} files as the apply left them`;
    const some = 'every file is from before the apply or from it';
    return { detail: begun.state === 'applied' ? all : some, manner, found };
  }
  if (isLifted) return { detail: `${filesOf(moved.length)} changed since the apply: ${kept}`, manner: aside, found };
  if (begun.state === 'applied' && (await world.hasWritesSince(dataDir, plan)) === false)
    return { detail: `a server opened it since the apply and took no write; ${kept}`, manner: aside, found };
  throw movedOn(
    job,
    `${dataDir} has changed since plan ${shortId} was applied: ${someOf(moved)}`,
    `Writes accepted since would be lost. To go back anyway: --override ${MOVED_ON}; then ${kept}`,
    moved,
  );
}

/** The apply was cut off before it swapped anything: abandoning it loses nothing, and others' writes stay. */
async function lookUntouched(job: Job): Promise<Way> {
  const { plan, shortId, dataDir, options } = job;
  const rows = await oddNow(job);
  const odd = rows.map((row) => `${row.path} ${row.what}`);
  const few = someOf(odd, '; ');
  const cutOff = 'the apply was cut off before it changed anything';
  const count = plan.files.length;
  if (odd.length === 0) return { detail: `${cutOff}: ${count} of ${count} files as the plan found them`, manner: null };
  if (options.overrides.includes(MOVED_ON))
    return { detail: { ok: null, detail: `${cutOff}, and what differs stays as it is: ${few}` }, manner: null };
  throw movedOn(
    job,
    `${dataDir} is not as plan ${shortId} found it, and ${cutOff}: ${few}`,
    'Something else wrote there, a server perhaps. There is nothing to undo, and nothing was changed. ' +
      `To abandon the plan and keep the data: --override ${MOVED_ON}; then pick and plan again`,
    rows.map((row) => row.path),
  );
}

/** What is not as the plan found it. Whatever has no fingerprint, such as a link, was not there either. */
async function oddNow(job: Job): Promise<ReturnType<typeof differences>> {
  const { plan, dataDir, ops } = job;
  if (ops.facts(dataDir)?.kind !== 'directory') return [{ path: dataDir, what: 'is not a directory' }];
  try {
    return differences(plan.files, await filesNow(job));
  } catch (error) {
    if (error instanceof RefusedError) return [{ path: dataDir, what: `cannot be compared (${error.message})` }];
    throw error;
  }
}

/** Files that are neither as before the apply nor as it left them. An apply that was cut off leaves some of each. */
function movedFiles(plan: RecoveryPlan, { state, result }: JournalState, found: readonly TreeFile[]): string[] {
  const differing = (files: readonly TreeFile[]): string[] => differences(files, found).map((row) => row.path);
  const sinceAfter = differing(result ?? []);
  const sinceBefore = state === 'applied' ? sinceAfter : differing(plan.files);
  return sinceAfter.filter((file) => sinceBefore.includes(file));
}
