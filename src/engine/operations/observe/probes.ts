// Lets `observeCluster` look at the servers that a platform has found.
import type { CostlyProbes } from '../../cluster/answers.ts';
import { DiskReader } from '../../cluster/disks/reader.ts';
import { findExpectedMember } from '../../cluster/identify.ts';
import { observeCluster, type Probes } from '../../cluster/observe.ts';
import type { ObservedHost } from '../../cluster/view.ts';
import { readNetwork } from '../../sites/addresses.ts';
import { measureData } from '../../sites/data.ts';
import type { ConfiguredIdentity } from '../../live/join-rules.ts';
import type { LiveMember, MemberList } from '../../live/member-list.ts';
import { REAL_CLOCK } from '../../system/wait.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { installedServer } from '../../sites/servers/installed-server.ts';
import { readLostFiles } from './lost-files.ts';

export type SeenHost = ObservedHost<HostServer>;

export function hostProbes(access: ClusterAccess): Probes<HostServer> {
  return {
    clock: REAL_CLOCK,
    describe: ({ host, data }) => ({ name: host.name, target: host.target, dataDir: data.dataDir }),
    readIdentity: configuredIdentity,
    isRunning: ({ service }) => service.isRunning(),
    hasFiles: async ({ data }) => (await measureData(data)).files > 0,
    readLostFiles,
    needsHelper: ({ host }) => host.orchestrator?.needsHelper(),
    readWorkload: ({ host }) => host.orchestrator?.readWorkload(),
    ask: (server, timeoutMs) => access.ask(server, timeoutMs),
    open: (servers, options) => access.open(servers, options),
  };
}

export function costlyProbes(access: ClusterAccess, disks: DiskReader<SeenHost>): CostlyProbes<HostServer> {
  return {
    ...hostProbes(access),
    disks,
    readNetwork: ({ host }, names) => readNetwork(host, names),
    askOthersFrom: (server) => access.askOthersFrom(server),
  };
}

/** Observes who each of these servers is. @throws {InspectorError} If a host cannot be used. */
export async function identifyServers(
  servers: readonly HostServer[],
  access: ClusterAccess,
): Promise<readonly SeenHost[]> {
  const { hosts, failures } = await observeCluster(servers, hostProbes(access), { depth: 'identity' });
  if (failures[0] !== undefined) throw failures[0];
  return hosts;
}

/** The name, id and peer address that the settings of a server give it, as far as they do. */
export async function configuredIdentity(server: HostServer): Promise<ConfiguredIdentity> {
  const identity = await (await server.product.loadJoinRules()).identity(installedServer(server));
  return { ...identity, address: identity.address?.split(',')[0] ?? null };
}

/** Returns a function that finds the member on the named host in a list. */
export async function memberFinderOn(
  name: string,
  { servers, access }: { readonly servers: readonly HostServer[]; readonly access: ClusterAccess },
): Promise<(list: MemberList) => LiveMember | undefined> {
  const all = await identifyServers(servers, access);
  const host = all.find(({ server }) => server.host.name === name || server.host.target === name);
  return ({ members }) => host && findExpectedMember(members, host, all);
}
