import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import path from 'node:path';
import type { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { BIN, runCli } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import {
  ask,
  call,
  CALL_MS,
  type Member,
  membersOf,
  nameOf,
  portsOf,
  type ProductName,
  type Secrets,
  type Subject,
  writeConfiguration,
} from './subject.ts';

/** A snapshot is taken after this many entries, and the log keeps `TRAILING` entries before it. */
const SNAPSHOT_ENTRIES = 20;
const TRAILING = 8;
const GOSSIP_KEY = Buffer.alloc(32, 7).toString('base64');

const encode = (text: string): string => Buffer.from(text).toString('base64');
const decode = (text: string | null = ''): string => Buffer.from(text ?? '', 'base64').toString();
const peerOf = (at: number): string => `127.0.0.1:${portsOf(at).peer}`;
const clientOf = (at: number): string => `127.0.0.1:${portsOf(at).client}`;
const othersOf = ({ at, layout }: Member): number[] => membersOf(layout).filter((other) => other !== at);
const gossipOf = (member: Member): string[] => othersOf(member).map((at) => `127.0.0.1:${portsOf(at).gossip}`);

/** Reads the keys one by one. A key that the server fails to read has its status as its value. */
async function readEach(
  keys: readonly string[],
  get: (key: string) => ReturnType<typeof call>,
  valueIn: (text: string) => string,
): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  for (const key of keys) {
    const { status, text } = await get(key).catch((error: NodeJS.ErrnoException) => {
      // A handler that panics closes the connection.
      if (error.code !== 'ECONNRESET') throw error;
      return { status: 500, text: '' };
    });
    if (status !== 404) values.set(key, status === 200 ? valueIn(text) : `error ${status}`);
  }
  return values;
}

const etcd: Subject = {
  program(layout) {
    const missing = etcdBinariesMissing();
    if (missing !== null) return { missing };
    return { binary: path.join(etcdBinaries(layout === 'young' ? '3.4' : '3.5'), 'etcd') };
  },
  configure: ({ at, layout, directory }) => [
    `--name=${nameOf(at)}`,
    `--data-dir=${directory}`,
    ...['listen-client-urls', 'advertise-client-urls'].map((flag) => `--${flag}=http://${clientOf(at)}`),
    ...['listen-peer-urls', 'initial-advertise-peer-urls'].map((flag) => `--${flag}=http://${peerOf(at)}`),
    `--initial-cluster=${membersOf(layout)
      .map((each) => `${nameOf(each)}=http://${peerOf(each)}`)
      .join(',')}`,
    ...(layout === 'trio' ? ['--heartbeat-interval=50', '--election-timeout=400'] : ['--election-timeout=500']),
    ...(layout === 'young' ? [] : [`--snapshot-count=${SNAPSHOT_ENTRIES}`]),
  ],
  async write(at, key, value) {
    if (value === null) await ask(at, 'POST', '/v3/kv/deleterange', { key: encode(key) });
    else await ask(at, 'POST', '/v3/kv/put', { key: encode(key), value: encode(value) });
  },
  lastIndex: async (at) =>
    Number((await ask<{ raftIndex: string }>(at, 'POST', '/v3/maintenance/status', {})).raftIndex),
  async read(at) {
    const all = { key: encode('\0'), range_end: encode('\0'), serializable: true };
    const { kvs = [] } = await ask<{ kvs?: { key: string; value?: string }[] }>(at, 'POST', '/v3/kv/range', all);
    return new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]));
  },
  preallocated: /(?:\.wal|\.tmp|\/db)$/,
  patienceMs: 4000,
};

const consul: Subject = {
  program: () => hashicorpBinary('consul'),
  configure(member) {
    const { client, peer, gossip } = portsOf(member.at);
    const file = writeConfiguration(member, {
      server: true,
      bootstrap_expect: membersOf(member.layout).length,
      node_name: nameOf(member.at),
      data_dir: member.directory,
      bind_addr: '127.0.0.1',
      disable_update_check: true,
      encrypt: GOSSIP_KEY,
      retry_join: gossipOf(member),
      retry_interval: '1s',
      raft_trailing_logs: TRAILING,
      autopilot: { cleanup_dead_servers: false, server_stabilization_time: '1s' },
      performance: { raft_multiplier: 1 },
      ports: { http: client, server: peer, serf_lan: gossip, serf_wan: -1, dns: -1 },
    });
    return ['agent', `-config-file=${file}`];
  },
  async write(at, key, value) {
    await ask(at, value === null ? 'DELETE' : 'PUT', `/v1/kv/${key}`, value ?? undefined);
  },
  async lastIndex(at) {
    const { Stats } = await ask<{ Stats: { raft: { last_log_index: string } } }>(at, 'GET', '/v1/agent/self');
    return Number(Stats.raft.last_log_index);
  },
  async read(at) {
    const rows = await ask<{ Key: string; Value: string | null }[]>(at, 'GET', '/v1/kv/?recurse&stale');
    return new Map(rows.map(({ Key, Value }) => [Key, decode(Value)]));
  },
  snapshot: async (at) => assert.equal((await call(at, 'GET', '/v1/snapshot?stale')).status, 200),
  isUnchecked: (file) => file.endsWith('raft.db'),
  patienceMs: 8000,
};

const nomad: Subject = {
  program: () => hashicorpBinary('nomad'),
  configure(member) {
    const { client, peer, gossip } = portsOf(member.at);
    const file = writeConfiguration(member, {
      name: nameOf(member.at),
      data_dir: member.directory,
      bind_addr: '127.0.0.1',
      advertise: { http: '127.0.0.1', rpc: '127.0.0.1', serf: '127.0.0.1' },
      ports: { http: client, rpc: peer, serf: gossip },
      disable_update_check: true,
      server: {
        enabled: true,
        bootstrap_expect: membersOf(member.layout).length,
        num_schedulers: 1,
        encrypt: GOSSIP_KEY,
        raft_multiplier: 1,
        raft_trailing_logs: TRAILING,
        ...(member.layout === 'trio' && { server_join: { retry_join: gossipOf(member), retry_interval: '1s' } }),
      },
      autopilot: { cleanup_dead_servers: false, server_stabilization_time: '1s' },
      consul: { auto_advertise: false, server_auto_join: false, client_auto_join: false },
    });
    return ['agent', `-config=${file}`];
  },
  async write(at, key, value) {
    if (value === null) await ask(at, 'DELETE', `/v1/var/${key}`);
    else await ask(at, 'PUT', `/v1/var/${key}`, { Items: { value } });
  },
  async lastIndex(at) {
    const { stats } = await ask<{ stats: { raft: { last_log_index: string } } }>(at, 'GET', '/v1/agent/self');
    return Number(stats.raft.last_log_index);
  },
  read: (at, keys) =>
    readEach(
      keys,
      (key) => call(at, 'GET', `/v1/var/${key}?stale`),
      (text) => (JSON.parse(text) as { Items: { value: string } }).Items.value,
    ),
  snapshot: async (at) => assert.equal((await call(at, 'GET', '/v1/operator/snapshot?stale')).status, 200),
  isUnchecked: (file) => file.endsWith('raft.db'),
  patienceMs: 8000,
};

const asRoot = ({ token = '' }: Secrets): Record<string, string> => ({ 'X-Vault-Token': token });

const vault: Subject = {
  program: () => hashicorpBinary('vault'),
  configure(member) {
    const { at, layout, directory } = member;
    const snapshots = { snapshot_threshold: `${SNAPSHOT_ENTRIES}`, trailing_logs: `${TRAILING}` };
    const raft = {
      path: directory,
      node_id: nameOf(at),
      performance_multiplier: '1',
      autopilot_reconcile_interval: '1s',
      autopilot_update_interval: '1s',
      ...(layout !== 'young' && { ...snapshots, snapshot_interval: '1s' }),
      ...(at > 0 && { retry_join: [{ leader_api_addr: `http://${clientOf(0)}` }] }),
    };
    const file = writeConfiguration(member, {
      disable_mlock: true,
      api_addr: `http://${clientOf(at)}`,
      cluster_addr: `https://${peerOf(at)}`,
      storage: { raft },
      listener: [{ tcp: { address: clientOf(at), cluster_address: peerOf(at), tls_disable: true } }],
    });
    return ['server', `-config=${file}`];
  },
  async initialize(layout, secrets) {
    if (secrets['token'] === undefined) {
      // This answer comes only once, however long it takes.
      const shares = { secret_shares: 1, secret_threshold: 1 };
      const made = await ask<{ root_token: string; keys: string[] }>(0, 'PUT', '/v1/sys/init', shares, {}, 150_000);
      Object.assign(secrets, { token: made.root_token, key: made.keys[0] });
    }
    await vault.open?.(0, secrets);
    const root = asRoot(secrets);
    if (!('kv/' in (await ask<object>(0, 'GET', '/v1/sys/mounts', undefined, root))))
      await ask(0, 'POST', '/v1/sys/mounts/kv', { type: 'kv' }, root);
    if (layout !== 'trio') return;
    await ask(0, 'POST', '/v1/sys/storage/raft/autopilot/configuration', { server_stabilization_time: '1s' }, root);
    for (const at of [1, 2]) await vault.open?.(at, secrets);
    const { text } = await call(0, 'GET', '/v1/sys/storage/raft/configuration', undefined, root);
    assert.equal(text.match(/"voter":true/g)?.length, 3);
  },
  async open(at, { key }) {
    const { sealed } = await ask<{ sealed: boolean }>(at, 'GET', '/v1/sys/seal-status');
    if (sealed) await ask(at, 'PUT', '/v1/sys/unseal', { key });
  },
  async write(at, key, value, secrets) {
    if (value === null) await ask(at, 'DELETE', `/v1/kv/${key}`, undefined, asRoot(secrets));
    else await ask(at, 'PUT', `/v1/kv/${key}`, { value }, asRoot(secrets));
  },
  async lastIndex(at) {
    const leader = await ask<{ leader_address: string }>(at, 'GET', '/v1/sys/leader');
    const active = [0, 1, 2].find((each) => leader.leader_address.endsWith(clientOf(each))) ?? at;
    return (await ask<{ raft_committed_index: number }>(active, 'GET', '/v1/sys/leader')).raft_committed_index;
  },
  // A standby forwards every read, so only the state of the active node is seen.
  read: (at, keys, secrets) =>
    readEach(
      keys,
      (key) => call(at, 'GET', `/v1/kv/${key}`, undefined, asRoot(secrets)),
      (text) => (JSON.parse(text) as { data: { value: string } }).data.value,
    ),
  preallocated: /\.db$/,
  isUnchecked: (file, layout) => file === 'vault.db' && layout !== 'young',
  needsIds: true,
  patienceMs: 10_000,
};

function configureNative(member: Member): string {
  const { at, layout, directory, rescued } = member;
  const initialMembers = membersOf(layout).map((each) => ({ id: nameOf(each), address: peerOf(each) }));
  const generation = rescued?.generation ?? 1;
  return writeConfiguration(member, {
    clusterId: rescued?.clusterId ?? 'accidents',
    ...(generation > 1 ? { generation } : { initialMembers }),
    member: { id: rescued?.memberId ?? nameOf(at) },
    dataDir: directory,
    listen: peerOf(at),
    insecureLoopback: true,
    // With short timeouts, three members on a busy machine never keep a leader.
    timing: layout === 'trio' && rescued === undefined ? 'calm' : 'fast',
    ballastBytes: 0,
    ...(layout !== 'young' && { snapshot: { entries: SNAPSHOT_ENTRIES }, limits: { compactionMargin: TRAILING } }),
  });
}

/** `isLocal` sends every call to this member, whichever leads. */
async function withKv<T>(at: number, isLocal: boolean, work: (kv: KvClient) => Promise<T>): Promise<T> {
  const { RaftClient } = await import('../../src/engine/raft/client/raft-client.ts');
  const { KvClient } = await import('../../src/engine/raft/client/kv-client.ts');
  const dial = isLocal ? (): string => peerOf(at) : undefined;
  const client = new RaftClient({ endpoints: [peerOf(at)], insecureLoopback: true, dial });
  try {
    return await work(new KvClient(client));
  } finally {
    client.close();
  }
}

let lastRevision = 0;

const native: Subject = {
  program: () => ({ binary: process.execPath }),
  configure: (member) => [BIN, 'node', 'start', '--config', configureNative(member)],
  create(member) {
    const { code, stderr } = runCli(['node', 'init', '--config', configureNative(member)]);
    assert.equal(code, 0, stderr);
  },
  // The client would repeat its calls until their deadline, also when the member has exited.
  async open(at) {
    const socket = net.connect(portsOf(at).peer, '127.0.0.1');
    await once(socket, 'connect').finally(() => socket.destroy());
  },
  async write(at, key, value) {
    const [bytes, time] = [Buffer.from(key), { timeoutMs: CALL_MS }];
    const { revision } = await withKv(at, false, (kv) =>
      value === null ? kv.delete(bytes, time) : kv.put(bytes, Buffer.from(value), time),
    );
    lastRevision = revision;
  },
  lastIndex: () => Promise.resolve(lastRevision),
  read: (at) =>
    withKv(at, true, async (kv) => {
      const values = new Map<string, string>();
      for await (const { key, value } of kv.range(Buffer.alloc(0), { level: { kind: 'stale' }, timeoutMs: CALL_MS }))
        values.set(Buffer.from(key).toString(), Buffer.from(value).toString());
      return values;
    }),
  patienceMs: 8000,
};

export const SUBJECTS: Readonly<Record<ProductName, Subject>> = { etcd, consul, nomad, vault, native };
