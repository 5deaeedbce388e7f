import type { LiveCluster } from '../../live/cluster.ts';
import { confirmOtherVoters } from '../../live/confirm-voters.ts';
import { unlessFailed } from '../../live/failures.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import { readCommandState } from '../../operations/steps/command-once.ts';
import { describeStopped, observeStopped, type StoppedServer } from '../../operations/restart/stopped-servers.ts';
import { findUnfinishedMember, type UpgradeJournal } from './upgrade-journal.ts';
import { asPlannedMembers, type UpgradePlan } from './upgrade-plan.ts';
import { upgradeReport, type UpgradeReport } from './upgrade-report.ts';
import type { ServiceRestarts } from './upgrade-run.ts';

const ASK_MS = 10_000;

export interface FailedRun {
  /** The members at the start of the run. */
  readonly before: MemberList;
  readonly journal: Pick<UpgradeJournal, 'events' | 'hookFile'>;
  readonly services?: ServiceRestarts | undefined;
}

/** Looks at the cluster and at the hosts after a run has failed, and reports what runs now. */
export async function reportAftermath(
  cluster: LiveCluster,
  plan: UpgradePlan,
  { before, journal, services }: FailedRun,
): Promise<UpgradeReport> {
  const list = await unlessFailed(readCurrentMembers(cluster));
  const onHosts = plan.members.flatMap(({ id, name }) => {
    const service = services?.findService(id) ?? null;
    return service === null ? [] : [{ name, service }];
  });
  const others = plan.members.filter(({ name }) => !onHosts.some((each) => each.name === name));
  const stopped = [
    ...(await observeStopped(onHosts)),
    ...others.flatMap(({ id, name }): StoppedServer[] => {
      if (list !== null && memberOf(asPlannedMembers(plan, list), id)?.healthy === true) return [];
      return [{ name, state: list?.leader == null ? 'unknown' : 'down' }];
    }),
  ];
  const report = upgradeReport(plan, list ?? before, journal.events, 'partial');
  const own = findStartedByRun(plan, { journal, services });
  const observed = {
    ...report,
    stopped: stopped.map((server) => ({ ...server, isStartedByRun: server.name === own })),
  };
  if (list !== null && !(report.isSafeToStop && stopped.length > 0)) return observed;
  const reason = list === null ? 'the cluster does not answer' : describeStopped(stopped);
  return { ...observed, isSafeToStop: false, safeToStop: `no: ${reason}` };
}

/** The member that the same command would start. A restart command that has succeeded is not run again. */
function findStartedByRun(plan: UpgradePlan, { journal, services }: Omit<FailedRun, 'before'>): string | undefined {
  const member = findUnfinishedMember(plan, journal.events);
  if (member === undefined || plan.hookRestart === null) return services === undefined ? undefined : member?.name;
  const hook = readCommandState(journal.hookFile('restart', member.id));
  return hook.state === 'ended' && hook.code === 0 ? undefined : member.name;
}

/** Some products call a member healthy for a while after it has stopped. */
async function readCurrentMembers(cluster: LiveCluster): Promise<MemberList> {
  const list = await cluster.memberList({ timeoutMs: ASK_MS });
  return confirmOtherVoters(cluster, list, list.leader, { timeoutMs: 2 * ASK_MS });
}
