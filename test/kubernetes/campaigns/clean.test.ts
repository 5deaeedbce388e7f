import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { CleanReport } from '../../../src/engine/workflows/recover/clean/leftover.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { kubernetesMissing, useKubernetes } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

describe('recover clean --statefulset', function () {
  this.timeout(600_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  for (const product of ['etcd', 'vault'] as const)
    it(`removes what a recovery of ${product} has left on a volume once it is given up, and restarts no pod`, async function () {
      skipWithout(this, kubernetesMissing(product));
      const operator = await Operator.deploy(bed(), product);
      const { workload } = operator;
      await operator.loseMajority();
      await operator.recover('recover');
      const containers = () => workload.kubectl('get', 'pods', '--output=jsonpath={..containerID}');
      const before = await containers();
      const setAside = ({ items }: CleanReport) =>
        items.filter(({ kind }) => kind === 'set-aside').map(({ host, action }) => `${host} ${action}`);

      const preview = await operator.succeed<CleanReport>('recover clean');
      assert.ok(setAside(preview).includes(`${workload.podName(2)} withhold`), JSON.stringify(preview));
      const confirmed = ['--execute', '--confirm', preview.clusterId!];
      assert.equal((await operator.run('recover clean', ...confirmed)).exit.code, 4);
      const done = await operator.succeed<CleanReport>('recover clean', '--override', 'only-copy', ...confirmed);
      assert.ok(setAside(done).includes(`${workload.podName(2)} give-up`) && done.removedBytes > 0);

      const left = await operator.succeed<CleanReport>('recover clean');
      assert.deepEqual([setAside(left), left.items.filter(({ kind }) => kind === 'unknown')], [[], []]);
      const undo = await operator.run('recover undo', '--execute');
      assert.deepEqual([undo.exit.code, undo.error?.rule], [4, 'data-removed'], undo.said);
      assert.deepEqual(fs.readdirSync(operator.directory), []);
      await workload.waitHealthy({ unseal: false });
      await operator.assertNothingLeft();
      assert.equal(await containers(), before);
    });
});
