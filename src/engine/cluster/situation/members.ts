import type { Contents } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { MemberInfo } from '../../model/member-report.ts';
import { findExpectedMember, identify, isAtAddress, placeMembers, provenMember } from '../identify.ts';
import { type HostFacts, provenCluster } from '../view.ts';
import type { DiskFacts, RankingFacts } from './facts.ts';

/** A cluster that has a leader and a majority. */
export interface ServingCluster {
  readonly list: MemberList;
  readonly contents: Contents | null;
  /** The hosts whose servers follow its leader. */
  readonly hosts: readonly HostFacts[];
  /** Set once its disk has shown that it holds only what the programs beside it create in any empty cluster. */
  readonly hasOnlyDefaults?: boolean;
}

/** The data that was read on a host. */
export interface ReadDisk extends DiskFacts {
  readonly host: HostFacts;
}

/** Servers are in one cluster if they agree on its id and list each other. Their leader may change while they are asked. */
export function groupClusters(hosts: readonly HostFacts[]): ServingCluster[] {
  const clusters: (ServingCluster & { hosts: HostFacts[] })[] = [];
  const isUnnamed = (host: HostFacts): number => Number(provenCluster(host)?.isUnnamed === true);
  for (const host of hosts.toSorted((a, b) => isUnnamed(a) - isUnnamed(b))) {
    const view = provenCluster(host);
    if (view === null || findMember(view.list, host) === undefined) continue;
    const same = clusters.find(
      ({ list, hosts: [first, ...others] }) =>
        (list.clusterId === view.list.clusterId || (view.isUnnamed === true && list.leader === view.list.leader)) &&
        findMember(list, host) !== undefined &&
        first !== undefined &&
        findMember(view.list, first) !== undefined &&
        !haveParted(list, view.list) &&
        ![first, ...others].some((other) => isForcedCopy(host, other)),
    );
    if (same === undefined) clusters.push({ ...view, hosts: [host] });
    else same.hosts.push(host);
  }
  return clusters;
}

/** Vault keeps its ids, so a rebuilt cluster and the old one may list each other. Voters change one at a time. */
function haveParted(a: MemberList, b: MemberList): boolean {
  const [own = [], others = []] = [a, b].map(({ members }) =>
    members.flatMap(({ id, role }) => (role === 'voter' ? id : [])),
  );
  const unshared = [...own, ...others].filter((id) => !own.includes(id) || !others.includes(id));
  return a.leader !== b.leader && unshared.length > 1;
}

/** A copy of a member that is forced to be alone has the ids of the original, so that the two seem to list each other. */
function isForcedCopy(a: HostFacts, b: HostFacts): boolean {
  const [own = [], others = []] = [a, b].map((host) => provenCluster(host)?.list.members);
  return (own.length === 1 || others.length === 1) && provenMember(own, a)?.id === provenMember(others, b)?.id;
}

/** The member that a cluster lists for a host. A server that does not serve may have another id by now. */
export function findMember({ members }: Pick<MemberList, 'members'>, host: HostFacts): LiveMember | undefined {
  return provenCluster(host) === null ? findExpectedMember(members, host, [host]) : provenMember(members, host);
}

/** The member that a disk belongs to, as the configuration on that disk lists it. */
export function recordedMember({
  host,
  evidence: { report },
}: Pick<ReadDisk, 'host' | 'evidence'>): MemberInfo | undefined {
  return provenMember(report.confState?.members ?? [], { identity: host.identity, storedId: report.memberId });
}

/** Whether a server on this disk elects itself, whatever the other members do. */
export function leadsAlone(disk: ReadDisk): boolean {
  const voters = votersOn(disk);
  return voters.length === 1 && voters[0] === recordedMember(disk);
}

/** The hosts that run or hold a copy of a member which is on another of them. */
export function findCopies(
  { members }: MemberList,
  hosts: readonly HostFacts[],
  disks: ReadonlyMap<HostFacts, ReadDisk>,
): HostFacts[] {
  const claimants = hosts.map((host) => ({ ...host, host, storedId: disks.get(host)?.evidence.report.memberId }));
  const placed = placeMembers(members, claimants);
  return members.flatMap((member) => {
    const { basis, servers = [], original } = placed.get(member.id) ?? {};
    if (basis !== 'id' || original === undefined) return [];
    const isCopy = (server: HostFacts): boolean =>
      server !== original || (runsElsewhere(member, server) && hasIdleHost(member, members, claimants));
    return servers.filter(isCopy).map(({ host }) => host);
  });
}

function runsElsewhere(member: LiveMember, server: HostFacts): boolean {
  const isMember = member.healthy && server.state?.memberId === member.id;
  return isMember && server.identity.address !== null && !isAtAddress(server, member);
}

/** A member's own host shows no id if its data is lost or is to be replaced, but it still has the address. */
function hasIdleHost(member: LiveMember, members: readonly LiveMember[], hosts: readonly HostFacts[]): boolean {
  return hosts.some((host) => {
    const match = identify(members, host);
    const isThere = match.isKnown && match.value?.member === member && match.value.basis === 'address';
    return isThere && provenCluster(host) === null;
  });
}

export function votersOn({ evidence }: DiskFacts): MemberInfo[] {
  return (evidence.report.confState?.members ?? []).filter(({ role }) => role === 'voter');
}

export interface Ranking extends RankingFacts {
  readonly disks: readonly ReadDisk[];
}
