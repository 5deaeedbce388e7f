import assert from 'node:assert/strict';
import { skipWithout } from '../helpers/skip-without.ts';
import { kubernetesMissing, useKubernetes, waitFor } from './bed/bed.ts';
import { Operator } from './operator.ts';

describe('kv restore --statefulset', function () {
  this.timeout(600_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  it('brings a destroyed secret of Vault back under writes, from a laptop without Vault, and undoes that', async function () {
    skipWithout(this, kubernetesMissing('vault'));
    // The bed ignores NetworkPolicies, so the copy has to be allowed to take its own network down.
    const operator = await Operator.deploy(bed(), 'vault', { tls: true, podSecurity: 'privileged' });
    const { workload } = operator;
    const read = () =>
      workload.call(0, '/v1/kv/data/db').then(
        ({ data }) => data.data,
        (error) => (assert.match(error.message, /404/), null),
      );
    await workload.call(0, '/v1/sys/mounts/kv', { type: 'kv', options: { version: '2' } });
    await waitFor('the mount', () => workload.call(0, '/v1/kv/data/db', { data: { password: 'swordfish' } }));
    await operator.succeed('snapshot save', '-o', 'night.snap');
    await workload.call(0, '/v1/kv/destroy/db', { versions: [1] });
    assert.equal(await read(), null);

    let isWriting = true;
    const writing = (async () => {
      while (isWriting) await workload.write(1);
    })();
    try {
      const words = ['--prefix', 'kv/db', '--source', 'night.snap', ...workload.product.unsealFlags(workload)];
      const { exit, data, said } = await operator.run('kv restore', ...words, '--execute');
      assert.equal(exit.code, 0, said);
      assert.doesNotMatch(said, /swordfish/);
      assert.deepEqual(await read(), { password: 'swordfish' });
      await operator.succeed('kv restore', '--undo', data.journal, '--execute');
      assert.equal(await read(), null);
    } finally {
      isWriting = false;
      await writing;
    }
    await workload.waitHealthy({ unseal: false });
    await operator.assertNothingLeft();
  });
});
