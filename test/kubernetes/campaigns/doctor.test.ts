import assert from 'node:assert/strict';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

describe('doctor --statefulset', function () {
  this.timeout(600_000);
  const bed = useKubernetes('etcd', 'vault');
  afterEach(() => bed()?.removeWorkloads());

  it('removes its helpers without crashing the kubelet, however often it runs', async () => {
    const operator = await Operator.deploy(bed(), 'vault');
    for (let round = 0; round < 12; round++)
      await Promise.all([operator.succeed('doctor'), operator.succeed('doctor')]);
    await operator.assertNothingLeft();
  });

  for (const product of ['etcd', 'vault'] as const)
    it(`finds the pod of ${product} that has lost its data, and leaves no helper behind`, async () => {
      const operator = await Operator.deploy(bed(), product);
      const { workload } = operator;
      assert.equal((await operator.succeed<DoctorReport>('doctor')).diagnosis, null);

      await workload.emptyClaims([0]);
      await waitFor('a write', () => workload.write(1));
      const { exit, data, next, said } = await operator.run<DoctorReport>('doctor');
      assert.deepEqual(
        [exit.code, data.diagnosis?.cause, data.diagnosis?.servers],
        [3, 'data-lost', [workload.podName(0)]],
        said,
      );
      assert.match(next[0]!, /^raft-inspector recover run .*--statefulset /);
      const hosts = await bed().cli(['doctor', 'host', ...workload.flags().slice(0, 2)]);
      assert.match(
        hosts.stdout,
        new RegExp(`^UNHEALTHY +checks failed on ${workload.podName(0)}\\n`),
        hosts.stdout + hosts.stderr,
      );
      await operator.assertNothingLeft();
      await operator.recover('replace');
    });
});
