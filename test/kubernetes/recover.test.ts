import assert from 'node:assert/strict';
import { skipWithout } from '../helpers/skip-without.ts';
import { kubernetesMissing, type ProductName, useKubernetes, type WorkloadOptions } from './bed/bed.ts';
import { assertCompared, Operator } from './operator.ts';

const WORKLOADS: [ProductName, WorkloadOptions][] = [
  ['etcd', { tls: true }],
  // It has no retry_join, and its certificate does not name the address that it advertises.
  ['vault', { tls: true }],
  ['consul', { acl: true }],
];

describe('recover run --statefulset, after two of three claims were emptied', function () {
  this.timeout(600_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  for (const [product, options] of WORKLOADS)
    it(`brings ${product} back from its last pod, and every pod can then be deleted`, async function () {
      skipWithout(this, kubernetesMissing(product));
      const operator = await Operator.deploy(bed(), product, options);
      const { workload } = operator;
      if (product === 'etcd') await operator.fillEtcd();
      await operator.loseMajority();
      const claims = () => workload.kubectl('get', 'pvc', '--output=jsonpath={..uid}');
      const before = [await workload.spec(), await claims()];

      const report = await operator.recover('recover');
      assert.equal(report.source, workload.podName(2));
      assert.doesNotMatch(report.risks.join(' '), /switched off/);
      if (product === 'etcd') assertCompared(report);
      for (const n of [0, 1, 2]) {
        await workload.deletePod(n);
        await workload.waitHealthy();
      }
      assert.deepEqual([await workload.spec(), await claims()], before);
    });
});
