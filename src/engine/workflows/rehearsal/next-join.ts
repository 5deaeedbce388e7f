import type { MemberList } from '../../live/member-list.ts';
import type { Join, RecoveryPlan } from '../../model/plan.ts';

/**
 * The member that is added next on the way back to the planned size; null when all are there, or one of them is a
 * learner still: one at a time.
 */
export function nextJoin(plan: RecoveryPlan, list: MemberList): { member: string; address: string } | null {
  if (list.members.some((member) => member.role === 'learner')) return null;
  for (const join of plan.joins) {
    const { member } = join;
    const address = join.address ?? oldAddress(plan, join);
    if (address === undefined) continue;
    const isThere = list.members.some(
      (liveMember) => liveMember.id === member || liveMember.name === member || liveMember.addresses.includes(address),
    );
    if (!isThere) return { member, address };
  }
  return null;
}

/**
 * Plans of earlier versions do not say it: a member comes back where the old one was, of our own engine under its old
 * id with a new generation.
 */
function oldAddress({ cluster }: RecoveryPlan, { member }: Join): string | undefined {
  const base = (id: string): string => id.replace(/-g\d+(-\d+)?$/, '');
  return cluster.members.find((old) => [old.name, old.id].includes(member) || base(old.id) === base(member))
    ?.addresses[0];
}
