import assert from 'node:assert/strict';
import path from 'node:path';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { etcdBinaries, laterPatch } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { until } from '../helpers/lab.ts';
import { skipSaying } from '../helpers/skip-without.ts';

describe('live: an etcd with users that lost its majority', function () {
  this.timeout(120_000);
  let trio: EtcdTrio | undefined;

  before(async function () {
    const later = laterPatch();
    if ('missing' in later) return skipSaying(this, later.missing);
    trio = await EtcdTrio.start('sid');
  });
  after(() => trio?.end());

  it('is said to have no leader, though the first endpoints answer nothing at all', async () => {
    assert.ok(trio);
    const { endpoints } = trio;
    for (const words of [
      ['user', 'add', 'root:pw'],
      ['user', 'grant-role', 'root', 'root'],
      ['auth', 'enable'],
    ])
      etcdctl(endpoints, words, path.resolve(etcdBinaries('sid')));
    for (const name of ['n1', 'n2']) await trio.kill(name);
    const user = { name: 'root', password: 'pw' };
    const cluster = await openEtcdCluster({ endpoints, clusterId: null, tls: null, user });
    try {
      // Until it has noticed, it only does not answer.
      const message = await until('it knows that it has no leader', async () => {
        const said = await cluster.memberList({ timeoutMs: 5000 }).then(
          () => '',
          (error: Error) => error.message,
        );
        return /no leader/.test(said) ? said : null;
      });
      assert.match(message, new RegExp(`^${endpoints[2]} runs and has no leader`));
    } finally {
      await cluster.close();
    }
  });
});
