// One real server of each product with plain keys, which is filled and emptied through its own API.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { KvClient } from '../../src/engine/raft/client/kv-client.ts';
import { RaftClient } from '../../src/engine/raft/client/raft-client.ts';
import { inParallel } from '../../src/engine/system/parallel.ts';
import { BIN } from '../helpers/cli.ts';
import { etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { startLone } from '../helpers/lone-server.ts';
import { NativeTrio } from '../helpers/native-trio.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { EtcdApi } from '../live/data/etcd-api.ts';

export const BULK_PRODUCTS = ['etcd', 'consul', 'native'] as const;

/** All keys begin with `app/`. */
export interface BulkStore {
  readonly root: string;
  readonly directory: string;
  readonly port: number;
  /** The flags that reach it at this port. */
  wordsFor(port: number): string[];
  /** Takes up to 50 keys. */
  put(keys: readonly string[], value: string): Promise<unknown>;
  deleteAll(): Promise<unknown>;
  readAll(): Promise<Map<string, string>>;
  end(): Promise<void>;
}

/** @param advertised The address under which the embedded engine names itself. Its clients go there after their first call. */
export async function startBulkStore(
  product: (typeof BULK_PRODUCTS)[number],
  advertised?: string,
): Promise<BulkStore | { missing: string }> {
  return product === 'etcd' ? startEtcd() : product === 'consul' ? startConsul() : startNative(advertised);
}

export async function fill(store: Pick<BulkStore, 'put'>, count: number, value: string): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, n) => `app/${String(n).padStart(7, '0')}`);
  const parts = Array.from({ length: Math.ceil(count / 50) }, (_, n) => keys.slice(50 * n, 50 * n + 50));
  for await (const _ of inParallel(parts, 4, (part) => store.put(part, value)));
  return keys;
}

async function startEtcd(): Promise<BulkStore | { missing: string }> {
  const missing = etcdBinariesMissing();
  if (missing !== null) return { missing };
  const trio = await EtcdTrio.start('3.5', [], ['n1']);
  const [api, all] = [new EtcdApi(trio.endpoints[0]!), { key: btoa('app/'), range_end: btoa('app0') }];
  return {
    root: trio.root,
    directory: path.join(trio.root, 'n1'),
    port: trio.ports[0]!.client,
    wordsFor: (port) => ['--endpoint', `http://127.0.0.1:${port}`],
    put: (keys, value) =>
      api.call('kv/txn', { success: keys.map((key) => ({ request_put: { key: btoa(key), value: btoa(value) } })) }),
    deleteAll: () => api.call('kv/deleterange', all),
    readAll: async () =>
      new Map(((await api.call('kv/range', all)).kvs ?? []).map(({ key, value }: any) => [atob(key), atob(value)])),
    end: () => trio.end(),
  };
}

/** @param more Further lines of its configuration. */
export async function startConsul(more = '', token = ''): Promise<BulkStore | { missing: string }> {
  const found = hashicorpBinary('consul');
  if ('missing' in found) return found;
  const root = temporaryDirectory('raft-inspector-bulk-');
  const { url, directory, server } = await startLone('consul', found.binary, path.join(root, 's1'), more);
  async function call(method: string, route: string, body?: object): Promise<any> {
    const headers = { connection: 'close', 'X-Consul-Token': token };
    const reply = await fetch(`${url}/v1/${route}`, { method, headers, body: JSON.stringify(body) });
    const text = await reply.text();
    assert.ok(reply.ok || reply.status === 404, text);
    return reply.ok ? JSON.parse(text) : [];
  }
  return {
    root,
    directory,
    port: Number(new URL(url).port),
    wordsFor: (port) => ['--endpoint', `http://127.0.0.1:${port}`],
    put: (keys, value) =>
      call(
        'PUT',
        'txn',
        keys.map((Key) => ({ KV: { Verb: 'set', Key, Value: btoa(value) } })),
      ),
    deleteAll: () => call('DELETE', 'kv/app/?recurse'),
    readAll: async () =>
      new Map((await call('GET', 'kv/app/?recurse&consistent')).map(({ Key, Value }: any) => [Key, atob(Value)])),
    end: () => server.kill().then(() => fs.rmSync(root, { recursive: true, force: true })),
  };
}

async function startNative(advertised?: string): Promise<BulkStore> {
  const trio = await NativeTrio.start(BIN, {
    names: ['n1'],
    asSeen: (members) => members.map((each) => ({ ...each, address: advertised ?? each.address })),
  });
  const client = new RaftClient({ endpoints: trio.endpoints, tls: trio.tls, dial: () => trio.endpoints[0]! });
  const [kv, options] = [new KvClient(client), { timeoutMs: 60_000, level: { kind: 'linearizable' } } as const];
  async function readAll(): Promise<Map<string, string>> {
    const keys = new Map<string, string>();
    for await (const { key, value } of kv.range(Buffer.from('app/'), options))
      keys.set(Buffer.from(key).toString(), Buffer.from(value).toString());
    return keys;
  }
  return {
    root: trio.root,
    directory: path.join(trio.root, 'n1.data'),
    port: Number(trio.endpoints[0]!.split(':')[1]),
    wordsFor: (port) => trio.words.with(1, `127.0.0.1:${port}`),
    put: (keys, value) => Promise.all(keys.map((key) => kv.put(Buffer.from(key), Buffer.from(value), options))),
    async deleteAll() {
      for await (const _ of inParallel((await readAll()).keys(), 200, (key) => kv.delete(Buffer.from(key), options)));
    },
    readAll,
    end() {
      client.close();
      return trio.end();
    },
  };
}
