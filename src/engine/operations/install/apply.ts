import { DriftError, RefusedError } from '../../errors.ts';
import type { ApplyReport } from '../../model/apply-report.ts';
import { withFlags } from '../../model/command.ts';
import { isOldRelease, oldReleaseError } from '../../model/old-release.ts';
import type { RecoveryPlan } from '../../model/plan.ts';
import type { BeforeSwap, DataSite, DataToApply, SwapBegun } from './data-site.ts';
import { applyInto } from './into.ts';
import type { ApplyStepId } from './journal.ts';
import { localSite } from './local/site.ts';
import { addPlanChecks, checkOthersAreDown } from './preflight.ts';
import { type CheckOutcome, Checks, type OnStep, type Prepared, refuse, reportedStep } from './run-steps.ts';
import { type ApplyOptions, MOVED_ON } from './work-area.ts';
import type { ApplyWorld } from './world.ts';

const APPLY_STEPS: readonly ApplyStepId[] = ['backup', 'build', 'check', 'swap'];

/**
 * Runs all checks and returns a preview, the refusals, and a function that applies the plan. It backs up the data,
 * builds the result aside, checks it and swaps it in by rename, with a durable journal line before and after each step.
 * Nothing is created until every check has passed, and the next run finishes an interrupted one.
 * @throws {RefusedError} If a rule blocks the run.
 * @throws {DriftError} If the data is not what the plan was made for.
 * @throws {CheckFailedError} If the build differs from the plan. Nothing was swapped.
 * @throws {PartialError} If the run was interrupted and can be repeated.
 */
export async function prepareApply(
  plan: RecoveryPlan,
  options: ApplyOptions,
  world: ApplyWorld,
  site: DataSite = localSite(world),
): Promise<Prepared<ApplyReport>> {
  const first = await checkApply(plan, options, await site.examineForApply(plan, options, world));
  const { data, checks, preview } = first;
  return {
    preview,
    errors: checks.errors,
    async run(onStep) {
      refuse(checks);
      if (options.into !== undefined) return applyInto(data.job, preview, onStep);
      return data.whileLocked(async () => {
        const changed = data.examineIfChanged();
        if (changed !== null) return install(await checkApply(plan, options, changed), onStep);
        // The operator may have taken a while to confirm.
        if (data.stage.name === 'before-swap') data.checkUnused();
        return install(first, onStep);
      });
    },
  };
}

/** Applies the plan unless a check refuses it. */
export async function applyPlan(plan: RecoveryPlan, options: ApplyOptions, world: ApplyWorld): Promise<ApplyReport> {
  return (await prepareApply(plan, options, world)).run();
}

interface CheckedApply {
  readonly data: DataToApply;
  readonly checks: Checks;
  readonly preview: ApplyReport;
}

async function install({ data, checks, preview }: CheckedApply, onStep: OnStep | undefined): Promise<ApplyReport> {
  refuse(checks);
  const installed = await data.install(onStep);
  if (data.state === 'applied') return preview;
  return { ...preview, state: data.state === 'applying' ? 'resumed' : 'applied', ...installed };
}

/** Runs all checks, for both the preview and the run. */
async function checkApply(plan: RecoveryPlan, options: ApplyOptions, data: DataToApply): Promise<CheckedApply> {
  const { job, stage, dataDir } = data;
  const wasApplied = stage.name === 'swap-begun' && ['applied', 'undoing'].includes(data.state);
  if (isOldRelease(plan.tool) && !wasApplied)
    throw oldReleaseError(`plan ${job.shortId}`, data.state === 'applying' ? undefined : 'Or make a new plan');
  const checks = new Checks(job.world);
  if (stage.name === 'swap-begun') await checks.add(stage.check, () => checkSwapProgress(checks, data, stage));
  else {
    await addDataChecks(checks, data, stage);
    await addPlanChecks(checks, { ...job, plan, dataDir, options });
    if (options.into === undefined) {
      await checks.add('other plans', () => stage.checkNoOtherPlan());
      await checks.add('journal', () => describeInterruption(data));
    }
  }
  return { data, checks, preview: buildPreview(plan, data, checks) };
}

async function addDataChecks(checks: Checks, data: DataToApply, stage: BeforeSwap): Promise<void> {
  const { job } = data;
  await checks.add('in use', () => data.checkUnused());
  let isReadable = false;
  await checks.add('copy', async () => {
    isReadable = await stage.fetchFiles();
    return '';
  });
  if (job.options.into === undefined) await checks.add('others', () => checkOthersAreDown(job));
  if (!isReadable) return;
  const isPlaced = await checks.add('place', () => stage.checkDestinations?.() ?? '');
  const areFilesEqual = await checks.add('files', () => stage.checkFiles());
  await checks.add('member', () => stage.checkMember?.(areFilesEqual) ?? '');
  await checks.add('space', () => stage.checkSpace({ isPlaced, areFilesEqual }));
}

function describeInterruption({ job, state, finishedSteps }: DataToApply): string {
  if (state !== 'applying') return '';
  const where = finishedSteps.has('backup') ? 'after the backup' : 'with the backup';
  return `plan ${job.shortId} was interrupted, and continues ${where}`;
}

/** Checks how far the swap of this plan has got. */
async function checkSwapProgress(checks: Checks, data: DataToApply, stage: SwapBegun): Promise<CheckOutcome> {
  const { job, state, dataDir } = data;
  const name = job.shortId;
  stage.checkSamePlan?.();
  if (state === 'undoing')
    throw new RefusedError(
      'undo-unfinished',
      `an undo of plan ${name} was begun and is not finished`,
      'Finish it first',
      { next: [withFlags(job.undo, { execute: true })] },
    );
  if (state === 'applied') {
    if (stage.isResultUntouched === undefined) return `plan ${name} is applied`;
    if (await stage.isResultUntouched()) return `plan ${name} is applied, and every file is as it left it`;
    const hint = 'The server has run on it, as intended';
    throw new DriftError(MOVED_ON, `plan ${name} was applied, and ${dataDir} has changed since`, hint);
  }
  if (await stage.isSwapComplete?.()) return `plan ${name} was swapped in, and only its last line is missing`;
  await checks.add('in use', () => data.checkUnused());
  await checks.add('others', () => checkOthersAreDown(job, 'begun'));
  await stage.checkResumable?.();
  return `the swap of plan ${name} was interrupted, and continues`;
}

function buildPreview({ planId }: RecoveryPlan, data: DataToApply, checks: Checks): ApplyReport {
  const { dataDir, finishedSteps } = data;
  const { into } = data.job.options;
  const { neededBytes, freeBytes } = data.room();
  const isApplied = data.state === 'applied' && data.stage.name === 'swap-begun' && checks.errors.length === 0;
  // With --into the source does not change, so there is nothing to back up.
  const steps = APPLY_STEPS.filter((id) => id !== 'backup' || into === undefined);
  return {
    planId,
    state: isApplied ? 'already-applied' : 'preview',
    dataDir,
    result: into ?? dataDir,
    backup: into === undefined ? data.backup : null,
    steps: steps.map((id) =>
      reportedStep(id, finishedSteps.has(id) ? 'already' : 'not-started', finishedSteps.get(id)),
    ),
    ...checks.report,
    neededBytes,
    freeBytes,
  };
}
