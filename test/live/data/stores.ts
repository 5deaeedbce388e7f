// One interface to real servers of all five products, for tests that compare every key.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { startNativeMember } from '../../../src/engine/products/embedded/server.ts';
import { startEtcd } from '../../../src/engine/products/etcd/server.ts';
import { KvClient } from '../../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../../src/engine/raft/client/raft-client.ts';
import { BIN, BUILT_PROGRAM, runJson } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { base64 } from '../../helpers/etcd-server.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { hashicorpBinary, type HashicorpProduct, HashicorpServers } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { NativeTrio } from '../../helpers/native-trio.ts';
import { ALL_KEYS, EtcdApi } from './etcd-api.ts';

export const ETCD = path.join(etcdBinaries('3.5'), 'etcd');

export type Keys = Record<string, string>;

/** Every key begins with `app/`, and has no further slash. */
export interface Store {
  readonly root: string;
  /** The flags that name the cluster. */
  readonly words: string[];
  readonly directories: string[];
  put(key: string, value: string): Promise<unknown>;
  /** Writes on a condition that depends on the key's revision, if the product has one. */
  swap(key: string, value: string, wins: boolean): Promise<unknown>;
  delete(key: string): Promise<unknown>;
  readAll(): Promise<Keys>;
  appliedIndex(): Promise<number>;
  restart(): Promise<void>;
  kill(): Promise<unknown>;
  /** Runs `snapshot restore` with these words, starts the real server on the result, and reads it. */
  readRestored(words: string[], env?: Keys): Promise<Keys>;
  end(): Promise<void>;
}

/** Runs the tool, and requires this exit code. */
export function tool(words: string[], code = 0, env: Keys = {}) {
  const ran = runJson<any>(words, { env: { ETCD_BINARY: ETCD, ...env } });
  assert.equal(ran.code, code, `${words.join(' ')}: ${JSON.stringify(ran.envelope).slice(-1500)}`);
  return ran.envelope;
}

function restore(words: string[], into: string, env?: Keys): void {
  fs.rmSync(into, { recursive: true, force: true });
  tool(['snapshot', 'restore', ...words, '--into', into, '--execute'], 0, env);
}

export async function startStore(product: HashicorpProduct | 'etcd' | 'native'): Promise<Store | { missing: string }> {
  if (product === 'native') return startNative();
  if (product === 'etcd') {
    const missing = etcdBinariesMissing();
    return missing === null ? etcdStore(await EtcdTrio.start('3.5')) : { missing };
  }
  const found = hashicorpBinary(product);
  return 'missing' in found ? found : startHashicorp(product, found.binary);
}

export function etcdStore(trio: EtcdTrio): Store {
  const api = new EtcdApi(trio.endpoints.at(-1)!);
  const readAll = async (from: EtcdApi): Promise<Keys> => {
    const { kvs = [] } = await from.call('kv/range', ALL_KEYS);
    return Object.fromEntries(kvs.map(({ key, value }: Keys) => [atob(key!), atob(value ?? '')]));
  };
  return {
    root: trio.root,
    words: trio.words,
    directories: trio.names.map((name) => path.join(trio.root, name)),
    put: (key, value) => api.put(key, value),
    async swap(name, value, wins) {
      const key = base64(name);
      const revision = Number((await api.call('kv/range', { key })).kvs?.[0].mod_revision ?? 0);
      const compare = [{ key, target: 'MOD', mod_revision: revision + (wins ? 0 : 1) }];
      return api.call('kv/txn', { compare, success: [{ request_put: { key, value: base64(value) } }] });
    },
    delete: (key) => api.call('kv/deleterange', { key: base64(key) }),
    readAll: () => readAll(api),
    appliedIndex: () => api.appliedIndex(),
    async restart() {
      await trio.kill('n1');
      await trio.run('n1', '3.5');
    },
    kill: () => Promise.all(trio.names.map((name) => trio.kill(name))),
    async readRestored(words, env) {
      const dataDir = path.join(trio.root, 'restored');
      restore([...words, '--name', 'r1', '--address', 'http://127.0.0.1:1'], dataDir, env);
      const server = await startEtcd({ binary: ETCD, dataDir, name: 'r1' });
      return readAll(new EtcdApi(server.clientUrl)).finally(() => server.kill());
    },
    end: () => trio.end(),
  };
}

async function startNative(): Promise<Store> {
  const trio = await NativeTrio.start(BIN);
  const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, exactlyOnce: true });
  const kv = new KvClient(client);
  const options = { timeoutMs: 30_000, level: { kind: 'linearizable' } } as const;
  async function readAll(from: RaftClient): Promise<Keys> {
    const keys: Keys = {};
    for await (const { key, value } of new KvClient(from).range(Buffer.from('app/'), options))
      keys[Buffer.from(key).toString()] = Buffer.from(value).toString();
    return keys;
  }
  return {
    root: trio.root,
    words: trio.words,
    directories: trio.names.map((id) => path.join(trio.root, `${id}.data`)),
    put: (key, value) => kv.put(Buffer.from(key), Buffer.from(value), options),
    async swap(key, value, wins) {
      const { found } = await kv.get(Buffer.from(key), options);
      const revision = (found?.revision ?? 1) + (wins ? 0 : 1);
      return kv.cas(Buffer.from(key), { kind: 'revision', revision }, Buffer.from(value), options);
    },
    delete: (key) => kv.delete(Buffer.from(key), options),
    readAll: () => readAll(client),
    appliedIndex: async () => (await kv.get(Buffer.from('any'), options)).index,
    restart: () => trio.restart('n1', BIN),
    kill: () => Promise.all(trio.names.map(async (id) => trio.server(id)?.kill())),
    async readRestored(words) {
      const dataDir = path.join(trio.root, 'restored');
      restore([...words, '--id', 'r1'], dataDir);
      const member = { clusterId: 'shop', generation: 2, member: { id: 'r1' } };
      const server = await startNativeMember({ ...member, program: BUILT_PROGRAM, dataDir, scratch: trio.root });
      const [endpoint = ''] = server.endpoints;
      const alone = new RaftClient({ endpoints: [endpoint], insecureLoopback: true, dial: () => endpoint });
      try {
        return await readAll(alone);
      } finally {
        alone.close();
        await server.kill();
      }
    },
    end() {
      client.close();
      return trio.end();
    },
  };
}

/** One server. The restored one takes its place, so the first has to be killed and copied before. */
async function startHashicorp(product: HashicorpProduct, binary: string): Promise<Store> {
  const servers = await HashicorpServers.start(product, binary, null, 0, 'plain', { size: 1, isQuick: true });
  const [directory, token] = [servers.directory(0), path.join(servers.root, 'token')];
  fs.writeFileSync(token, servers.token ?? '');
  async function call(method: string, route: string, body?: string): Promise<any> {
    const headers = { 'X-Vault-Token': servers.token ?? '', connection: 'close' };
    const reply = await fetch(`${servers.endpoints[0]}/v1/${route}`, { method, headers, ...(body && { body }) });
    const text = await reply.text();
    if (reply.status === 404 || reply.status === 409) return null;
    assert.ok(reply.ok, `${route}: ${text}`);
    return text === '' ? null : JSON.parse(text);
  }
  const api = {
    consul: {
      route: 'kv',
      encode: (value: string) => value,
      decode: (answer: any) => atob(answer[0].Value),
      list: async (): Promise<string[]> => (await call('GET', 'kv/app/?keys&consistent')) ?? [],
      index: async () => (await call('GET', 'agent/self')).Stats.raft.applied_index,
    },
    nomad: {
      route: 'var',
      encode: (value: string) => JSON.stringify({ Items: { value } }),
      decode: (answer: any) => answer.Items.value,
      list: async (): Promise<string[]> => (await call('GET', 'vars')).map(({ Path }: Keys) => Path),
      index: async () => (await call('GET', 'agent/self')).stats.raft.applied_index,
    },
    vault: {
      route: 'cubbyhole',
      encode: (value: string) => JSON.stringify({ value }),
      decode: (answer: any) => answer.data.value,
      list: async (): Promise<string[]> =>
        (await call('GET', 'cubbyhole/app?list=true'))?.data.keys.map((key: string) => `app/${key}`) ?? [],
      index: async () => (await call('GET', 'sys/leader')).raft_applied_index,
    },
  }[product];
  const put = (key: string, value: string) => call('PUT', `${api.route}/${key}`, api.encode(value));
  // A write shows that a server has applied its whole log.
  const awaitWrite = () =>
    until('a write', () =>
      put('ready', 'yes').then(
        () => true,
        () => false,
      ),
    );
  async function readAll(): Promise<Keys> {
    const keys: Keys = {};
    for (const key of await api.list())
      if (key !== 'ready') keys[key] = api.decode(await call('GET', `${api.route}/${key}`));
    return keys;
  }
  async function restart(): Promise<void> {
    await servers.stop(0);
    await servers.restart(0);
    await awaitWrite();
  }
  await awaitWrite();
  const idFile = path.join(directory, product === 'nomad' ? 'server' : '', 'node-id');
  const id = product === 'vault' ? 's1' : fs.readFileSync(idFile, 'utf8').trim();
  return {
    root: servers.root,
    words: ['--endpoint', servers.endpoints[0]!, ...(servers.token === null ? [] : ['--token-file', token])],
    directories: [directory],
    put,
    async swap(key, value, wins) {
      if (product === 'vault') return put(key, value);
      const revision = [await call('GET', `${api.route}/${key}`)].flat()[0]?.ModifyIndex ?? 0;
      return put(`${key}?cas=${revision + (wins ? 0 : 1)}`, value);
    },
    delete: (key) => call('DELETE', `${api.route}/${key}`),
    readAll,
    appliedIndex: async () => Number(await api.index()),
    restart,
    kill: () => servers.stop(0),
    async readRestored(words) {
      restore([...words, '--id', id, '--address', servers.address(0)], directory);
      await restart();
      return readAll().finally(() => servers.stop(0));
    },
    end: () => servers.end(),
  };
}
