import { isDeepStrictEqual } from 'node:util';
import { describeLoss, type DiskPick, pickAmong, type RankedDisk, salvageAmong } from '../../../cluster/rankings.ts';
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
  pick: DiskPick<RankedDisk & { host: Partial<SurveyedHost> }>,
  options: Pick<RunOptions, 'bumpRevision' | 'overrides' | 'tool' | 'progress' | 'salvage'>,
  more: Partial<Pick<PlanRequest, 'onUntested' | 'factWords' | 'targetMembers' | 'knownRevisions'>> = {},
): Promise<RecoveryPlan> {
  const { disks, facts, outcome, overrulesMajority, renewsLog, salvaged } = pick;
  const source = disks.find(({ host }) => host.name === outcome.report.source);
  return makePlan({
    disks: [...disks],
    report: outcome.report,
    facts,
    factWords: [],
    salvaged,
    acceptsLoss: options.salvage === true,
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

/** Ranks the disks of the stopped servers in the way in which they were ranked for the preview. */
export async function pickAgain(previewed: HostsPick | null, disks: readonly HostDisk[]): Promise<HostsPick> {
  const pick = pickAmong(disks, previewed?.facts);
  if (previewed?.salvaged === undefined) return { ...previewed, ...pick };
  const { donors, ...means } = previewed.salvaged.inputs;
  const found = await salvageAmong(pick, { ...means, backups: donors.filter(({ kind }) => kind === 'backup') });
  return { ...previewed, ...(found.pick ?? pick) };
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
