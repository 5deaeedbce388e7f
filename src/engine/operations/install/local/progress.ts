import { FINISHING_RELEASE } from '../../../model/old-release.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { FileOps } from '../../../system/file-ops.ts';
import type { SiteProgress } from '../data-site.ts';
import { completedBackup, Journal, type PlanProgress } from '../journal.ts';
import { isBlocked } from '../staged.ts';
import { isInDirectorySwap } from '../swap.ts';
import { type ApplyOptions, THIS_MACHINE } from '../work-area.ts';
import { locatePlan } from '../world.ts';

/** Reads the state of a plan from the journal of its data directory. */
export function readLocalProgress(
  plan: RecoveryPlan,
  options: Pick<ApplyOptions, 'dataDir'>,
  ops: FileOps,
): SiteProgress {
  const job = locatePlan(plan, options, { ...THIS_MACHINE, ops });
  const journaled = Journal.read(job.journal, ops).stateOf(plan.planId);
  const { state, lines } = journaled;
  const isStartBlocked = (state === 'applying' || state === 'undoing') && isBlocked(job, job.mainFile);
  return {
    dataDir: job.dataDir,
    state,
    isStartBlocked,
    lastStep: lastStep(plan, journaled),
    backup: completedBackup(plan, journaled),
    lines,
  };
}

function lastStep(plan: RecoveryPlan, progress: PlanProgress): string | null {
  if (isInDirectorySwap(plan, progress))
    return `swap, cut off half-way: finish it with ${FINISHING_RELEASE} before you start anything`;
  return progress.lines.findLast((line) => line.event === 'done' || line.event === 'undo-done')?.step ?? null;
}
