import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { productNamed } from '../../../src/engine/products/index.ts';
import { BULK_PRODUCTS, type BulkStore, fill, startBulkStore, startConsul } from '../../growth/bulk-stores.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { until } from '../../helpers/lab.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { tool } from './stores.ts';

const COUNT = 450;
const TIME = { timeoutMs: 30_000 };

function countActions({ data }: any): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { action } of data.keys) counts[action] = (counts[action] ?? 0) + 1;
  return counts;
}

function connect(product: string, store: BulkStore) {
  const [, endpoint, , ca, , certificate, , key] = store.wordsFor(store.port);
  const read = (file?: string): string => fs.readFileSync(file!, 'utf8');
  const tls = ca === undefined ? null : { ca: read(ca), certificate: read(certificate), key: read(key) };
  return productNamed(product).connect({ endpoints: [endpoint!], clusterId: null, tls });
}

for (const product of BULK_PRODUCTS)
  describe(`live: many keys of ${product}`, function () {
    this.timeout(240_000);
    const at = (name: string): string => path.join(store.root, name);
    const restore = (port = store.port): string[] => ['kv', 'restore', ...store.wordsFor(port)];
    const selected = (): string[] => ['--prefix', 'app/', '--source', at('saved')];
    let store: BulkStore;
    let keys: string[];

    before(async function () {
      const started = await startBulkStore(product);
      if ('missing' in started) return skipWithout(this, started.missing);
      store = started;
      keys = await fill(store, COUNT, 'saved');
      tool(['snapshot', 'save', ...store.wordsFor(store.port), '-o', at('saved')]);
    });
    beforeEach(() => store.deleteAll());
    after(() => store?.end());

    it('makes the other changes of a batch if some keys have changed', async () => {
      await store.put([keys[3]!, keys[70]!], 'other');
      const cluster = await connect(product, store);
      try {
        const [kv, names] = [cluster.kv(), keys.slice(0, 100).map((key) => Buffer.from(key))];
        const lost = (revisions: (number | null)[]) => revisions.flatMap((each, n) => (each === null ? [n] : []));
        const value = Buffer.from('ours');
        const written = await kv.changeIf(
          names.map((key) => ({ key, revision: 0, value })),
          TIME,
        );
        assert.deepEqual(lost(written), [3, 70]);
        const held = await kv.getMany([Buffer.from('app/absent'), ...names.slice(1)], TIME);
        assert.deepEqual(
          held.map(({ found }, n) => (found === null || written[n] === null ? found && 'other' : found.revision)),
          written.map((revision, n) => (n === 0 ? null : (revision ?? 'other'))),
        );
        await store.put([keys[40]!], 'newer');
        const deletes = names.map((key, n) => ({ key, revision: written[n] ?? 1, value: null }));
        assert.deepEqual(lost(await kv.changeIf(deletes, TIME)), [3, 40, 70]);
        assert.deepEqual([...(await store.readAll()).values()], ['other', 'newer', 'other']);
      } finally {
        await cluster.close();
      }
    });

    it('overwrites, and undoes that around a newer write', async () => {
      await store.put(keys.slice(90, 120), 'other');
      const words = [...restore(), ...selected(), '--overwrite', '--journal', at('first')];
      const done = tool(tool(words).next[0]!.split(' ').slice(1));
      assert.deepEqual(countActions(done), { create: COUNT - 30, overwrite: 30 });
      assert.deepEqual(await store.readAll(), new Map(keys.map((key) => [key, 'saved'])));
      await store.put([keys[200]!], 'newer');
      const undone = tool([...restore(), '--undo', at('first'), '--execute']);
      assert.deepEqual(countActions(undone), { delete: COUNT - 31, revert: 30, changed: 1 });
      assert.deepEqual([...(await store.readAll()).values()], [...Array(30).fill('other'), 'newer']);
    });

    it('continues a restore and an undo that were killed, and then finds every key in the log', async () => {
      const link = await TcpProxy.open(() => store.port);
      link.delayMs = 150;
      async function killWhen(words: string[], isDue: (count: number) => boolean): Promise<void> {
        const running = new RunningCli([...restore(Number(link.address.split(':')[1])), ...words]);
        const hasBegun = async () => running.child.exitCode !== null || isDue((await store.readAll()).size);
        await until('the first batch', hasBegun, 60_000).finally(() => running.kill());
        assert.equal(await running.ended, null, running.stdout + running.stderr);
        const { size } = await store.readAll();
        assert.ok(size > 0 && size < COUNT, String(size));
      }
      try {
        const forward = [...selected(), '--journal', at('second'), '--execute'];
        await killWhen(forward, (count) => count > 0);
        tool([...restore(), ...forward]);
        assert.equal((await store.readAll()).size, COUNT);
        const back = ['--undo', at('second'), '--execute'];
        await killWhen(back, (count) => count < COUNT);
        tool([...restore(), ...back]);
        assert.equal((await store.readAll()).size, 0);
      } finally {
        await link.close();
      }
      assert.deepEqual(countActions(tool([...restore(), ...selected(), store.directory])), { create: COUNT });
    });
  });

describe('live: many keys of a Consul with ACLs and small transactions', function () {
  this.timeout(240_000);
  const OWNER = 'owner-of-this-test';
  let store: BulkStore;
  after(() => store?.end());

  it('splits what is too large, and refuses a token that may not read a missing key', async function () {
    const acl = `acl { enabled = true default_policy = "deny" tokens { master = "${OWNER}" } }`;
    const started = await startConsul(`${acl}\nlimits { txn_max_req_len = 8192 kv_max_value_size = 8192 }`, OWNER);
    if ('missing' in started) return skipWithout(this, started.missing);
    store = started;
    const at = (name: string): string => path.join(store.root, name);
    async function create(kind: string, body: object): Promise<any> {
      const request = { method: 'PUT', headers: { 'X-Consul-Token': OWNER }, body: JSON.stringify(body) };
      const reply = await fetch(`http://127.0.0.1:${store.port}/v1/acl/${kind}`, request);
      return reply.ok ? reply.json() : null;
    }
    const Rules = 'key_prefix "app/" { policy = "write" } key "app/0000077" { policy = "deny" }';
    await until('the ACLs', async () => (await create('policy', { Name: 'narrow', Rules })) !== null, 60_000);
    fs.writeFileSync(at('narrow'), (await create('token', { Policies: [{ Name: 'narrow' }] })).SecretID);
    fs.writeFileSync(at('owner'), OWNER);
    const as = (token: string): string[] => [...store.wordsFor(store.port), '--token-file', at(token)];
    await fill(store, 150, 'v'.repeat(60));
    tool(['snapshot', 'save', ...as('owner'), '-o', at('saved')]);
    await store.deleteAll();
    const words = ['kv', 'restore', '--prefix', 'app/', '--source', at('saved')];
    const { error } = tool([...words, ...as('narrow')], 4) as any;
    assert.deepEqual([error.rule, /app\/0000077/.test(error.message)], ['not-authorized', true]);
    tool([...words, ...as('owner'), '--journal', at('journal'), '--execute']);
    assert.equal((await store.readAll()).size, 150);
  });
});
