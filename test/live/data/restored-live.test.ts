import assert from 'node:assert/strict';
import path from 'node:path';
import { ensureBuilt } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { RunningShipper } from './shipper.ts';
import { etcdStore, startStore, type Store, tool } from './stores.ts';

describe('live: what a shipper takes for a new timeline', function () {
  this.timeout(180_000);
  const at = (name: string): string => path.join(store!.root, name);
  const listTimelines = () =>
    tool(['snapshot', 'list', '--repo', at('repo')]).data.snapshots.map(({ timeline }: any) => timeline);
  let store: Store | undefined;
  let shipper: RunningShipper | undefined;

  before(ensureBuilt);
  afterEach(async () => {
    await shipper?.end();
    await store?.end();
    [shipper, store] = [undefined, undefined];
  });

  it('a restore into a running Consul is one', async function () {
    const started = await startStore('consul');
    if ('missing' in started) return skipWithout(this, started.missing);
    store = started;
    shipper = new RunningShipper(store, at('repo'));
    await shipper.event('snapshot');
    await store.put('app/kept', 'x');
    const url = `${store.words[1]}/v1/snapshot`;
    const body = await (await fetch(url)).arrayBuffer();
    await store.put('app/undone', 'x');
    await shipper.catchUp();
    assert.ok((await fetch(url, { method: 'PUT', body })).ok);
    await shipper.catchUp();
    assert.deepEqual(listTimelines(), [2, 1]);
  });

  it('a follower of etcd 3.4 whose last entries changed no key is none', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.start('3.4');
    store = etcdStore(trio);
    const states = await Promise.all(
      trio.endpoints.map(
        async (url) => (await fetch(`${url}/v3/maintenance/status`, { method: 'POST' })).json() as any,
      ),
    );
    const words = [
      '--endpoint',
      trio.endpoints[states.findIndex(({ leader, header }) => leader !== header.member_id)]!,
    ];
    shipper = new RunningShipper({ ...store, words }, at('repo'));
    await shipper.event('snapshot');
    await until('a write', () => store!.put('app/first', 'x'));
    for (let count = 0; count < 80; count++) await store.swap('app/first', 'y', false);
    await shipper.catchUp();
    assert.deepEqual(tool(['snapshot', 'save', '--repo', at('repo'), ...words]).findings, []);
    // The shipper takes a further snapshot when it meets the entry that sets the version of the cluster.
    const timelines = listTimelines();
    assert.ok(timelines.length >= 2);
    assert.deepEqual([...new Set(timelines)], [1]);
  });
});
