// An upgrade that has begun goes on with the members that the cluster has now. A rollback needs only a majority that can
// spare the member which it stops.
import { withRecordedRemoval } from '../../cluster/changes.ts';
import { refuseStop } from '../../cluster/may-stop.ts';
import { type MemberList, memberOf } from '../../live/member-list.ts';
import { type Finding, finding } from '../../model/finding.ts';
import type { Records } from '../../operations/change/records.ts';
import { productNamed } from '../../products/index.ts';
import { isUpgraded, listRemaining, type UpgradeEvent } from './upgrade-journal.ts';
import { asPlannedMembers, type PlannedMember, toPlannedMember, type UpgradePlan } from './upgrade-plan.ts';

type Absent = NonNullable<UpgradePlan['absent']>[number];

/**
 * Gives a rollback, or an upgrade that has begun, the members that the cluster has now. A product whose servers join by
 * themselves also drops one that is only down, so its member is gone only if a command has removed it, or another has its place.
 */
export function withPresentMembers(
  plan: UpgradePlan,
  listed: MemberList,
  events: readonly UpgradeEvent[],
  { found }: Pick<Records, 'found'>,
): UpgradePlan {
  const list = asPlannedMembers(plan, listed);
  const isRollBack = plan.rollBack !== undefined;
  const has = (kind: UpgradeEvent['event']): boolean => events.some(({ event }) => event === kind);
  const isBegun = has('restart') || (found.upgrade?.id === plan.planId && found.upgrade.isOpen);
  if (!isRollBack && (!isBegun || list.leader === null || !plan.members.some(({ id }) => memberOf(list, id))))
    return plan;
  const earlier = (plan.absent ?? []).filter(({ id, reason }) => reason === 'removed' && !memberOf(list, id));
  if (list.leader === null) return { ...plan, absent: earlier };
  const { joinsByItself } = productNamed(plan.kind).membership;
  const added = list.members
    .filter(({ id }) => !plan.members.some((each) => each.id === id))
    .filter((member) => isRollBack || !has('done') || isUpgraded(plan, member, events))
    .map((member) => toPlannedMember(list, member));
  const isReplaced = ({ name, address }: PlannedMember): boolean =>
    added.some((each) => each.name === name || each.address === address);
  const isRemoved = ({ id }: PlannedMember): boolean =>
    !joinsByItself || withRecordedRemoval(list, id, found.member ?? null).removedIds.includes(id);
  const isBeingRebuilt = (id: string) => events.some(({ event, member }) => event === 'set-aside' && member === id);
  const gone = plan.members.filter(
    (each) =>
      memberOf(list, each.id) === undefined && (isRemoved(each) || isReplaced(each)) && !isBeingRebuilt(each.id),
  );
  const kept = plan.members
    .filter((member) => !gone.includes(member))
    .map((member) => ({ ...member, role: joinsByItself ? member.role : (memberOf(list, member.id) ?? member).role }));
  const removed = gone
    .filter((each) => !isReplaced(each))
    .map(({ id, name }): Absent => ({ id, name, reason: 'removed' }));
  return { ...plan, members: [...kept, ...added], ...(isRollBack && { absent: [...earlier, ...removed] }) };
}

/** Adds the members that an upgrade has taken in at new addresses. Those that have left stay, so that its rollback names them. */
export function withAddedMembers(...given: Parameters<typeof withPresentMembers>): UpgradePlan {
  const [plan] = given;
  const added = withPresentMembers(...given).members.filter(
    ({ id, address }) => !plan.members.some((each) => each.id === id || each.address === address),
  );
  return { ...plan, members: [...plan.members, ...added] };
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
