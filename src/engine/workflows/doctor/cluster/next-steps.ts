import type { ClusterKind } from '../../../live/cluster.ts';
import { joinSettings } from '../../membership/join-settings.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../../../live/member-list.ts';
import { nextName } from '../join/examine-join.ts';
import { hostCommands, parseHost } from './host-commands.ts';
import type { Command } from '../../../model/command.ts';

const GUESSED = '# on its host; the name, the paths and the client port are guesses';

/**
 * Returns the commands that examine the hosts of the members that are down, or of all members if none is down and there
 * is no leader. A member that was added but never ran has nothing to examine, so its command starts it.
 */
export function nextOnHosts(list: MemberList, kind: ClusterKind): Command[] {
  const ill = list.members.filter(({ healthy }) => !healthy);
  const [fresh, before] = [ill.filter(isFresh), ill.filter((member) => !isFresh(member))];
  const asked = ill.length > 0 || list.leader !== null ? before : list.members;
  return [
    ...startCommands(fresh, list, kind),
    ...hostCommands(asked.flatMap(({ addresses }) => addresses.slice(0, 1))),
  ];
}

function isFresh({ hasStarted }: LiveMember): boolean {
  return hasStarted === false;
}

/** The cluster does not know the name of a member that never ran, so the next name in the series is used. */
function startCommands(fresh: readonly LiveMember[], list: MemberList, kind: ClusterKind): Command[] {
  const taken = { ...list, members: list.members.filter((member) => !isFresh(member)) };
  return fresh.flatMap((member) => {
    const [address] = member.addresses;
    if (address === undefined) return [];
    const name = nextName(taken, parseHost(address));
    taken.members.push({ ...member, name });
    return { line: [kind, ...joinSettings(kind, list, { id: member.id, name, address }), GUESSED].join(' ') };
  });
}

/** Returns which members of a practice cluster to start, and whether cut links need healing. */
export function labNeeds({ members, leader }: MemberList): { start: string[]; needsHealing: boolean } {
  const answering = members.filter(({ version }) => version !== null);
  const hasMajority = answering.filter(({ role }) => role === 'voter').length >= toleranceOf(members).quorum;
  return {
    start: members.filter(({ healthy, version }) => !healthy && version === null).map(({ id }) => id),
    needsHealing: answering.some(({ healthy }) => !healthy) || (leader === null && hasMajority),
  };
}
