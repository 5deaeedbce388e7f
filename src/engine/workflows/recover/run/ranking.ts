import { isDeepStrictEqual } from 'node:util';
import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RunReport } from '../../../model/run-report.ts';
import type { OperatorFacts } from '../../../cluster/pick/facts.ts';
import { describeLossTime } from '../../../cluster/pick/loss-time.ts';
import { compareDisks, type SurveyedDisk } from '../../../cluster/pick/open-survey.ts';
import type { PickOutcome } from '../../../cluster/pick/pick-outcome.ts';
import { examine } from '../../../cluster/pick/pick.ts';
import { makePlan, type PlanRequest } from '../plan/make-plan.ts';
import { type Decision, withDoubts } from '../../../cluster/situation/decision.ts';
import type { About, AnswerTo, DiskFacts, HostFacts } from '../../../cluster/situation/facts.ts';
import { isOutvoted } from '../../../cluster/situation/judge.ts';
import { recordedMember } from '../../../cluster/situation/members.ts';
import type { HostDisk } from './disks.ts';
import type { RunOptions } from './options.ts';
import type { SurveyedHost } from './survey.ts';

/** The data of a member on a host, or in a directory of a local drill. */
export interface RankedDisk extends Readonly<SurveyedDisk>, DiskFacts {
  readonly host: HostFacts & Partial<Pick<SurveyedHost, 'move' | 'server'>>;
}

export interface HostsPick<Disk extends RankedDisk = HostDisk> {
  readonly disks: readonly Disk[];
  readonly facts: OperatorFacts;
  readonly outcome: PickOutcome;
}

/** Ranks the disks. A store that does not record its server's id gets it from the host's settings. */
export function pickAmong<Disk extends RankedDisk>(
  disks: readonly Disk[],
  stated: OperatorFacts = {},
): HostsPick<Disk> {
  const ids = disks.flatMap((disk) => {
    const id = disk.evidence.report.memberId === null ? recordedMember(disk)?.id : undefined;
    return id === undefined ? [] : [[disk.host.name, id] as const];
  });
  const facts = { ...stated, ids: Object.fromEntries(ids) };
  const evidences = disks.map(({ evidence }) => evidence);
  return { disks, facts, outcome: examine(evidences, facts, { pairs: compareDisks(disks) }) };
}

/** The disks that a decision has asked for, and its rankings of them. */
export class Rankings<Disk extends RankedDisk> {
  protected readonly disks = new Map<string, Disk>();
  private readonly picks = new Map<string, HostsPick<Disk>>();

  constructor(private readonly stated: OperatorFacts = {}) {}

  async ranking({ hosts }: About<'ranking'>): Promise<AnswerTo<'ranking'>> {
    const pick = this.pick(hosts);
    return { outcome: pick.outcome, loss: describeLoss(pick) };
  }

  /** The ranking on which a decision rests, with the new addresses that it has found. Null if it compared no disks. */
  pickFor({ ranked, hosts }: Decision): HostsPick<Disk> | null {
    if (ranked === null) return null;
    const pick = this.pick(ranked);
    const withMove = (disk: Disk): Disk => ({
      ...disk,
      host: { ...disk.host, move: hosts.find(({ host }) => host === disk.host.name)?.move },
    });
    return { ...pick, disks: pick.disks.map(withMove) };
  }

  protected pick(hosts: readonly string[]): HostsPick<Disk> {
    const disks = hosts.map((host) => this.diskOf(host));
    const pick = this.picks.get(hosts.join()) ?? pickAmong(disks, this.stated);
    this.picks.set(hosts.join(), pick);
    return pick;
  }

  protected diskOf(host: string): Disk {
    return this.disks.get(host) as Disk;
  }
}

export function planRecovery(
  { disks, facts, outcome }: HostsPick<RankedDisk>,
  options: Pick<RunOptions, 'bumpRevision' | 'overrides' | 'tool' | 'progress'>,
  more: Partial<Pick<PlanRequest, 'onUntested' | 'factWords' | 'targetMembers'>> = {},
): Promise<RecoveryPlan> {
  const source = disks.find(({ host }) => host.name === outcome.report.source);
  // A majority is of no use if its members cannot reach each other, or would overwrite committed entries.
  const isUnfit = disks.some(({ host }) => host.move !== undefined) || isOutvoted(disks, outcome.report.quorum.voters);
  return makePlan({
    disks: [...disks],
    report: outcome.report,
    facts,
    factWords: [],
    inDoubt: 'keep',
    newClusterId: 'auto',
    bumpRevision: options.bumpRevision ?? null,
    selfAddress: source?.host.move?.to ?? null,
    targetMembers: outcome.report.quorum.voters > 3 ? 5 : 3,
    overrides: [...(options.overrides ?? []), ...(isUnfit ? ['quorum-present'] : [])],
    tool: options.tool,
    dead: [],
    connection: null,
    quotaBytes: source?.host.server?.facts.quotaBytes ?? null,
    ...(options.progress && { progress: options.progress }),
    ...more,
  });
}

/** What a recovery from the source of this pick may lose. */
export function describeLoss({ disks, outcome }: HostsPick<RankedDisk>): RunReport['loss'] {
  const { loss, source } = outcome.report;
  const { verdict, safeTo } = loss;
  const statement =
    verdict === 'unknown' && loss.inDoubt === null && safeTo > 0
      ? `Entries up to ${safeTo} are safe. Whether the lost members committed more without ${source} is unknown.`
      : loss.statement;
  const reading = disks.find(({ host }) => host.name === source)?.reading ?? null;
  const time = reading === null || source === null ? null : describeLossTime(source, loss, reading);
  return {
    verdict: verdict === 'unknown' ? 'possible' : verdict,
    lines: time === null ? [statement] : [statement, time],
  };
}

/** The loss to record, once the servers are stopped and their disks have been ranked again. */
export function lossAfterStop(
  confirmed: Pick<Decision, 'loss' | 'doubts'>,
  previewed: HostsPick<RankedDisk> | null,
  stopped: HostsPick<RankedDisk>,
): RunReport['loss'] {
  // Stopping a server touches its files, so the preview has the earlier time for the same log.
  const isSame = previewed !== null && isDeepStrictEqual(extentOfLoss(previewed), extentOfLoss(stopped));
  return isSame ? confirmed.loss : withDoubts(describeLoss(stopped), confirmed.doubts);
}

/** Leaves out the reasoning, which changes as soon as a server no longer runs. */
function extentOfLoss({ outcome }: HostsPick<RankedDisk>) {
  const { why: _why, proof: _proof, ...extent } = outcome.report.loss;
  return extent;
}
