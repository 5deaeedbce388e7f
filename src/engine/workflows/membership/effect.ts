import type { MembershipChange } from '../../raft/core/configuration.ts';
import type { MemberId } from '../../raft/core/types.ts';
import { RefusedError } from '../../errors.ts';
import { type LiveMember, memberOf, nameOf, toleranceOf } from '../../live/member-list.ts';

/** A configuration, as far as a change of membership is about it. */
export interface ConfigurationView {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];
  readonly quorum: number;
  readonly failuresTolerated: number;
}

/** One line of a preview: what becomes of a member. */
export interface MemberDiff {
  readonly id: MemberId;
  readonly name: string;
  readonly sign: '+' | '-' | '~' | ' ';
  readonly before: LiveMember['role'] | null;
  readonly after: LiveMember['role'] | null;
  readonly addresses: readonly string[];
  readonly healthy: boolean;
}

/** One step of a change, and the id under which the cluster remembers it. */
export interface PlannedStep {
  readonly id: string;
  /** The same with what operators call the member. */
  readonly title: string;
  readonly kind: MembershipChange['kind'] | 'wait';
  readonly target: MemberId;
  /** Null: nothing to ask for, only to wait. */
  readonly change: MembershipChange | null;
  readonly changeId: string | null;
  /** Whether the cluster shows it as done already. */
  readonly isDone: boolean;
}

/** Every step on the way is looked at, not only where it ends. */
export function refuseWhatCannotBe(members: readonly LiveMember[], steps: readonly PlannedStep[]): void {
  let now = members;
  for (const { change, isDone } of steps) {
    if (change === null || isDone) continue;
    const next = applyChange(now, change);
    const voters = next.filter((member) => member.role === 'voter');
    const { quorum } = toleranceOf(next);
    if (voters.length === 0)
      throw new RefusedError(
        'last-voter',
        `${nameOf({ members }, change.id)} is the only voter`,
        'A cluster needs a voter: add and promote another one first',
      );
    const up = voters.filter((voter) => voter.healthy).length;
    if ((change.kind === 'promote' || change.kind === 'remove') && up < quorum) {
      throw new RefusedError(
        'margin-lost',
        `after ${titleOfChange(change, members)} ${quorum} of ${voters.length} voters ` +
          `must be up, and only ${up} would be`,
        `Start the members that are down first: ${voters
          .filter((voter) => !voter.healthy)
          .map((voter) => nameOf({ members }, voter.id))
          .join(', ')}`,
      );
    }
    now = next;
  }
}

/**
 * A step after which one more failure stops the cluster is not taken without the cluster's id, which is not typed by
 * habit.
 */
export function severityOf(members: readonly LiveMember[], steps: readonly PlannedStep[]): string | null {
  let now = members;
  for (const { change, isDone } of steps) {
    if (change === null || isDone) continue;
    now = applyChange(now, change);
    const { voters, quorum, failuresTolerated } = toleranceOf(now);
    if ((change.kind === 'promote' || change.kind === 'remove') && failuresTolerated === 0) {
      if (voters === 1) return 'with 1 voter, the cluster stops when that member does';
      if (voters === 2) return 'with 2 voters, both must stay up until you add a third';
      return `with ${voters} voters, ${quorum} must be up, and no more than that are`;
    }
  }
  return null;
}

export function applyChange(members: readonly LiveMember[], change: MembershipChange): readonly LiveMember[] {
  switch (change.kind) {
    case 'add-learner': {
      const { id, name, address } = change;
      // Taken for healthy: whether it answers shows only once it is a member, and it counts only once it was promoted.
      return [
        ...members,
        {
          id,
          name,
          addresses: [address],
          role: 'learner',
          isLeader: false,
          matchIndex: null,
          lag: null,
          version: null,
          healthy: true,
          lastContactMs: null,
          problem: null,
        },
      ];
    }
    case 'promote':
      return members.map((member) => (member.id === change.id ? { ...member, role: 'voter' as const } : member));
    case 'remove':
      return members.filter((member) => member.id !== change.id);
    case 'change-address':
      return members.map((member) => (member.id === change.id ? { ...member, addresses: [change.address] } : member));
  }
}

export function viewOf(members: readonly LiveMember[]): ConfigurationView {
  const { quorum, failuresTolerated } = toleranceOf(members);
  const ids = (role: LiveMember['role']): MemberId[] =>
    members.filter((member) => member.role === role).map((member) => member.id);
  return { voters: ids('voter'), learners: ids('learner'), quorum, failuresTolerated };
}

export function diffOf(before: readonly LiveMember[], after: readonly LiveMember[]): MemberDiff[] {
  const ids = [...new Set([...before, ...after].map((member) => member.id))];
  return ids.map((id) => {
    const [old, now] = [memberOf({ members: before }, id), memberOf({ members: after }, id)];
    const sign = old === undefined ? '+' : now === undefined ? '-' : old.role !== now.role ? '~' : ' ';
    return {
      id,
      name: nameOf({ members: old === undefined ? after : before }, id),
      sign,
      before: old?.role ?? null,
      after: now?.role ?? null,
      addresses: (now ?? old)?.addresses ?? [],
      healthy: (old ?? now)?.healthy ?? false,
    };
  });
}

export function titleOfChange(change: MembershipChange, members: readonly LiveMember[]): string {
  return `${change.kind} ${nameOf({ members }, change.id)}`;
}
