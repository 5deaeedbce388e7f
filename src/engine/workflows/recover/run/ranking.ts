import { isDeepStrictEqual } from 'node:util';
import { describeLoss, type DiskPick, type RankedDisk } from '../../../cluster/rankings.ts';
import { worstLoss } from '../../../cluster/verdicts.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RunReport } from '../../../model/run-report.ts';
import { makePlan, type PlanRequest } from '../plan/make-plan.ts';
import type { Course } from './course.ts';
import type { HostDisk } from './disks.ts';
import type { RunOptions } from './options.ts';
import type { SurveyedHost } from './survey.ts';

export type HostsPick = DiskPick<HostDisk>;

export function planRecovery(
  { disks, facts, outcome, overrulesMajority, renewsLog }: DiskPick<RankedDisk & { host: Partial<SurveyedHost> }>,
  options: Pick<RunOptions, 'bumpRevision' | 'overrides' | 'tool' | 'progress'>,
  more: Partial<Pick<PlanRequest, 'onUntested' | 'factWords' | 'targetMembers'>> = {},
): Promise<RecoveryPlan> {
  const source = disks.find(({ host }) => host.name === outcome.report.source);
  return makePlan({
    disks: [...disks],
    report: outcome.report,
    facts,
    factWords: [],
    inDoubt: 'keep',
    // A new cluster id needs a new log. It also keeps the members from before the forced start away.
    newClusterId: renewsLog === true ? 'new' : 'auto',
    bumpRevision: options.bumpRevision ?? null,
    selfAddress: source?.host.move?.to ?? null,
    targetMembers: outcome.report.quorum.voters > 3 ? 5 : 3,
    overrides: [...(options.overrides ?? []), ...(overrulesMajority === true ? ['quorum-present'] : [])],
    tool: options.tool,
    dead: [],
    connection: null,
    quotaBytes: source?.host.server?.facts.quotaBytes ?? null,
    ...(options.progress && { progress: options.progress }),
    ...more,
  });
}

/** The loss to record, once the servers are stopped and their disks have been ranked again. */
export function lossAfterStop(
  confirmed: Pick<Course, 'loss' | 'doubts'>,
  previewed: DiskPick<RankedDisk> | null,
  stopped: DiskPick<RankedDisk>,
): RunReport['loss'] {
  // Stopping a server touches its files, so the preview has the earlier time for the same log.
  const isSame = previewed !== null && isDeepStrictEqual(extentOfLoss(previewed), extentOfLoss(stopped));
  return isSame ? confirmed.loss : worstLoss([describeLoss(stopped), ...confirmed.doubts]);
}

/** Leaves out the reasoning, which changes as soon as a server no longer runs. */
function extentOfLoss({ outcome }: DiskPick<RankedDisk>) {
  const { why: _why, proof: _proof, ...extent } = outcome.report.loss;
  return extent;
}
