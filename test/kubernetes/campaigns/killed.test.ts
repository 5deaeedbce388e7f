import assert from 'node:assert/strict';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

describe('a pod whose server is killed at every start', function () {
  this.timeout(400_000);
  const bed = useKubernetes('bitnami');
  after(() => bed()?.removeWorkloads());

  it('is diagnosed without its data directory, and is not changed', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { workload } = operator;
    // The bed has no memory controller, so a signal stands in for the kernel.
    const script = 'sleep 9 & kill -9 $!; wait $! && exec etcd --data-dir "`echo /bitnami/etcd/data`"';
    const containers = [{ name: 'etcd', command: ['sh', '-c', script] }];
    const spec = { updateStrategy: { type: 'OnDelete', rollingUpdate: null }, template: { spec: { containers } } };
    await workload.kubectl(
      'patch',
      'statefulset',
      workload.podName(0).replace(/-0$/, ''),
      '-p',
      JSON.stringify({ spec }),
    );
    await workload.deletePod(2);
    await waitFor('the diagnosis', async () => {
      const { data, said } = await operator.run<DoctorReport>('doctor');
      assert.deepEqual(data.diagnosis?.servers, [workload.podName(2)], said);
      assert.match(data.diagnosis.evidence.join(), /killed with SIGKILL \(exit code 137\)/);
      assert.equal(data.hosts?.[2]?.dataDir, null);
    });
    assert.equal((await operator.run('recover run', '--execute')).exit.code, 2);
    await operator.assertNothingLeft();
  });
});
