// One real server of any product, with the keys `app/...` and the flags that a copy of its data needs.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { inParallel } from '../../../src/engine/system/parallel.ts';
import { type BulkStore, startBulkStore } from '../../growth/bulk-stores.ts';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { until } from '../../helpers/lab.ts';
import { startLone } from '../../helpers/lone-server.ts';
import type { Trial } from './trial.ts';

export const PRODUCTS = ['etcd', 'consul', 'nomad', 'vault', 'native'] as const;
export type Product = (typeof PRODUCTS)[number];

export interface Server extends Pick<BulkStore, 'directory' | 'port' | 'wordsFor' | 'put' | 'deleteAll' | 'end'> {
  readonly prefix: string;
  readonly forCopy: readonly string[];
  count(): Promise<number>;
}

/** @param advertised As for `startBulkStore`. */
export async function startServer(product: Product, trial: Trial, advertised?: string): Promise<Server> {
  if (product === 'etcd') trial.env['ETCD_BINARY'] = path.join(etcdBinaries('3.5'), 'etcd');
  else if (product !== 'native') {
    const found = hashicorpBinary(product);
    if ('missing' in found) throw new Error(found.missing);
    trial.env[`${product.toUpperCase()}_BINARY`] = found.binary;
    if (product !== 'consul') return startWithObjects(product, found.binary, trial);
  }
  const store = await startBulkStore(product, advertised);
  if ('missing' in store) throw new Error(store.missing);
  return { ...store, prefix: 'app/', forCopy: [], count: async () => (await store.readAll()).size };
}

async function startWithObjects(product: 'nomad' | 'vault', binary: string, trial: Trial): Promise<Server> {
  const { url, directory, token, unsealKey, server } = await startLone(product, binary, trial.at('s1'));
  const isVault = product === 'vault';
  const keys = new Set<string>();
  async function call(method: string, route: string, body?: object): Promise<any> {
    const headers = isVault ? { 'X-Vault-Token': token } : {};
    const reply = await fetch(`${url}/v1/${route}`, { method, headers, body: JSON.stringify(body) });
    const text = await reply.text();
    assert.ok(reply.ok || (reply.status === 404 && method === 'GET'), text);
    return reply.ok && text !== '' ? JSON.parse(text) : null;
  }
  async function forEach(some: Iterable<string>, width: number, work: (key: string) => Promise<unknown>) {
    for await (const _ of inParallel(some, width, work));
  }
  const put = (key: string, value: string) =>
    isVault ? call('POST', `secret/data/${key}`, { data: { value } }) : call('PUT', `var/${key}`, { Items: { value } });
  try {
    if (isVault) await call('POST', 'sys/mounts/secret', { type: 'kv', options: { version: '2' } });
    await until('the first write', () => put('first', 'value').catch(() => null), 30_000);
  } catch (error) {
    await server.kill();
    throw error;
  }
  if (isVault) trial.env['VAULT_TOKEN'] = token;
  fs.writeFileSync(trial.at('unseal.sh'), `exec '${binary}' operator unseal ${unsealKey}\n`, { mode: 0o700 });
  return {
    directory,
    port: Number(new URL(url).port),
    prefix: isVault ? 'secret/app/' : 'app/',
    forCopy: isVault ? ['--unseal-command', trial.at('unseal.sh')] : [],
    wordsFor: (port) => ['--endpoint', `http://127.0.0.1:${port}`],
    put: (some, value) => forEach(some, 8, (key) => (keys.add(key), put(key, value))),
    deleteAll: () => forEach(keys, 32, (key) => call('DELETE', isVault ? `secret/metadata/${key}` : `var/${key}`)),
    async count() {
      if (!isVault) return (await call('GET', 'vars?prefix=app/'))?.length ?? 0;
      // Vault also lists the secrets that are deleted, so every tenth is read.
      const sample = [...keys].filter((_, at) => at % 10 === 0);
      let found = 0;
      await forEach(sample, 32, async (key) => (await call('GET', `secret/data/${key}`)) && found++);
      return (found / sample.length) * keys.size;
    },
    end: () => server.kill(),
  };
}
