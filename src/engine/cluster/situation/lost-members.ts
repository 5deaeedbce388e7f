// Members that are down, and that no host is there to bring back.
import { type LiveMember, type MemberList, toleranceOf } from '../../live/member-list.ts';
import { showList } from '../../model/measure-words.ts';

export interface LostMember {
  /** What `member remove` takes. */
  readonly name: string;
  readonly isVoter: boolean;
}

/** Empty while a member with a host is down too, because that one has to be brought back first. */
export function listLost({ members }: MemberList, hasHost: (member: LiveMember) => boolean): LostMember[] {
  const down = members.filter(({ healthy }) => !healthy);
  if (down.some(hasHost)) return [];
  const isUnique = (name: string): boolean => name !== '' && members.filter((each) => each.name === name).length === 1;
  return down
    .map(({ id, name, role }) => ({ name: isUnique(name) ? name : id, isVoter: role === 'voter' }))
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/** The lost voters are worth removing if the cluster tolerates more failures without them. A learner adds nothing. */
export function listExtra({ members }: MemberList, lost: readonly LostMember[]): string[] {
  const gains =
    toleranceOf(members.filter(({ healthy }) => healthy)).failuresTolerated > toleranceOf(members).failuresTolerated;
  return lost.filter(({ isVoter }) => gains || !isVoter).map(({ name }) => name);
}

export function adviseRemoval(names: readonly string[]): string {
  const advice =
    names.length === 1
      ? 'If that member is not coming back, remove it.'
      : 'If they are not coming back, remove them one at a time.';
  return `The cluster does not need ${showList(names)}. ${advice}`;
}
