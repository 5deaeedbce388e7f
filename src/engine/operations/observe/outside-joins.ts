// Follows the join settings of a server to the addresses that are not its own cluster's, and asks what is there.
import { judgeOutsideJoins, leadsTo, type OutsideAnswer, type ServerPlace } from '../../cluster/outside-joins.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { JoinTarget, JoinWays } from '../../live/join-ways.ts';
import type { MemberList } from '../../live/member-list.ts';
import { probeHttp } from '../../live/probes.ts';
import { CLEAR_FORECAST, type Forecast } from '../../model/forecast.ts';
import { readNetwork } from '../../sites/addresses.ts';
import { readBlock } from '../../sites/block/host-block.ts';
import type { Reach } from '../../sites/host.ts';
import type { ClusterAccess } from '../../sites/servers/access.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { installedServer } from '../../sites/servers/installed-server.ts';
import { addressOf, hostOf, joinAddress, type Route, splitAddress } from '../../system/route.ts';
import { untilAborted } from '../../system/wait.ts';

/** Long enough for a lost packet to be sent again. */
const REACH_MS = 2000;
/** Includes the time to open a tunnel. Only an address that accepts connections is waited for this long. */
const ANSWER_MS = 10_000;
const LOOPBACK = ['localhost', '127.0.0.1', '::1'];

/** The cluster that a server is started for. */
export interface OwnCluster {
  /** The servers on the named hosts. Calls that pass the same array share one reading of the addresses of machines. */
  readonly hosts: readonly HostServer[];
  /** Its members, if it serves. */
  readonly list?: MemberList | undefined;
  /** Set if it is, or has been, made anew from a disk or a backup in this change. */
  readonly isRebuilt?: boolean | undefined;
  /** The peer addresses that the data of the hosts records. After a rebuild, these are the old voters'. */
  readonly recorded?: readonly string[] | undefined;
  /** The peer addresses of voters that have just been asked in vain. Their hosts are not waited for again. */
  readonly silent?: readonly string[] | undefined;
}

export interface StartOptions {
  /** Set if it is an old member that starts on the data that it has. */
  readonly isRestart?: boolean;
  /** Turns the refusal into a warning. */
  readonly isOverridden?: boolean;
}

type AddressedTarget = JoinTarget & { readonly address: string };

/**
 * Finds out whether a start would take this server into another cluster. It changes nothing, and asks nobody if the
 * settings name only addresses that the settings of the hosts, or the members, have too.
 */
export async function findOutsideJoins(
  server: HostServer,
  cluster: OwnCluster,
  access: ClusterAccess,
  { isRestart = false, isOverridden = false }: StartOptions = {},
): Promise<Forecast> {
  const { ways } = await server.product.loadJoinRules();
  if (ways === null || (isRestart && !ways.isGossip)) return CLEAR_FORECAST;
  const { settings } = installedServer(server);
  const { ports } = ways.describeSelf(settings);
  const { list, isRebuilt = false } = cluster;
  const members = placeMembers(list?.members.flatMap(({ addresses }) => addresses) ?? [], ports);
  const recorded = placeMembers(cluster.recorded ?? [], ports);
  const kept = list === undefined && !isRebuilt ? recorded : members;
  const named = [{ names: LOOPBACK, ports }, ...cluster.hosts.map((each) => placeServer(each, ways, [])), ...kept];
  const settled = [...named, ...placeMembers(cluster.silent ?? [], ports)];
  const listed = await withoutIdleDirectories(server, ways.listTargets(settings), isRebuilt);
  const open = await withoutOwnWorkload(
    server,
    listed.filter(({ address }) => address === null || !leadsTo(settled, address)),
  );

  const addressed = open.filter((target): target is AddressedTarget => target.address !== null);
  const { own, outside } =
    addressed.length === 0
      ? { own: named, outside: [] }
      : await resolveTargets(server, addressed, { named, hosts: cluster.hosts, ways });
  const ask = askFrom(server, ways, access);
  const unsettled = outside.filter(({ address }) => !leadsTo(settled, address));
  const blocked = ways.isGossip && unsettled.length > 0 ? await listBlocked(cluster.hosts, ports) : [];
  const asked = unsettled.filter(({ address }) => !leadsTo(blocked, address));
  const answers = [
    ...(await Promise.all(asked.map(async (target) => ({ ...target, answer: await ask(target) })))),
    ...open.flatMap((target) => (target.address === null ? { ...target, answer: UNCHECKED } : [])),
  ];
  const facts = { host: server.host.name, isGossip: ways.isGossip, isListed: list !== undefined };
  return judgeOutsideJoins({ ...facts, isRebuilt, isOverridden, own, recorded, answers });
}

/** Every server gets the members' block before it starts, and cannot gossip with these. */
async function listBlocked(hosts: readonly HostServer[], ports: readonly number[]): Promise<ServerPlace[]> {
  const blocks = await Promise.all(hosts.map((server) => unlessFailed(readBlock(server))));
  const voters = blocks.flatMap((block) => (block?.state === 'stands' ? block.voters : []));
  return voters.filter(({ isBlocked }) => isBlocked).map(({ name, ip }) => ({ names: [name, ip], ports }));
}

const UNCHECKED: OutsideAnswer = { kind: 'unchecked' };

function placeServer(server: HostServer, ways: JoinWays, ips: readonly string[]): ServerPlace {
  const { host, ports } = ways.describeSelf(installedServer(server).settings);
  return { names: [server.host.name, ...(host === null ? [] : [host]), ...ips], ports };
}

/** A member is known only by its peer address. Its other ports are taken to be those of the server that starts. */
function placeMembers(addresses: readonly string[], ports: readonly number[]): ServerPlace[] {
  return addresses.map((address) => {
    const { host, port } = splitAddress(addressOf(address));
    return { names: [host], ports: [port, ...ports] };
  });
}

/** A directory lists the cluster that a server was set up for, which is another one only after a rebuild. */
async function withoutIdleDirectories({ host }: HostServer, targets: readonly JoinTarget[], isRebuilt: boolean) {
  const isUsed = async ({ directory }: JoinTarget): Promise<boolean> => {
    if (directory === undefined) return true;
    if (!isRebuilt) return false;
    // A stopped container has no network from which to try it.
    if (!host.abilities.showsMachine) return !LOOPBACK.includes(hostOf(directory));
    return ['open', null].includes(await unlessFailed(host.reach(directory, REACH_MS)));
  };
  const areUsed = await Promise.all(targets.map(isUsed));
  return targets.filter((_, at) => areUsed[at]);
}

/** The names of a StatefulSet's pods and of its own Service need no pod from which to try them. */
async function withoutOwnWorkload({ host }: HostServer, targets: readonly JoinTarget[]): Promise<JoinTarget[]> {
  const { orchestrator } = host;
  if (orchestrator === undefined) return [...targets];
  const areOwn = await Promise.all(
    targets.map(async ({ address }) => address !== null && unlessFailed(orchestrator.isOwnName(hostOf(address)))),
  );
  return targets.filter((_, at) => areOwn[at] !== true);
}

const ipsOfHosts = new WeakMap<readonly HostServer[], Promise<string[][]>>();

function readIps(hosts: readonly HostServer[]): Promise<string[][]> {
  const read = async ({ host }: HostServer): Promise<string[]> =>
    (await unlessFailed(readNetwork(host, [])))?.own ?? [];
  // A container may have got another address at a start since the last reading.
  const areLasting = hosts.every(({ host }) => host.abilities.showsMachine);
  const ips = (areLasting ? ipsOfHosts.get(hosts) : undefined) ?? Promise.all(hosts.map(read));
  ipsOfHosts.set(hosts, ips);
  return ips;
}

/** Looks up the names as the host does. A name for own and other machines at once is replaced by the others. */
async function resolveTargets(
  { host }: HostServer,
  targets: readonly AddressedTarget[],
  { named, hosts, ways }: { named: readonly ServerPlace[]; hosts: readonly HostServer[]; ways: JoinWays },
): Promise<{ own: ServerPlace[]; outside: AddressedTarget[] }> {
  const names = [...new Set(targets.map(({ address }) => hostOf(address)))];
  const [ips, network] = await Promise.all([readIps(hosts), unlessFailed(readNetwork(host, names))]);
  const own = [...named, ...hosts.map((each, at) => placeServer(each, ways, ips[at] ?? []))];
  const outside = targets.flatMap((target) => {
    const { host: name, port } = splitAddress(target.address);
    const all = (network?.resolved[name] ?? []).map((ip) => joinAddress(ip, port));
    const others = all.filter((address) => !leadsTo(own, address));
    return others.length === all.length ? [target] : others.map((address) => ({ ...target, address }));
  });
  return { own, outside: outside.filter(({ address }) => !leadsTo(own, address)) };
}

/** Every connection goes through the host, because an address may lead to a different machine from here. */
function askFrom(server: HostServer, ways: JoinWays, access: ClusterAccess) {
  const { host } = server;
  const tried = new Map<string, Promise<Reach | null>>();
  const reach = (address: string): Promise<Reach | null> => {
    const found = tried.get(address) ?? unlessFailed(host.reach(address, REACH_MS));
    tried.set(address, found);
    return found;
  };
  const open = async (address: string): Promise<string> => {
    const forwarded = (await reach(address)) === 'open' ? await unlessFailed(host.forward(address)) : null;
    if (forwarded === null) throw Object.assign(new Error(`${address} does not answer`), { code: 'EHOSTUNREACH' });
    return forwarded;
  };
  const route: Route = { dial: (address, signal) => untilAborted(open(address), signal), certificateName: () => null };
  return async (target: AddressedTarget): Promise<OutsideAnswer> => {
    const port = await reach(target.address);
    if (port !== 'open') return port === null ? UNCHECKED : { kind: 'silent' };
    const tls = (await unlessFailed(access.connection([server])))?.tls ?? null;
    const get = (url: string) => probeHttp(url, { tls, route, signal: AbortSignal.timeout(ANSWER_MS) });
    return ways.identify(target, installedServer(server).settings, get);
  };
}
