import { z } from 'zod';
import type { MemberId } from '../../../raft/core/types.ts';
import type { HttpRequest } from '../../../system/http.ts';

export type HashicorpKind = 'consul' | 'nomad' | 'vault';

type Call = Pick<HttpRequest, 'method' | 'body'> & { readonly path: string };

/** How one product spells what all of them can do: their Raft and its autopilot are the same library. */
export interface Product {
  readonly title: string;
  readonly tokenHeader: string;
  /** The right that looking needs. */
  readonly right: string;
  readonly configuration: string;
  /** What the members hold, how they do, and which version they are. */
  readonly health: string;
  readonly snapshot: string;
  /** A request without effect that only an elected leader answers. */
  readonly probe: string;
  /** Where the cluster says what it is called, and how that is read. */
  readonly identity: { readonly path: string; readonly read: (answer: unknown) => string | null };
  /** A call that needs no token and tells clusters apart, by their id or by the addresses of their servers. */
  readonly anonymous: { readonly path: string; readonly tells: 'id' | 'peers' };
  readonly remove: (id: MemberId) => Call;
  readonly handOver: (to: MemberId) => Call;
  /** The first version that can hand over the leadership; older ones answer 404. */
  readonly handsOverSince: string;
  /** Whether the operator can say who leads next. */
  readonly choosesLeader: boolean;
  /** How a server that still runs is taken out: gossip would bring it back. Null: removing it is enough. */
  readonly leave: string | null;
}

const operator = '/v1/operator';
const byId = (path: string, id: MemberId): string => `${path}?id=${encodeURIComponent(id)}`;

export const PRODUCTS: Readonly<Record<HashicorpKind, Product>> = {
  consul: {
    title: 'Consul',
    tokenHeader: 'X-Consul-Token',
    right: 'operator:read',
    configuration: `${operator}/raft/configuration`,
    health: `${operator}/autopilot/health`,
    snapshot: '/v1/snapshot',
    probe: '/v1/kv/raft-inspector/probe?consistent',
    identity: { path: '/v1/agent/self', read: (self) => textIn(self, 'config', 'datacenter') },
    anonymous: { path: '/v1/status/peers?stale', tells: 'peers' },
    remove: (id) => ({ method: 'DELETE', path: byId(`${operator}/raft/peer`, id) }),
    handOver: (to) => ({ method: 'POST', path: byId(`${operator}/raft/transfer-leader`, to) }),
    handsOverSince: '1.15',
    choosesLeader: true,
    leave: 'Run consul leave on it; that removes it as well',
  },
  nomad: {
    title: 'Nomad',
    tokenHeader: 'X-Nomad-Token',
    right: 'operator:read',
    configuration: `${operator}/raft/configuration`,
    health: `${operator}/autopilot/health`,
    snapshot: `${operator}/snapshot`,
    probe: `${operator}/raft/configuration`,
    identity: { path: '/v1/agent/members', read: (members) => textIn(members, 'serverregion') },
    anonymous: { path: '/v1/status/peers?stale', tells: 'peers' },
    remove: (id) => ({ method: 'DELETE', path: byId(`${operator}/raft/peer`, id) }),
    handOver: (to) => ({ method: 'PUT', path: byId(`${operator}/raft/transfer-leadership`, to) }),
    handsOverSince: '1.7',
    choosesLeader: true,
    leave: 'Stop its agent first',
  },
  vault: {
    title: 'Vault',
    tokenHeader: 'X-Vault-Token',
    right: 'read on sys/storage/raft',
    configuration: '/v1/sys/storage/raft/configuration',
    health: '/v1/sys/storage/raft/autopilot/state',
    snapshot: '/v1/sys/storage/raft/snapshot',
    probe: '/v1/sys/storage/raft/configuration',
    identity: { path: '/v1/sys/health', read: (health) => textIn(health, 'clusterid') },
    anonymous: { path: '/v1/sys/health', tells: 'id' },
    remove: (id) => ({
      method: 'POST',
      path: '/v1/sys/storage/raft/remove-peer',
      body: JSON.stringify({ server_id: id }),
    }),
    handOver: () => ({ method: 'POST', path: '/v1/sys/step-down' }),
    handsOverSince: '0.5',
    choosesLeader: false,
    leave: null,
  },
};

/**
 * Keys in one spelling: products and their versions write `LastIndex`, `last_index` or `lastIndex`, and Vault wraps its
 * answers in `data`.
 */
export function alike(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(alike);
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key.replaceAll('_', '').toLowerCase(), alike(inner)]),
  );
}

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
    // Of a server that gossip does not know, Consul says "(unknown)".
    return { ...rest, id: given, name: node === undefined || node === '(unknown)' ? given : node };
  });

const configuration = z.object({ servers: z.array(server).nullable(), index: z.number().default(0) });

/** Answers of all products to the question who is a member. */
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
    lastterm: z.number(),
    lastindex: z.number(),
  })
  .transform(({ id, healthy, version, lastindex, lastterm, ...seen }) => {
    // A server that did not answer the leader is at term 0, however gossip still calls it.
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
      /** As the leader wrote it, to the nanosecond. */
      contact: seen.lastcontact ?? null,
      lastContactMs: isAlive && seen.lastcontact !== undefined ? goDurationMs(seen.lastcontact) : null,
    };
  });

export type ServerHealth = z.output<typeof health>;

const healths = z.object({
  // Vault gives a map by id, and Consul null right after an election.
  servers: z
    .union([z.array(health), z.record(z.string(), health).transform((servers) => Object.values(servers))])
    .nullable(),
});

export const HEALTH = z.union([healths, z.object({ data: healths }).transform(({ data }) => data)]);

const UNITS_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** `25.5ms`, `1m2.5s`, as Go writes durations; null for anything else. */
export function goDurationMs(text: string): number | null {
  const parts = [...text.matchAll(/([\d.]+)(ns|us|µs|ms|s|m|h)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== text.replace(/^-/, '')) return null;
  return Math.round(parts.reduce((sum, [, count, unit]) => sum + Number(count) * (UNITS_MS[unit ?? ''] ?? 0), 0));
}

function textIn(value: unknown, ...keys: string[]): string | null {
  const found = keys.reduce<unknown>(
    (inner, key) => (inner !== null && typeof inner === 'object' ? (inner as Record<string, unknown>)[key] : null),
    value,
  );
  return typeof found === 'string' && found !== '' ? found : null;
}
