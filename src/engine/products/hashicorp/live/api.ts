import type { LookupFunction } from 'node:net';
import { z } from 'zod';
import type { MemberId } from '../../../model/raft.ts';
import { type HttpRequest, HttpClient } from '../../../system/http.ts';
import type { PartKind } from '../../../live/cluster.ts';
import type { Scope, Connection } from '../../../live/connection.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { DETECT_MS } from '../../../live/client-conventions.ts';
import { joinAddress } from '../../../system/route.ts';

export type HashicorpKind = 'consul' | 'nomad' | 'vault';

export type Call = Pick<HttpRequest, 'method' | 'body'> & { readonly path: string };

/** A call, and how to find one fact in its answer. `read` returns null if the answer does not have it. */
export interface Question<T> {
  readonly path: string;
  readonly read: (answer: unknown) => T | null;
}

/** The HTTP API of one product. All three use the same Raft and autopilot libraries, under different paths. */
export interface HashicorpApi {
  readonly title: string;
  readonly tokenHeader: string;
  readonly tokenVariable: string;
  /** The token that a call needs, as in "It needs …". */
  readonly right: (call: Call) => string;
  readonly configuration: string;
  /** Reports the last index, health and version of each server. */
  readonly health: string;
  readonly snapshot: string;
  /** A request without effect that only an elected leader answers. It needs no other right than `configuration`. */
  readonly probe: string;
  /** The calls that return the name of the cluster. The first one that a token may make is used. */
  readonly identity: readonly [Question<string>, ...Question<string>[]];
  /** Needs no token, and returns the address of the leader. */
  readonly leader: Question<string>;
  /** The calls that may show whether the servers run an Enterprise edition. */
  readonly edition: readonly Question<boolean>[];
  /** How many keys a server needs after a start. Absent if the servers have no seal. */
  readonly unsealKeys?: Question<number>;
  /** The versions of the clients that are not down. Absent if no agents run workloads. */
  readonly clientVersions?: Question<string[]>;
  /** Absent if the product has no mounts. */
  readonly inUse?: Readonly<Record<PartKind, Question<string[]>>>;
  /** The settings of autopilot. */
  readonly autopilot: string;
  /** Asks whether the token may hand over the leadership. Null if listing the members or upgrading needs no less. */
  readonly mayHandOver: (Question<boolean> & Call) | null;
  /** A call that needs no token and tells clusters apart, by their id or by the addresses of their servers. */
  readonly anonymous: { readonly path: string; readonly tells: 'id' | 'peers' };
  readonly remove: (id: MemberId) => Call;
  readonly handOver: (to: MemberId) => Call;
  /** The first version that can hand over the leadership; older ones answer 404. */
  readonly handsOverSince: string;
  /** Whether the operator can choose the next leader. */
  readonly choosesLeader: boolean;
}

const operator = '/v1/operator';
const byId = (path: string, id: MemberId): string => `${path}?id=${encodeURIComponent(id)}`;

const STATUS_LEADER: Question<string> = { path: '/v1/status/leader?stale', read: (address) => stringAt(address) };
const LICENSE: Question<boolean> = {
  path: `${operator}/license`,
  read: (answer) => stringAt(answer, 'license', 'licenseid') !== null || null,
};
const ALLOWED = z.tuple([z.object({ allow: z.boolean() })]);
/** A server with a recovery seal unseals itself. */
const VAULT_SEAL = z.object({ recoveryseal: z.boolean(), t: z.number() });
const VAULT_EDITION = z.object({ enterprise: z.boolean().optional(), version: z.string() });

function consulRight({ path, method = 'GET' }: Call): string {
  if (path === '/v1/agent/self') return 'a token with agent_prefix "" { policy = "read" }';
  if (path.startsWith('/v1/snapshot')) return 'a token with acl = "write", such as a management token';
  if (path.startsWith('/v1/kv/')) return 'a token with policy = "read" for the key';
  if (path.startsWith('/v1/txn')) return 'a token with policy = "write" for the key';
  return `a token with operator = "${method === 'GET' ? 'read' : 'write'}"`;
}

const NOMAD_NODES = z.array(z.object({ status: z.string(), version: z.string() }));

function nomadRight({ path }: Call): string {
  if (path === '/v1/agent/self') return 'a token with agent { policy = "read" }';
  if (path.startsWith('/v1/var/'))
    return 'a token with read, write and destroy on the variables raft-inspector/* of the namespace default';
  if (path.startsWith(`${operator}/snapshot`))
    return 'a management token or, in newer releases, one with operator { capabilities = ["snapshot-save"] }';
  return path.startsWith(`${operator}/autopilot/`) ? 'a token with operator { policy = "read" }' : 'a management token';
}

const MOUNT = z.object({
  type: z.string(),
  options: z.object({ format: z.string().optional() }).nullish(),
  // Only an external plugin has a checksum.
  runningsha256: z.string().optional(),
});
const MOUNTS = z.object({ data: z.record(z.string(), MOUNT) }).transform(({ data }) => Object.values(data));

function askMounts(path: string, name: (mount: z.output<typeof MOUNT>) => string | []): Question<string[]> {
  return { path, read: (answer) => MOUNTS.safeParse(answer).data?.flatMap(name) ?? null };
}

function vaultRight({ path, method = 'GET' }: Call): string {
  const { configuration, health } = APIS.vault;
  const capabilities = method === 'GET' ? '"read"' : path === '/v1/sys/step-down' ? '"update", "sudo"' : '"update"';
  // The member list takes both calls.
  const paths = [configuration, health].includes(path) ? [configuration, health] : [path];
  const rules = paths.map((each) => `path "${each.replace('/v1/', '')}" { capabilities = [${capabilities}] }`);
  return `a token with ${rules.join(' ')}`;
}

export const APIS: Readonly<Record<HashicorpKind, HashicorpApi>> = {
  consul: {
    title: 'Consul',
    tokenHeader: 'X-Consul-Token',
    tokenVariable: 'CONSUL_HTTP_TOKEN',
    right: consulRight,
    configuration: `${operator}/raft/configuration`,
    health: `${operator}/autopilot/health`,
    snapshot: '/v1/snapshot',
    // The catalog leaves out what a token may not read, whereas a key would be refused.
    probe: '/v1/catalog/service/raft-inspector-probe?consistent',
    identity: [
      { path: '/v1/agent/self', read: (self) => stringAt(self, 'config', 'datacenter') },
      // This needs no right. The list is sorted by distance, so it begins with the agent's own datacenter.
      { path: '/v1/catalog/datacenters', read: (names) => (Array.isArray(names) ? stringAt(names[0]) : null) },
    ],
    leader: STATUS_LEADER,
    edition: [
      {
        path: '/v1/agent/self',
        read: (self) =>
          [
            stringAt(self, 'config', 'version'),
            ...['config', 'debugconfig'].map((part) => stringAt(self, part, 'versionmetadata')),
          ].some((text) => /\bent\b/.test(text ?? '')) || null,
      },
      LICENSE,
    ],
    autopilot: `${operator}/autopilot/configuration`,
    mayHandOver: {
      method: 'POST',
      path: '/v1/internal/acl/authorize',
      body: JSON.stringify([{ Resource: 'operator', Access: 'write' }]),
      read: (answer) => ALLOWED.safeParse(answer).data?.[0].allow ?? null,
    },
    anonymous: { path: '/v1/status/peers?stale', tells: 'peers' },
    remove: (id) => ({ method: 'DELETE', path: byId(`${operator}/raft/peer`, id) }),
    handOver: (to) => ({ method: 'POST', path: byId(`${operator}/raft/transfer-leader`, to) }),
    handsOverSince: '1.15',
    choosesLeader: true,
  },
  nomad: {
    title: 'Nomad',
    tokenHeader: 'X-Nomad-Token',
    tokenVariable: 'NOMAD_TOKEN',
    right: nomadRight,
    clientVersions: {
      path: '/v1/nodes',
      read: (nodes) =>
        NOMAD_NODES.safeParse(nodes).data?.flatMap(({ status, version }) => (status === 'down' ? [] : version)) ?? null,
    },
    configuration: `${operator}/raft/configuration`,
    health: `${operator}/autopilot/health`,
    snapshot: `${operator}/snapshot`,
    probe: `${operator}/raft/configuration`,
    identity: [{ path: '/v1/agent/members', read: (members) => stringAt(members, 'serverregion') }],
    leader: STATUS_LEADER,
    edition: [LICENSE],
    autopilot: `${operator}/autopilot/configuration`,
    mayHandOver: null,
    anonymous: { path: '/v1/status/peers?stale', tells: 'peers' },
    remove: (id) => ({ method: 'DELETE', path: byId(`${operator}/raft/peer`, id) }),
    handOver: (to) => ({ method: 'PUT', path: byId(`${operator}/raft/transfer-leadership`, to) }),
    handsOverSince: '1.7',
    choosesLeader: true,
  },
  vault: {
    title: 'Vault',
    tokenHeader: 'X-Vault-Token',
    tokenVariable: 'VAULT_TOKEN',
    right: vaultRight,
    configuration: '/v1/sys/storage/raft/configuration',
    health: '/v1/sys/storage/raft/autopilot/state',
    snapshot: '/v1/sys/storage/raft/snapshot',
    probe: '/v1/sys/storage/raft/configuration',
    identity: [{ path: '/v1/sys/health', read: (health) => stringAt(health, 'clusterid') }],
    leader: { path: '/v1/sys/leader', read: (leader) => stringAt(leader, 'leaderaddress') },
    edition: [
      {
        path: '/v1/sys/health',
        read(health) {
          const { data } = VAULT_EDITION.safeParse(health);
          return data === undefined ? null : data.enterprise === true || data.version.includes('+ent');
        },
      },
    ],
    unsealKeys: {
      path: '/v1/sys/seal-status',
      read(status) {
        const { data } = VAULT_SEAL.safeParse(status);
        return data === undefined ? null : data.recoveryseal ? 0 : data.t;
      },
    },
    inUse: {
      'audit formats': askMounts('/v1/sys/audit', ({ options }) => options?.format ?? 'json'),
      'built-in logins': askMounts('/v1/sys/auth', ({ type, runningsha256 }) => (runningsha256 ? [] : type)),
      'built-in engines': askMounts('/v1/sys/mounts', ({ type, runningsha256 }) => (runningsha256 ? [] : type)),
    },
    autopilot: '/v1/sys/storage/raft/autopilot/configuration',
    mayHandOver: null,
    anonymous: { path: '/v1/sys/health', tells: 'id' },
    remove: (id) => ({
      method: 'POST',
      path: '/v1/sys/storage/raft/remove-peer',
      body: JSON.stringify({ server_id: id }),
    }),
    handOver: () => ({ method: 'POST', path: '/v1/sys/step-down' }),
    handsOverSince: '0.5',
    choosesLeader: false,
  },
};

/** Nothing that is read lies deeper in an answer. */
const MAX_DEPTH = 16;

/**
 * Converts keys to lower case without underscores, because products and versions write `LastIndex`, `last_index` or
 * `lastIndex`.
 */
export function normalizeKeys(value: unknown, depth = 0): unknown {
  if (value === null || typeof value !== 'object') return value;
  if (depth >= MAX_DEPTH) return null;
  if (Array.isArray(value)) return value.map((inner) => normalizeKeys(inner, depth + 1));
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      key.replaceAll('_', '').toLowerCase(),
      normalizeKeys(inner, depth + 1),
    ]),
  );
}

/** Parses an answer and normalizes its keys. Returns null if it is not JSON. */
export function parseAnswer(body: string): unknown {
  return normalizeKeys(tryParseJson(body) ?? null);
}

/** Returns null if there is no answer, or it does not fit the schema. */
export function parseAs<T>(schema: z.ZodType<T>, answer: { readonly body: string } | null): T | null {
  return schema.safeParse(parseAnswer(answer?.body ?? '')).data ?? null;
}

const count = z.number().nonnegative();

const server = z
  .object({
    id: z.string().optional(),
    nodeid: z.string().optional(),
    node: z.string().optional(),
    address: z.string(),
    leader: z.boolean(),
    voter: z.boolean(),
  })
  .transform(({ id, nodeid, node, ...rest }) => {
    const given = id ?? nodeid ?? rest.address;
    // Consul reports the name "(unknown)" for a server that gossip does not know.
    return { ...rest, id: given, name: node === undefined || node === '(unknown)' ? given : node };
  });

const configuration = z.object({ servers: z.array(server).nullable(), index: count.default(0) });

/** The Raft configuration, as any of the products returns it. Vault wraps its answers in `data`. */
export const CONFIGURATION = z.union([
  configuration,
  z.object({ data: z.object({ config: configuration }) }).transform(({ data }) => data.config),
]);

const health = z
  .object({
    id: z.string(),
    healthy: z.boolean(),
    version: z.string().optional(),
    serfstatus: z.string().optional(),
    nodestatus: z.string().optional(),
    lastcontact: z.string().optional(),
    lastterm: count,
    lastindex: count,
  })
  .transform(({ id, healthy, version, lastindex, lastterm, ...seen }) => {
    // A server that did not answer the leader is reported with term 0, even if gossip still calls it alive.
    const isInGossip = (seen.serfstatus ?? seen.nodestatus ?? 'alive') === 'alive';
    const isAlive = lastterm > 0 && isInGossip;
    return {
      id,
      healthy,
      isInGossip,
      isAlive,
      version: version === undefined || version === '' ? null : version,
      term: lastterm,
      lastIndex: isAlive ? lastindex : null,
      /** The leader's original text, which is exact to the nanosecond. */
      contact: seen.lastcontact ?? null,
      lastContactMs: isAlive && seen.lastcontact !== undefined ? goDurationMs(seen.lastcontact) : null,
    };
  });

export type ServerHealth = z.output<typeof health>;

const healths = z.object({
  // Vault returns a map by id. Consul returns null right after an election.
  servers: z
    .union([z.array(health), z.record(z.string(), health).transform((servers) => Object.values(servers))])
    .nullable(),
});

export const HEALTH = z.union([healths, z.object({ data: healths }).transform(({ data }) => data)]);

const migration = z.object({ disableupgrademigration: z.boolean() });

/** Whether autopilot's settings leave upgrade migration on. */
export const MIGRATES = z
  .union([migration, z.object({ data: migration }).transform(({ data }) => data)])
  .transform(({ disableupgrademigration }) => !disableupgrademigration);

/** The answer to `probe`. */
export const PROBED = z.union([z.array(z.object({})), CONFIGURATION]);

/** An agent as gossip describes it. Only a server has a `port`, which is that of Raft. */
const AGENT = z.object({
  addr: z.string().optional(),
  tags: z.object({
    id: z.string().optional(),
    rpcaddr: z.string().optional(),
    port: z.coerce.number().optional().catch(undefined),
  }),
});

export function raftAddressOf({ addr, tags }: z.output<typeof AGENT>): string | null {
  const host = tags.rpcaddr ?? addr;
  return host === undefined || tags.port === undefined ? null : joinAddress(host, tags.port);
}

const agents = z.array(AGENT.extend({ status: z.union([z.string(), z.number()]) }));

/** The agents that gossip knows. Nomad names their status, and Consul numbers it. */
export const GOSSIP = z
  .union([agents, z.object({ members: agents }).transform(({ members }) => members)])
  .transform((all) =>
    all.map((agent) => ({
      id: agent.tags.id,
      isAlive: agent.status === 'alive' || agent.status === 1,
      address: raftAddressOf(agent),
    })),
  );

const UNITS_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Parses a Go duration such as `25.5ms` or `1m2.5s`. Returns null for anything else. */
export function goDurationMs(text: string): number | null {
  if (text.length > 64) return null;
  const parts = [...text.matchAll(/([\d.]+)(ns|us|µs|ms|s|m|h)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== text.replace(/^-/, '')) return null;
  return Math.round(parts.reduce((sum, [, count, unit]) => sum + Number(count) * (UNITS_MS[unit ?? ''] ?? 0), 0));
}

function stringAt(value: unknown, ...keys: string[]): string | null {
  const found = keys.reduce<unknown>(
    (inner, key) => (inner !== null && typeof inner === 'object' ? (inner as Record<string, unknown>)[key] : null),
    value,
  );
  return typeof found === 'string' && found !== '' ? found : null;
}

/** Creates the HTTP client for a product, and the URLs of the endpoints. This is the only place that adds a token. */
export function openApi(
  kind: HashicorpKind,
  { endpoints, tls, token, user, serverName, route }: Omit<Connection, 'clusterId'>,
  lookup?: LookupFunction,
): { client: HttpClient; urls: string[] } {
  const hasScheme = (endpoint: string): boolean => /^https?:\/\//i.test(endpoint);
  const toUrl = (endpoint: string): string =>
    (hasScheme(endpoint) ? endpoint : `${tls === null ? 'http' : 'https'}://${endpoint}`).replace(/\/+$/, '');
  const headers = {
    ...(token != null && { [APIS[kind].tokenHeader]: token }),
    // For a proxy in front of the servers.
    ...(user != null && { Authorization: `Basic ${Buffer.from(`${user.name}:${user.password}`).toString('base64')}` }),
  };
  const client = new HttpClient({
    tls,
    serverName: serverName ?? null,
    route,
    headers,
    guessed:
      (token ?? user) == null || tls !== null || route !== undefined
        ? []
        : endpoints.filter((endpoint) => !hasScheme(endpoint)).map(toUrl),
    ...(lookup === undefined ? {} : { lookup }),
  });
  return { client, urls: endpoints.map(toUrl) };
}

/** Namespaces and partitions divide the keys of a Consul cluster; its servers and snapshots are the same for all. */
const KEY_PATHS = /^\/v1\/(?:kv|txn)\b/;

/** Adds the region, namespace and partition to the path of a call. */
export function withScope(path: string, { region, namespace, partition }: Scope): string {
  const parameters = Object.entries({ region, ...(KEY_PATHS.test(path) && { ns: namespace, partition }) });
  const query = parameters.flatMap(([name, value]) => (value == null ? [] : [`${name}=${encodeURIComponent(value)}`]));
  return query.length === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${query.join('&')}`;
}

/** Calls that each product answers without a token, and that no other product answers in the same way. */
const SIGNATURES: Readonly<Record<HashicorpKind, readonly (readonly [path: string, answer: RegExp])[]>> = {
  consul: [['/v1/agent/health/service/name/raft-inspector', /^(?:\[|Permission denied|ACL not found)/]],
  // Without a leader, Nomad holds a request for its health for 5 s, but lists its regions at once.
  nomad: [
    ['/v1/agent/health', /"(?:server|client)":/],
    ['/v1/regions', /^\["[^"]/],
  ],
  vault: [['/v1/sys/health', /"sealed":/]],
};

/** Returns `kind` if one of the endpoints runs that product. */
export function detectOverHttp(
  kind: HashicorpKind,
  connection: Connection,
  timeoutMs = DETECT_MS,
): Promise<HashicorpKind | null> {
  const { client, urls } = openApi(kind, { ...connection, token: null, user: null });
  const probes = urls.flatMap((url) =>
    SIGNATURES[kind].map(async ([path, answer]) => {
      const { body } = await client.ask(`${url}${path}`, { timeoutMs });
      if (!answer.test(body)) throw new Error(`not ${kind}`);
      return kind;
    }),
  );
  return Promise.any(probes).catch(() => null);
}
