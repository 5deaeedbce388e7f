import { compareHosts, describeUnnamed, NAME_ALL_HOSTS, placeHosts } from '../../cluster/named-hosts.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { MemberList } from '../../live/member-list.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import type { FoundServers } from '../../sites/servers/usable-servers.ts';
import { parseHost } from '../../system/route.ts';
import { identifyServers } from './probes.ts';

/** Describes the members that are on none of these hosts. Their servers are asked only if names and addresses leave one. */
export async function warnOfUnnamed(
  list: MemberList,
  { servers, unusable, access }: FoundServers & { readonly access: ClusterAccess },
): Promise<string | null> {
  const machinesOf = (server: HostServer) => [server.host.name, parseHost(access.endpoint(server))];
  const others = unusable.map(({ host }) => host.name);
  const findUnnamed = (hosts: Parameters<typeof placeHosts>[1]) =>
    compareHosts(list, placeHosts(list.members, hosts, others)).unnamed;
  const named = servers.map((server) => ({
    name: server.host.name,
    identity: { id: null, name: server.facts.name, address: null },
    machines: machinesOf(server),
  }));
  if (findUnnamed(named).length === 0) return null;
  const seen = await unlessFailed(identifyServers(servers, access));
  const unnamed = findUnnamed(seen?.map((host) => ({ ...host, machines: machinesOf(host.server) })) ?? named);
  return unnamed.length === 0 ? null : `${describeUnnamed(list, unnamed)}. ${NAME_ALL_HOSTS}`;
}
