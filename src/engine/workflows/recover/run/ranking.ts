import type { RecoveryPlan } from '../../../model/plan.ts';
import type { RunReport } from '../../../model/run-report.ts';
import type { OperatorFacts } from '../pick/facts.ts';
import { describeLossTime } from '../pick/loss-time.ts';
import { compareDisks } from '../pick/open-survey.ts';
import type { PickOutcome } from '../pick/pick-outcome.ts';
import { examine } from '../pick/pick.ts';
import { makePlan } from '../plan/make-plan.ts';
import { isOutvoted } from './decide/judge.ts';
import { recordedMember } from './decide/members.ts';
import type { HostDisk } from './disks.ts';
import type { RunOptions } from './options.ts';

export interface HostsPick {
  readonly disks: readonly HostDisk[];
  readonly facts: OperatorFacts;
  readonly outcome: PickOutcome;
}

/** Ranks the disks. A store that does not record its server's id gets it from the host's settings. */
export function pickAmong(disks: readonly HostDisk[]): HostsPick {
  const ids = disks.flatMap((disk) => {
    const id = disk.evidence.report.memberId === null ? recordedMember(disk)?.id : undefined;
    return id === undefined ? [] : [[disk.host.name, id] as const];
  });
  const facts = { ids: Object.fromEntries(ids) };
  const evidences = disks.map(({ evidence }) => evidence);
  return { disks, facts, outcome: examine(evidences, facts, { pairs: compareDisks(disks) }) };
}

export function planRecovery(
  { disks, facts, outcome }: HostsPick,
  options: RunOptions,
  onUntested?: (server: string) => void,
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
    onUntested,
    quotaBytes: source?.host.server.facts.quotaBytes ?? null,
    ...(options.progress && { progress: options.progress }),
  });
}

/** What a recovery from the source of this pick may lose. */
export function describeLoss({ disks, outcome }: HostsPick): RunReport['loss'] {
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
