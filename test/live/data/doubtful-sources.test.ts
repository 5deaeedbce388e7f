import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { etcdStore, startStore, type Store, tool } from './stores.ts';

const wordsOf = (next = ''): string[] => next.split(' ').slice(1);

describe('live: sources that may not belong together', function () {
  this.timeout(240_000);
  const stores: Store[] = [];
  before(ensureBuilt);
  afterEach(() => Promise.all(stores.splice(0).map((store) => store.end())));

  async function start(context: Mocha.Context, product: 'etcd' | 'consul', name = 'n1'): Promise<Store> {
    if (product === 'etcd') skipWithout(context, etcdBinariesMissing());
    const started = product === 'etcd' ? etcdStore(await EtcdTrio.start('3.5', [], [name])) : await startStore(product);
    skipWithout(context, 'missing' in started ? started.missing : null);
    stores.push(started as Store);
    return started as Store;
  }

  for (const product of ['etcd', 'consul'] as const)
    it(`keys of another ${product} cluster are put back only with the id of the target`, async function () {
      const [source, target] = [await start(this, product), await start(this, product, 'x1')];
      const at = (name: string): string => path.join(source.root, name);
      await source.put('app/password', 'secret');
      tool(['snapshot', 'save', '-o', at('night.snap'), ...source.words]);
      tool(['snapshot', 'save', '--repo', at('repo'), ...source.words]);
      for (const [count, from] of [
        ['--source', at('night.snap')],
        ['--repo', at('repo')],
      ].entries()) {
        const restore = (store: Store, name: string) => [
          ...['kv', 'restore', '--prefix', 'app/', ...from, ...store.words, '--journal', at(`${name}-${count}`)],
        ];
        assert.match(tool([...restore(target, 'other'), '--execute'], 2).error!.message, /is of another cluster/);
        assert.deepEqual(await target.readAll(), {});
        tool(wordsOf(tool(restore(target, 'other')).next[0]));
        assert.deepEqual(await target.readAll(), { 'app/password': 'secret' });
        await Promise.all([source, target].map((store) => store.delete('app/password')));
        assert.equal(tool([...restore(source, 'own'), '--execute']).data.state, 'restored');
      }
    });

  it('a log that is not proven to continue the snapshot is used only with an override', async function () {
    const [store, target] = [await start(this, 'etcd'), await start(this, 'etcd', 'x1')];
    const [night, member] = [path.join(store.root, 'night.snap'), path.join(store.root, 'n1')];
    // Every new cluster with these settings has the same ids and first entries, and only its database could tell more.
    tool(['snapshot', 'save', '-o', night, ...store.words]);
    await store.put('app/later', 'x');
    await store.kill();
    fs.truncateSync(path.join(member, 'member/snap/db'), 5000);

    const into = path.join(store.root, 'never');
    const refused = tool(['snapshot', 'restore', night, '--replay', member, '--into', into, '--execute'], 4);
    assert.deepEqual([refused.error?.rule, fs.existsSync(into)], ['history-unproven', false]);
    const [alone, anyway] = refused.next.map((next: string) => tool(wordsOf(next)).data.replay);
    assert.deepEqual([alone, anyway.isProven], [undefined, false]);
    const overridden = [night, '--replay', member, '--override', 'history-unproven'];
    assert.deepEqual(await store.readRestored(overridden), { 'app/later': 'x' });

    const { error, next } = tool(['kv', 'restore', '--prefix', 'app/', '--source', night, member, ...target.words], 4);
    assert.equal(error?.rule, 'history-unproven');
    tool(wordsOf(next[0]), 3);
    assert.match(tool(wordsOf(next[1])).next[0]!, /--override history-unproven .*--confirm/);
    tool(['inspect', 'history', night, member, '--prefix', 'app/']);
  });
});
