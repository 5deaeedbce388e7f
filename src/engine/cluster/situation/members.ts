import type { Contents } from '../../live/cluster.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import type { MemberInfo } from '../../model/member-report.ts';
import type { DiskFacts, HostFacts } from './facts.ts';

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
  const isUnnamed = ({ view }: HostFacts): number => Number(view?.isUnnamed === true);
  for (const host of hosts.toSorted((a, b) => isUnnamed(a) - isUnnamed(b))) {
    const { view } = host;
    if (view === null || findMember(view.list, host) === undefined) continue;
    const same = clusters.find(
      ({ list, hosts: [first] }) =>
        (list.clusterId === view.list.clusterId || (view.isUnnamed === true && list.leader === view.list.leader)) &&
        findMember(list, host) !== undefined &&
        first !== undefined &&
        findMember(view.list, first) !== undefined,
    );
    if (same === undefined) clusters.push({ ...view, hosts: [host] });
    else same.hosts.push(host);
  }
  return clusters;
}

/** The member that runs on a host. A server that answers is known by its id, and any other by its settings. */
export function findMember({ members }: Pick<MemberList, 'members'>, host: HostFacts): LiveMember | undefined {
  const id = host.view === null ? null : (host.state?.memberId ?? null);
  return members.find((member) => (id === null ? isConfiguredAs(host, member) : member.id === id));
}

/** Whether the settings of a host are those of this member. */
export function isConfiguredAs(
  { identity }: Pick<HostFacts, 'identity'>,
  member: { readonly id: string; readonly name: string | null; readonly addresses: readonly string[] },
): boolean {
  if (identity.address !== null && member.addresses.includes(identity.address)) return true;
  return member.id === identity.id || (identity.name !== null && member.name === identity.name);
}

/**
 * The member that a disk belongs to, as the configuration on that disk lists it. If the store does not record its
 * server's id, the settings of the host decide. Hosts may have exchanged their addresses, so the address counts last.
 */
export function recordedMember({
  host,
  evidence: { report },
}: Pick<ReadDisk, 'host' | 'evidence'>): MemberInfo | undefined {
  const members = report.confState?.members ?? [];
  if (report.memberId !== null) return members.find(({ id }) => id === report.memberId);
  const named = members.find((member) => isConfiguredAs(host, { ...member, addresses: [] }));
  return named ?? members.find((member) => isConfiguredAs(host, member));
}

export function votersOn({ evidence }: DiskFacts): MemberInfo[] {
  return (evidence.report.confState?.members ?? []).filter(({ role }) => role === 'voter');
}
