import path from 'node:path';
import { counted } from '../../../model/measure-words.ts';
import { syncPath } from '../../../system/durable.ts';
import { makeBackup } from '../backup.ts';
import { hasExactFiles } from '../build.ts';
import type { BeforeSwap, DataToApply, SwapBegun } from '../data-site.ts';
import { type ApplyStepId, completedBackup, Journal, type PlanProgress } from '../journal.ts';
import {
  backupFor,
  checkDestinations,
  checkFreeSpace,
  checkNotInUse,
  estimateSpace,
  type SpaceEstimate,
} from '../place-checks.ts';
import { checkOthersAreDown } from '../preflight.ts';
import { reportedStep, Run, withRunLock } from '../run-steps.ts';
import { removeOtherStaging, removeStaging } from '../staged.ts';
import { isSwapped, refuseMovedOn, swapFiles } from '../swap.ts';
import { movedOnError } from '../work-area.ts';
import type { ApplyWorld, RecoveryJob } from '../world.ts';
import {
  filesAsPlanned,
  isOtherPlanWithSameId,
  memberAsPlanned,
  noOtherPlan,
  refuseOtherPlanWithSameId,
} from './checks.ts';

export function examineLocalApply(job: RecoveryJob<ApplyWorld>): DataToApply {
  const { plan, dataDir, world, ops } = job;
  const journal = Journal.read(job.journal, ops);
  const begun = journal.stateOf(plan.planId);
  let rooms: readonly SpaceEstimate[] = [];
  const beforeSwap: BeforeSwap = {
    name: 'before-swap',
    fetchFiles: () => Promise.resolve(true),
    checkDestinations: () => checkDestinations(job, begun),
    checkFiles: () => filesAsPlanned(job, begun),
    checkMember: (areFilesEqual) => memberAsPlanned(job, areFilesEqual),
    checkSpace({ isPlaced }) {
      rooms = estimateSpace(job, isPlaced ? begun : null);
      return checkFreeSpace(rooms);
    },
    checkNoOtherPlan: () => noOtherPlan(job, journal),
  };
  const swapBegun: SwapBegun = {
    name: 'swap-begun',
    check: 'result',
    checkSamePlan: () => refuseOtherPlanWithSameId(job, begun),
    isResultUntouched: async () => begun.result !== null && hasExactFiles(dataDir, begun.result, ops),
    isSwapComplete: () => isSwapped(job, begun.result ?? []),
    checkResumable: () => refuseMovedOn(job),
  };
  const finished = begun.lines.filter((line) => line.event === 'done');
  const detailOf = (id: ApplyStepId): string => finished.findLast((line) => line.step === id)?.detail ?? '';
  return {
    job,
    dataDir,
    state: begun.state,
    finishedSteps: new Map(stepsToKeep(job, begun).map((id) => [id, detailOf(id)])),
    backup: completedBackup(plan, begun),
    stage: isPastBuild(job, begun) ? swapBegun : beforeSwap,
    room: () => rooms[0] ?? { neededBytes: 0, freeBytes: ops.freeBytes(path.dirname(dataDir)) },
    checkUnused: () => checkNotInUse(dataDir, world),
    whileLocked: (work) => withRunLock(job.work, world, work),
    examineIfChanged() {
      const isSame = Journal.read(job.journal, ops).lines.length === journal.lines.length;
      return isSame ? null : examineLocalApply(job);
    },
    async install(onStep) {
      const run = new ApplyRun('apply', job, onStep);
      await run.execute();
      return { backup: completedBackup(plan, run.state), ...run.soFar };
    },
  };
}

/** Whether this plan, or another one with its id, has begun to swap, so that the data is no longer as planned. */
function isPastBuild({ plan, options }: RecoveryJob, begun: PlanProgress): boolean {
  if (options.into !== undefined) return false;
  const hasSwapped = begun.state !== 'undone' && (begun.swapStarted || begun.undo !== null);
  return hasSwapped || isOtherPlanWithSameId(plan, begun);
}

/** A complete backup is only verified again. A build is repeated unless the swap has begun. */
function stepsToKeep(job: RecoveryJob, begun: PlanProgress): readonly ApplyStepId[] {
  if (isPastBuild(job, begun)) return begun.done;
  const isResuming = job.options.into === undefined && begun.state === 'applying';
  return isResuming ? begun.done.filter((id) => id === 'backup') : [];
}

class ApplyRun extends Run<ApplyWorld> {
  async execute(): Promise<void> {
    const { job, state: before } = this;
    const { plan, dataDir, work, lifted } = job;
    const { digest, tool } = plan;
    if (before.state === 'applied') {
      this.cleanUp();
      return;
    }
    // An incomplete backup may go to another place in the next run, for example because its disk was full.
    const backup = backupFor(job, before);
    if (before.state !== 'applying' || before.backup?.path !== backup)
      this.note({ event: 'begin', digest, dataDir, work, backup, overrides: [...lifted], tool });
    if (this.state.swapStarted)
      this.taken.push(...this.state.done.map((id) => reportedStep(id, 'already', 'by the run before')));
    else {
      await this.backUp();
      removeOtherStaging(job);
      await this.build(job.staging, 'links');
    }
    await this.swap();
    this.note({ event: 'applied' });
    this.cleanUp();
  }

  private async backUp(): Promise<void> {
    const { job, state } = this;
    const isComplete = state.done.includes('backup');
    await this.step('backup', async () => {
      if (!isComplete) await makeBackup(job, state.backup?.path ?? '');
      const { sha256 } = await this.verifiedBackup();
      return {
        detail: `${counted(job.plan.files.length, 'file')}, sha256 equal`,
        status: isComplete ? 'already' : 'done',
        noted: { manifest: sha256 },
      };
    });
  }

  private async swap(): Promise<void> {
    const { job } = this;
    const { plan, dataDir, ops, world } = job;
    const { result, swapStarted } = this.state;
    const after = result ?? [];
    const isDone = swapStarted && (await isSwapped(job, after));
    if (!isDone) {
      // A server may have been started since the checks, on this host or another.
      checkNotInUse(dataDir, world);
      await checkOthersAreDown(job, 'begun');
      await this.verifiedBackup();
      // This comes last, because reading a large backup takes a while.
      await refuseMovedOn(job);
    }
    const exchange = async (): Promise<{ detail: string; status?: 'already' }> => {
      if (isDone && !(await hasExactFiles(dataDir, after, ops)))
        return { detail: 'by the run before; a server has written to it since', status: 'already' };
      await swapFiles(job, { changes: plan.changes, before: plan.files, after, mainFile: job.blocked });
      if (!(await hasExactFiles(dataDir, after, ops)))
        throw movedOnError(
          job,
          `${dataDir} is not what was swapped in: something writes to it`,
          'Find out what is writing, then undo the plan',
        );
      return { detail: `${counted(plan.changes.length, 'file')} exchanged` };
    };
    await this.step('swap', exchange, plan.swap.kind === 'files' ? {} : { byFile: true });
  }

  private cleanUp(): void {
    removeStaging(this.job);
    syncPath(this.job.ops, this.job.work);
  }
}
