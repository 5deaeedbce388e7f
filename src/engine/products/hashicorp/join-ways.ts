// Where the join settings of Consul, Nomad and Vault lead, and how to ask what is there.
import { z } from 'zod';
import { isWildcard } from '../../live/client-listener.ts';
import type { JoinAnswer, JoinTarget, JoinWays } from '../../live/join-ways.ts';
import type { HttpProbe } from '../../live/probes.ts';
import { firstSetting, splitItems } from '../../model/host-rules.ts';
import { addressOf, hostOf, joinAddress, splitAddress } from '../../system/route.ts';
import { SHADOWED_RETRY_JOIN } from './file-settings.ts';
import { HAS_AUTO_JOIN, readListener, repeatedBlocks } from './listener.ts';
import { type HashicorpKind, parseAs } from './live/api.ts';

type Settings = ReadonlyMap<string, string>;

const UNIDENTIFIED: JoinAnswer = { kind: 'unidentified' };
const HARMLESS: JoinAnswer = { kind: 'harmless' };

/** Null for a discovery, a template, a command or a variable. */
function parseTarget(entry: string, defaultPort: number): string | null {
  const { host, port } = splitAddress(entry.trim());
  return /^\w[\w.-]*$|^[\da-f]*:[\da-f.]*:[\da-f:.]*$/i.test(host) ? joinAddress(host, port || defaultPort) : null;
}

function readAdvertisedHost(settings: Settings, ...names: string[]): string | null {
  const host = hostOf(firstSetting(settings, ...names) ?? '');
  return isWildcard(host) || host.includes('{{') ? null : host;
}

function readAnswer<T>(schema: z.ZodType<T>, probe: HttpProbe): T | null {
  return probe.kind === 'answer' && probe.status === 200 ? parseAs(schema, probe) : null;
}

interface Agent {
  readonly kind: 'consul' | 'nomad';
  /** The lists of addresses: the key in the settings, the operator's name for it, and whether it is for the WAN. */
  readonly lists: readonly (readonly [key: string, setting: string, isWan?: true])[];
  readonly advertised: readonly string[];
  /** An entry without a port gets that of the agent's own gossip. */
  ports(settings: Settings): { lan: number; wan: number; raft: number };
  /** The query with which a server passes a request on to the agent's own datacenter or region. */
  scope(settings: Settings): string;
}

const PEERS = z
  .array(z.string())
  .nullable()
  .transform((peers) => peers ?? []);

function agentWays(agent: Agent): JoinWays {
  return {
    isGossip: true,
    listTargets(settings) {
      const { lan, wan } = agent.ports(settings);
      const isSecure = readListener[agent.kind](settings)?.isSecure ?? false;
      return agent.lists.flatMap(([key, setting, isWan]) =>
        splitItems(settings.get(key)).map((entry): JoinTarget => {
          // Consul writes a server of the WAN as `name.datacenter/address`.
          const address = parseTarget(entry.replace(/^[\w.-]+\//, ''), isWan ? wan : lan);
          return { setting, address, isSecure, ...(isWan && { isFederation: true }) };
        }),
      );
    },
    describeSelf: (settings) => ({
      host: readAdvertisedHost(settings, ...agent.advertised),
      ports: Object.values(agent.ports(settings)),
    }),
    listPeerPorts(settings) {
      const { raft, lan, wan } = agent.ports(settings);
      return [raft, lan, wan];
    },
    // Gossip does not tell the port of the API, so the agent's own is assumed.
    async identify({ address, isSecure }, settings, get) {
      const port = readListener[agent.kind](settings)?.port;
      if (port === undefined) return UNIDENTIFIED;
      const status = `${isSecure ? 'https' : 'http'}://${joinAddress(hostOf(address), port)}/v1/status`;
      const scope = agent.scope(settings);
      const [leader, peers, ownPeers] = await Promise.all([
        get(`${status}/leader?stale&${scope}`),
        get(`${status}/peers?stale&${scope}`),
        get(`${status}/peers?stale`),
      ]);
      const listed = readAnswer(PEERS, peers);
      // A server of another datacenter fails only the request that it would have to pass on.
      if (listed === null)
        return peers.kind === 'answer' && readAnswer(PEERS, ownPeers) !== null ? HARMLESS : UNIDENTIFIED;
      if (listed.length === 0) return HARMLESS;
      return { kind: 'cluster', leader: readAnswer(z.string(), leader) || null, peers: listed };
    },
  };
}

const consul = agentWays({
  kind: 'consul',
  lists: [
    ['retry-join', 'retry_join'],
    [SHADOWED_RETRY_JOIN, 'retry_join'],
    ['join', 'start_join'],
    ['retry-join-wan', 'retry_join_wan', true],
    ['join-wan', 'start_join_wan', true],
  ],
  advertised: ['advertise', 'advertise-addr', 'bind', 'bind-addr'],
  ports: (settings) => ({
    lan: Number(firstSetting(settings, 'serf-lan-port', 'ports.serf_lan') ?? 8301),
    wan: Number(firstSetting(settings, 'serf-wan-port', 'ports.serf_wan') ?? 8302),
    raft: Number(firstSetting(settings, 'server-port', 'ports.server') ?? 8300),
  }),
  scope: (settings) => `dc=${encodeURIComponent((firstSetting(settings, 'datacenter') ?? 'dc1').toLowerCase())}`,
});

const nomadAgent = agentWays({
  kind: 'nomad',
  lists: [
    ['retry-join', 'retry_join'],
    ['join', 'start_join'],
  ],
  advertised: ['advertise.serf', 'advertise.rpc', 'addresses.serf', 'bind', 'bind-addr'],
  ports(settings) {
    const serf = Number(settings.get('ports.serf') ?? 4648);
    return { lan: serf, wan: serf, raft: Number(settings.get('ports.rpc') ?? 4647) };
  },
  scope: (settings) => `region=${encodeURIComponent(firstSetting(settings, 'region') ?? 'global')}`,
});

/** Unless that is turned off, a server also joins those that Consul lists (nomad/server.go `setupConsulSyncer`). */
const nomad: JoinWays = {
  ...nomadAgent,
  listTargets(settings) {
    const listed = nomadAgent.listTargets(settings);
    if (settings.get('consul.server-auto-join') === 'false') return listed;
    const directory = parseTarget(addressOf(settings.get('consul.address') ?? '127.0.0.1'), 8500);
    return [
      ...listed,
      { setting: 'server_auto_join', address: null, isSecure: false, ...(directory && { directory }) },
    ];
  },
};

const SEAL = z.object({ initialized: z.boolean() });
const LEADER = z.object({ isself: z.boolean(), leaderaddress: z.string(), leaderclusteraddress: z.string() });

/** A restored copy has the cluster id of its original, so only the address of the active node tells them apart. */
const vault: JoinWays = {
  isGossip: false,
  listTargets(settings) {
    const targets = repeatedBlocks(settings, 'joins').flatMap((block): JoinTarget[] => {
      const url = block.get('leader_api_addr');
      if (url === undefined) return [];
      return [{ setting: 'retry_join', address: parseTarget(addressOf(url), 8200), isSecure: !/^http:/i.test(url) }];
    });
    const discovery = { setting: 'auto_join', address: null, isSecure: true };
    return settings.has(HAS_AUTO_JOIN) ? [...targets, discovery] : targets;
  },
  describeSelf(settings) {
    const api = readListener.vault(settings)?.port ?? 8200;
    const { port } = splitAddress(addressOf(settings.get('cluster-addr') ?? ''));
    return { host: readAdvertisedHost(settings, 'cluster-addr'), ports: [api, port || api + 1] };
  },
  listPeerPorts(settings) {
    const portIn = (address: string | undefined): number => splitAddress(addressOf(address ?? '')).port;
    const listening = repeatedBlocks(settings, 'listeners').map(
      (block) => portIn(block.get('cluster_address')) || (portIn(block.get('address')) || 8200) + 1,
    );
    const ports = [portIn(settings.get('cluster-addr')), ...listening].filter((port) => port > 0);
    return ports.length === 0 ? [8201] : ports;
  },
  async identify({ address, isSecure }, _settings, get) {
    const url = `${isSecure ? 'https' : 'http'}://${address}`;
    const [seal, leader] = await Promise.all([get(`${url}/v1/sys/seal-status`), get(`${url}/v1/sys/leader`)]);
    const [status, named] = [readAnswer(SEAL, seal), readAnswer(LEADER, leader)];
    if (status === null && named === null) return UNIDENTIFIED;
    if (status?.initialized === false) return HARMLESS;
    if (named === null || named.leaderclusteraddress === '') return { kind: 'cluster', leader: null, peers: [] };
    const active = addressOf(named.leaderclusteraddress);
    // A standby keeps naming the last active node for ever.
    const isReachable = /^https?:\/\/[\w.:[\]-]+\/?$/.test(named.leaderaddress);
    const leads =
      named.isself ||
      (isReachable && readAnswer(LEADER, await get(`${named.leaderaddress.replace(/\/$/, '')}/v1/sys/leader`))?.isself);
    return { kind: 'cluster', leader: leads === true ? active : null, peers: [active] };
  },
};

export const joinWays: Readonly<Record<HashicorpKind, JoinWays>> = { consul, nomad, vault };
