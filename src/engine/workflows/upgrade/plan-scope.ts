// How `upgrade run --to` relates to the last recorded upgrade.
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

/** A rolling restart is another change, because it restarts the members that have this version. */
export function leadsTo({ from, to, only }: UpgradePlan, version: string): boolean {
  return to === version && (from !== version || only !== undefined);
}

/**
 * Every member may have the version although one has failed in it. The new plan then keeps the way back of the last one.
 * @param last The recorded plan, if it leads to the same version.
 */
export function withScope(plan: UpgradePlan, due: readonly LiveMember[], last: UpgradePlan | null): UpgradePlan {
  if (plan.from !== plan.to) return plan;
  if (last !== null && last.from !== last.to && last.rollBack === undefined)
    return { ...plan, from: last.from, wayBack: last.wayBack };
  return { ...plan, only: due.map(({ id }) => id) };
}

/** A member that has been replaced since takes a new plan, unless this one has rebuilt it. */
export function hasMembersOf({ members, rollBack }: UpgradePlan, list: MemberList): boolean {
  return rollBack?.rebuilds === true || list.members.every(({ id }) => members.some((each) => each.id === id));
}
