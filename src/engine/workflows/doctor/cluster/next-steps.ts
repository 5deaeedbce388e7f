import type { ClusterKind } from '../../../live/cluster.ts';
import { joinSettings } from '../../membership/join-settings.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../../../live/member-list.ts';
import { nextName } from '../join/membership.ts';
import { hostCommands, hostOf } from './host-commands.ts';

const GUESSED = '# on its host; the name, the paths and the client port are guesses';

/**
 * The commands that help next: members that are down are examined on their hosts, all of them while there is no leader.
 * One that was added and never ran has nothing to examine: it is started.
 */
export function nextOnHosts(list: MemberList, kind: ClusterKind): string[] {
  const ill = list.members.filter(({ healthy }) => !healthy);
  const [fresh, before] = [ill.filter(isFresh), ill.filter((member) => !isFresh(member))];
  const asked = ill.length > 0 || list.leader !== null ? before : list.members;
  return [...startsOf(fresh, list, kind), ...hostCommands(asked.flatMap(({ addresses }) => addresses.slice(0, 1)))];
}

function isFresh({ hasStarted }: LiveMember): boolean {
  return hasStarted === false;
}

/** Each on one line. Until they have run, the cluster knows no names of theirs: the next in the row will do. */
function startsOf(fresh: readonly LiveMember[], list: MemberList, kind: ClusterKind): string[] {
  const taken = { ...list, members: list.members.filter((member) => !isFresh(member)) };
  return fresh.flatMap((member) => {
    const [address] = member.addresses;
    if (address === undefined) return [];
    const name = nextName(taken, hostOf(address));
    taken.members.push({ ...member, name });
    return [[kind, ...joinSettings(kind, list, { id: member.id, name, address }), GUESSED].join(' ')];
  });
}

/** In a practice cluster: who does not answer is started, and links that are cut are healed. */
export function labNeeds({ members, leader }: MemberList): { start: string[]; isToHeal: boolean } {
  const answering = members.filter(({ version }) => version !== null);
  const hasMajority = answering.filter(({ role }) => role === 'voter').length >= toleranceOf(members).quorum;
  return {
    start: members.filter(({ healthy, version }) => !healthy && version === null).map(({ id }) => id),
    isToHeal: answering.some(({ healthy }) => !healthy) || (leader === null && hasMajority),
  };
}
