// A change on hosts takes long enough for another voter to fail, and goes on as long as there is a majority.
import type { LiveCluster } from '../../live/cluster.ts';
import { awaitsReports, waitForReports } from '../../live/confirm-voters.ts';
import { unlessFailed } from '../../live/failures.ts';
import { type MemberList, nameOf } from '../../live/member-list.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { MembershipPlan } from '../../operations/members/plan.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../../system/wait.ts';

/** Enough for the election that follows the removal of a leader. */
const LAST_LOOK_MS = 20_000;
const ASK_MS = 8000;

/**
 * Names the voters that are down after a change, and the members that the cluster has dropped by itself meanwhile.
 * @param isDone If it is not, only those are named that were healthy before it, and that it has not touched.
 */
export async function warnOfFailedVoters(
  cluster: Pick<LiveCluster, 'memberList'>,
  plan: Pick<MembershipPlan, 'members' | 'steps'>,
  isDone: boolean,
  clock: Clock = REAL_CLOCK,
): Promise<Finding[]> {
  const look = async (leftMs: number): Promise<MemberList | null> => {
    const list = await unlessFailed(cluster.memberList({ timeoutMs: Math.min(leftMs, ASK_MS) }));
    return list?.leader == null ? null : list;
  };
  // The last look must not use up the time of the command.
  const first = await waitUntil(look, { timeoutMs: withinTimeLimit(2 * LAST_LOOK_MS) / 2, endsEarly: true, clock });
  const unchecked = (reason: string): Finding[] => {
    const message = `${reason}, so it is not known whether all voters are up`;
    return isDone ? [finding('voters-unchecked', 'warn', message, { fix: 'Check the list of members' })] : [];
  };
  const list = first && (await waitForReports(cluster, first, clock));
  if (list?.leader == null) return unchecked('the cluster has no leader that answers');
  const isBystander = (id: string): boolean =>
    plan.members.some((member) => member.id === id && member.healthy) &&
    plan.steps.every(({ target }) => target !== id);
  const fix = 'Start it, or replace it';
  const down = list.members
    .filter(({ role, healthy, isUnknown }) => role === 'voter' && !healthy && isUnknown !== true)
    .filter(({ id }) => isDone || isBystander(id))
    .map(({ id }) => finding('member-down', 'warn', `the voter ${nameOf(list, id)} is down`, { fix }));
  const dropped = plan.members
    .filter(({ id }) => isBystander(id) && list.members.every((member) => member.id !== id))
    .map(({ name }) =>
      finding('member-down', 'warn', `${name} has left the cluster during the change`, {
        fix: 'Find out why it has failed, and start it or add another member',
      }),
    );
  const unreported = awaitsReports(list) ? unchecked('a voter has not reported to the new leader yet') : [];
  return [...down, ...dropped, ...unreported];
}
