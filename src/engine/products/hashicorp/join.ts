import { z } from 'zod';
import type { Connection } from '../../live/connection.ts';
import {
  type ConfiguredIdentity,
  differingSettings,
  type InstalledServer,
  type JoinedCluster,
  type JoinRules,
  type JoinSettings,
  type KnownCluster,
  type SealRules,
  type ServerDescription,
  STAND_IN,
} from '../../live/join-rules.ts';
import { firstSetting, joinItems, splitItems } from '../../model/host-rules.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import type { HttpAnswer, HttpRequest } from '../../system/http.ts';
import { hostOf, joinAddress, splitAddress } from '../../system/route.ts';
import { describeLostAgentToken } from './agent-token.ts';
import { joinWays } from './join-ways.ts';
import { type HashicorpKind, openApi, parseAs } from './live/api.ts';
import { NO_BOOTSTRAP } from './membership.ts';

const ASK_MS = 3000;
const DENIED = 403;

/** Returns the first answer of the endpoints, or null if there is none. */
async function ask(
  kind: HashicorpKind,
  connection: Connection,
  path: string,
  request: Partial<HttpRequest> = {},
): Promise<HttpAnswer | null> {
  const { client, urls } = openApi(kind, connection);
  for (const url of urls) {
    const answer = await client.ask(`${url}${path}`, { timeoutMs: ASK_MS, ...request }).catch(() => null);
    if (answer !== null) return answer;
  }
  return null;
}

/** The first of these settings, unless it is a wildcard or a template that only the server can resolve. */
function literalAddress({ settings }: ServerDescription, ...names: readonly string[]): string | null {
  const address = firstSetting(settings, ...names);
  return address === null || address.includes('{{') || /^(?:0\.0\.0\.0|::)$/.test(hostOf(address)) ? null : address;
}

const peer = z.object({
  name: z.string(),
  addr: z.string(),
  port: z.number(),
  tags: z.object({ port: z.string().optional() }),
});
const GOSSIP_MEMBERS = z.union([
  z.array(peer),
  z.object({ members: z.array(peer) }).transform(({ members }) => members),
]);

interface GossipMember {
  readonly name: string;
  readonly address: string;
}

interface Gossip {
  readonly kind: 'consul' | 'nomad';
  readonly port: number;
  readonly identity: JoinRules['identity'];
  joinPath(address: string): string;
  /** The gossip address of a new server. Absent if only that server is asked to join. */
  ownAddress?(server: ServerDescription): string | null;
}

/**
 * From 2.1 on, Nomad wants a token for a join, and a server without data knows no tokens. A member does, and gossip
 * works in both directions.
 * @see Nomad v2.1.1, command/agent/agent_endpoint.go (`AgentJoinRequest`)
 */
async function invite(gossip: Gossip, server: InstalledServer, cluster: JoinedCluster): Promise<string | null> {
  const address = gossip.ownAddress?.(server) ?? null;
  if (address === null) return null;
  const answer = await ask(gossip.kind, cluster.connection, gossip.joinPath(address), { method: 'PUT' });
  return answer?.status === DENIED
    ? 'it waits for its retry_join, because a request to join needs a token with agent { policy = "write" }'
    : null;
}

/** Consul and Nomad servers meet by gossip. The leader then adds the new one, and gives it a vote once it is stable. */
function gossipRules(gossip: Gossip): JoinRules {
  /** The healthy members as gossip knows them. A token may lack the right to list them, so the usual port is the fallback. */
  const findMembers = async ({ list, connection }: KnownCluster): Promise<GossipMember[]> => {
    const known =
      (connection && parseAs(GOSSIP_MEMBERS, await ask(gossip.kind, connection, '/v1/agent/members'))) ?? [];
    return list.members
      .filter(({ healthy, isLeader }) => healthy || isLeader)
      .map(({ name, addresses: [address = ''] }) => {
        const found = known.find((other) => other.name === name);
        return { name, address: joinAddress(found?.addr ?? hostOf(address), found?.port ?? gossip.port) };
      });
  };
  // Before they found a cluster, servers ask each other for an existing one. It takes three empty ones to miss it.
  const mayFoundCluster = async ({ settings }: InstalledServer): Promise<boolean> =>
    settings.get('bootstrap') === 'true' || ['1', '2'].includes(settings.get('bootstrap-expect') ?? '');
  const changesFor = async (
    server: InstalledServer,
    members: readonly GossipMember[],
  ): Promise<Omit<JoinSettings, 'member'>> => {
    const noBootstrap = differingSettings(server.settings, NO_BOOTSTRAP);
    const isNeeded = await mayFoundCluster(server);
    const precautions = new Map(isNeeded ? [] : noBootstrap);
    // A server that leaves when it is stopped forgets the others, so the settings must name one that lives.
    const named = splitItems(server.settings.get('retry-join')).map((entry) => hostOf(entry.trim()));
    const isNamed = ({ name, address }: GossipMember): boolean =>
      named.includes(hostOf(address)) || named.includes(name);
    if (!members.some(isNamed)) precautions.set('retry-join', joinItems(members.map(({ address }) => address)));
    return { changes: isNeeded ? noBootstrap : new Map(), precautions };
  };
  return {
    identity: gossip.identity,
    mayFoundCluster,
    newIdentityRisk: async () => null,
    // A server with data ignores bootstrap_expect.
    firstSettings: async () => new Map(),
    async joinSettings(server, cluster) {
      const [{ name, address }, members] = await Promise.all([gossip.identity(server), findMembers(cluster)]);
      const member = { id: name ?? '', name: name ?? '', address: address ?? '' };
      return { member, ...(await changesFor(server, members)) };
    },
    async draftSettings(server, change) {
      if (change === 'first') return { changes: new Map(), standIns: [] };
      const members = [{ name: STAND_IN, address: joinAddress(STAND_IN, gossip.port) }];
      return { ...(await changesFor(server, members)), standIns: ['retry-join'] };
    },
    initialise: null,
    // retry_join tries its addresses in turn, and waits 10 s for each host that is off the network.
    async introduce(server, own, cluster) {
      const [first] = await findMembers(cluster);
      const answer = first && (await ask(gossip.kind, own, gossip.joinPath(first.address), { method: 'PUT' }));
      return answer?.status === DENIED ? invite(gossip, server, cluster) : null;
    },
    ways: joinWays[gossip.kind],
    seal: null,
  };
}

const consul = gossipRules({
  kind: 'consul',
  port: 8301,
  async identity(server) {
    const { settings } = server;
    const host = literalAddress(server, 'advertise', 'advertise-addr', 'bind', 'bind-addr');
    return {
      name: firstSetting(settings, 'node', 'node-name') ?? (await server.hostname()),
      id: firstSetting(settings, 'node-id')?.toLowerCase() ?? null,
      address:
        host === null
          ? null
          : joinAddress(hostOf(host), Number(firstSetting(settings, 'server-port', 'ports.server') ?? 8300)),
    };
  },
  joinPath: (address) => `/v1/agent/join/${address}`,
});

const nomad = gossipRules({
  kind: 'nomad',
  port: 4648,
  async identity(server) {
    const { settings } = server;
    const address = literalAddress(server, 'advertise.rpc', 'addresses.rpc', 'bind', 'bind-addr');
    const name = firstSetting(settings, 'node', 'name') ?? (await server.hostname());
    const hasPort = address !== null && splitAddress(address).port !== 0;
    return {
      name: `${name}.${firstSetting(settings, 'region') ?? 'global'}`,
      id: null,
      address:
        address === null || hasPort ? address : joinAddress(hostOf(address), Number(settings.get('ports.rpc') ?? 4647)),
    };
  },
  joinPath: (address) => `/v1/agent/join?address=${encodeURIComponent(address)}`,
  ownAddress(server) {
    const address = literalAddress(server, 'advertise.serf', 'addresses.serf', 'bind', 'bind-addr');
    if (address === null) return null;
    const { host, port } = splitAddress(address);
    return joinAddress(host, port || Number(server.settings.get('ports.serf') ?? 4648));
  },
});

const SEAL_STATUS = z.object({ sealed: z.boolean(), recoveryseal: z.boolean(), t: z.number(), progress: z.number() });
const LEADER = z.object({ leaderaddress: z.string().min(1) });
const ERRORS = z.object({ errors: z.array(z.string()) });

const seal: SealRules = {
  async missingKeys(own) {
    const status = parseAs(SEAL_STATUS, await ask('vault', { ...own, token: null }, '/v1/sys/seal-status'));
    return status === null || !status.sealed || status.recoveryseal
      ? null
      : { given: status.progress, needed: status.t };
  },
  variables(url, { serverName }, caFile) {
    // The clients prefer the address of an agent, and OpenBao's prefers its own names.
    const values = Object.entries({ ADDR: url, AGENT_ADDR: '', CACERT: caFile, TLS_SERVER_NAME: serverName });
    const both = values.flatMap(([name, value]) =>
      value == null ? [] : ['VAULT', 'BAO'].map((prefix) => [`${prefix}_${name}`, value]),
    );
    return Object.fromEntries(both) as Record<string, string>;
  },
  command: (program) => [/bao[^/]*$/.test(program ?? '') ? 'bao' : 'vault', 'operator', 'unseal'],
  addressFlag: (url) => `-address=${shellQuote(url)}`,
};

/** Without node_id, Vault draws an id at its first start and keeps it in a file. */
async function vaultIdentity(server: ServerDescription): Promise<ConfiguredIdentity> {
  const { settings } = server;
  const id =
    firstSetting(settings, 'name') ?? (await server.readFile(`${settings.get('data-dir')}/node-id`))?.trim() ?? null;
  const address = firstSetting(settings, 'cluster-addr')?.replace(/^\w+:\/\/|\/$/g, '') ?? null;
  return { name: id, id, address: address?.includes('{{') === true ? null : address };
}

/** Does what `vault operator raft join` does. retry_join may be missing, or name only hosts that are lost. */
async function joinVault(
  server: InstalledServer,
  own: Connection,
  { connection, list }: JoinedCluster,
): Promise<string | null> {
  const leader = parseAs(LEADER, await ask('vault', connection, '/v1/sys/leader'));
  if (leader === null) return 'the cluster names no active node';
  const join = async (extra: Record<string, string | null>): Promise<string | null> => {
    const body = JSON.stringify({
      leader_api_addr: leader.leaderaddress,
      leader_ca_cert: connection.tls?.ca ?? '',
      ...extra,
    });
    const request = { method: 'POST', body, timeoutMs: 15_000 } as const;
    const answer = await ask('vault', { ...own, token: null }, '/v1/sys/storage/raft/join', request);
    if (answer === null) return 'it does not answer the request to join';
    if (answer.status === 200) return null;
    const reason = parseAs(ERRORS, answer)?.errors.join('; ') ?? `HTTP ${answer.status}`;
    return `it cannot join ${leader.leaderaddress}: ${reason}. Its log has the cause`;
  };
  let problem = await join({});
  if (problem === null || !leader.leaderaddress.startsWith('https:')) return problem;
  // The active node may want a client certificate, or have a certificate for another name. The key of the joining
  // server only goes back to that server.
  const { settings } = server;
  const [certificate, key] = await Promise.all(
    ['listener.tls_cert_file', 'listener.tls_key_file'].map(async (name) => {
      const file = firstSetting(settings, name);
      return file === null || own.tls === null ? null : await server.readFile(file);
    }),
  );
  const client = certificate != null && key != null && { leader_client_cert: certificate, leader_client_key: key };
  // The Helm chart advertises the IP address of the pod, which no certificate names. The other names are that of the
  // node's cluster address, and those under which this tool has verified the members.
  const peer = list.members.find(({ isLeader }) => isLeader)?.addresses ?? [];
  const hosts = [leader.leaderaddress, ...peer, ...connection.endpoints].map(hostOf);
  for (const name of new Set([connection.serverName ?? [], hosts].flat())) {
    problem = await join({ ...client, leader_tls_servername: name });
    if (problem === null) break;
  }
  return problem;
}

const vault: JoinRules = {
  identity: vaultIdentity,
  // Only `vault operator init` founds a cluster.
  mayFoundCluster: async () => false,
  newIdentityRisk: async () => null,
  firstSettings: async () => new Map(),
  async joinSettings(server) {
    const { id, address } = await vaultIdentity(server);
    return { member: { id: id ?? '', name: id ?? '', address: address ?? '' }, changes: new Map() };
  },
  draftSettings: async () => ({ changes: new Map(), standIns: [] }),
  initialise: null,
  introduce: joinVault,
  ways: joinWays.vault,
  seal,
};

export const joinRules: Readonly<Record<HashicorpKind, JoinRules>> = {
  consul: { ...consul, describeLostFiles: describeLostAgentToken },
  nomad,
  vault,
};
