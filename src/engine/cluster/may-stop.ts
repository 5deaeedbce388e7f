// A server is stopped only if it is certain which member it is, and the cluster can do without that member.
import type { MemberList } from '../live/member-list.ts';
import { showList } from '../model/measure-words.ts';
import { type Fact, observed, unknown } from './fact.ts';
import { findClashes, identify, isAtAddress, type ListedMember, placeMembers } from './identify.ts';
import type { HostFacts } from './view.ts';

/** Finds the host whose server is stopped to stop a member, or null if the member is on none of these hosts. */
export function findHostToStop<Host extends HostFacts>(
  members: readonly ListedMember[],
  hosts: readonly Host[],
  member: ListedMember,
): Fact<Host | null> {
  const subject = `the member ${member.name || member.id}`;
  const { servers = [], basis } = placeMembers(members, hosts).get(member.id) ?? {};
  const [host, rival] = servers;
  if (host === undefined) {
    const open = hosts.find(
      (each) => !identify(members, each).isKnown && findClashes([member], each.identity).length > 0,
    );
    return open === undefined
      ? observed(null)
      : unknown(`the settings on ${open.name} fit ${subject}, and another one too`);
  }
  if (rival !== undefined) return unknown(`${showList(servers.map(({ name }) => name))} each claim to run ${subject}`);
  if (!host.isRunning || host.state?.memberId === member.id || isAtAddress(host, member)) return observed(host);
  // The server has not said who it is, so nothing in its settings may point elsewhere.
  const isContradicted =
    basis === 'id' ? members.some((each) => isAtAddress(host, each)) : host.identity.address !== null;
  if (!isContradicted) return observed(host);
  return unknown(
    `the server on ${host.name} does not say who it is, and has the ${basis} of ${subject} but not its address`,
  );
}

/** Whether the cluster would lose its majority without this member. */
export function isNeededForMajority({ members, failuresTolerated }: MemberList, id: string | undefined): boolean {
  return failuresTolerated === 0 && members.some((each) => each.id === id && each.role === 'voter' && each.healthy);
}
