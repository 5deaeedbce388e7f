// A rollback needs a majority that can spare the member which it stops, and not every member that the upgrade began with.
import { refuseStop } from '../../cluster/may-stop.ts';
import { type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { productNamed } from '../../products/index.ts';
import { isUpgraded, listRemaining, type UpgradeEvent } from './upgrade-journal.ts';
import { asPlannedMembers, type UpgradePlan } from './upgrade-plan.ts';

type Absent = NonNullable<UpgradePlan['absent']>[number];

/**
 * Gives a rollback the members that the cluster has now. A product whose servers join by themselves also drops one that
 * is only down, so its member counts as removed only if a command has removed it.
 * @param wasRemoved Whether a recorded change has removed the member with this id.
 */
export function withPresentMembers(
  plan: UpgradePlan,
  listed: MemberList,
  events: readonly UpgradeEvent[],
  wasRemoved: (id: string) => boolean,
): UpgradePlan {
  if (plan.rollBack === undefined) return plan;
  const list = asPlannedMembers(plan, listed);
  const earlier = (plan.absent ?? []).filter(({ id, reason }) => reason === 'removed' && !memberOf(list, id));
  if (list.leader === null) return { ...plan, absent: earlier };
  const { joinsByItself } = productNamed(plan.kind).membership;
  const isBeingRebuilt = (id: string) => events.some(({ event, member }) => event === 'set-aside' && member === id);
  const removed = plan.members.filter(
    ({ id }) => memberOf(list, id) === undefined && (!joinsByItself || wasRemoved(id)) && !isBeingRebuilt(id),
  );
  const kept = plan.members
    .filter((member) => !removed.includes(member))
    .map((member) => ({ ...member, role: joinsByItself ? member.role : (memberOf(list, member.id) ?? member).role }));
  const added = list.members
    .filter(({ id }) => !kept.some((each) => each.id === id))
    .map(({ id, version, role, addresses }) => ({
      id,
      name: nameOf(list, id),
      version,
      role,
      address: addresses[0] ?? '',
    }));
  const absent = [...earlier, ...removed.map(({ id, name }) => ({ id, name, reason: 'removed' as const }))];
  return { ...plan, members: [...kept, ...added], absent };
}

/**
 * Lets a rollback go on without the members that are down and that it cannot help, if the majority can do without them.
 * @param isOutOfReach Whether the host of the member with this id may be one of those that do not answer.
 */
export function withoutDownMembers(
  plan: UpgradePlan,
  listed: MemberList,
  events: readonly UpgradeEvent[],
  isOutOfReach: (id: string) => boolean,
): UpgradePlan {
  if (plan.rollBack === undefined || listed.leader === null) return plan;
  const list = asPlannedMembers(plan, listed);
  const down = plan.members.flatMap(({ id, name }): Absent[] => {
    const { healthy = false, version = null } = memberOf(list, id) ?? {};
    if (healthy) return [];
    if (isUpgraded(plan, { id, version }, events)) return [{ id, name, reason: 'down' }];
    return isOutOfReach(id) ? [{ id, name, reason: 'due' }] : [];
  });
  // The other members that are down are taken back first, and count for the majority from then on.
  const members = list.members.map((each) => ({ ...each, healthy: !down.some(({ id }) => id === each.id) }));
  const stopped = listRemaining(plan, list, events).filter(({ healthy, role }) => healthy && role === 'voter');
  const isNeeded = stopped.some((member) => refuseStop({ ...list, members }, [member], []) !== null);
  return isNeeded ? plan : { ...plan, absent: [...(plan.absent ?? []), ...down] };
}

/** The members that the rollback has left out, and that have not returned. */
export function listAbsent({ absent = [] }: UpgradePlan, list: MemberList | null): Absent[] {
  return absent.filter(({ id }) => list === null || memberOf(list, id)?.healthy !== true);
}

/** Says for each of them what happens when it returns. */
export function describeAbsent(plan: UpgradePlan, list: MemberList | null): Finding[] {
  const { from, to, rollBack } = plan;
  const [bad, good] = from === to ? ['the new settings', 'the old settings'] : [from, to];
  const risk = rollBack?.rebuilds === true ? `, and if it then leads, only a snapshot brings ${to} back` : '';
  const again = from === to ? `Put ${good} back there first` : `If that is ${bad}, run the same command again`;
  const words: Record<Absent['reason'], readonly [string, string]> = {
    removed: ['was removed, so the rollback leaves it out', `Before it is added again, give its host ${good}`],
    down: ['is down, so the rollback leaves it out', `When it returns, it starts with what its host has. ${again}`],
    due: [
      'has to be taken back too, but its host does not answer',
      `When it returns, it may run with ${bad}${risk}. Run the same command again as soon as its host answers`,
    ],
  };
  return listAbsent(plan, list && asPlannedMembers(plan, list)).map(({ name, reason }) =>
    finding('member-left-out', 'warn', `${name} ${words[reason][0]}`, { member: name, fix: words[reason][1] }),
  );
}
