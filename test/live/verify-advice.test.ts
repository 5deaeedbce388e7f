import assert from 'node:assert/strict';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { ensureBuilt, runJson } from '../helpers/cli.ts';
import { etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';

describe('live: the advice after recover apply', function () {
  this.timeout(240_000);
  before(ensureBuilt);

  it('asks for the certificates of an etcd with TLS, and no longer for the apply', async function () {
    skipWithout(this, etcdBinariesMissing());
    const trio = await EtcdTrio.startSecured('3.5');
    try {
      for (const name of trio.names) await trio.kill(name);
      const run = <T>(words: string[], env: Record<string, string> = {}) =>
        runJson<T>(['recover', ...words], { cwd: trio.root, env, members: 'own' }).envelope;
      const { clusterId } = run<RecoveryPlan>(['plan', 'n1']).data.cluster;
      assert.ok(run(['show']).next.includes('raft-inspector recover apply'));
      const apply = ['apply', '--execute', '--confirm', clusterId ?? ''];
      const verify = `raft-inspector recover verify --endpoint ${trio.endpoints[0]}`;
      const [advised = ''] = run(apply).next;
      assert.ok(advised.startsWith(verify), advised);
      assert.match(advised, / --cacert .* --cert .* --key /);
      assert.deepEqual(run(apply, { ETCDCTL_CACERT: 'ca.crt' }).next, [verify]);
      assert.deepEqual(run(['show']).next, ['raft-inspector recover status', 'raft-inspector recover report']);
    } finally {
      await trio.end();
    }
  });
});
