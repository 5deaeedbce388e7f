import assert from 'node:assert/strict';
import { useBed, waitFor } from './bed/bed.ts';
import {
  assertControlPlaneWorks,
  controlPlanePids,
  deploy,
  KUBEADM_BED,
  reinstall,
  restartedHosts,
  revisionOf,
} from './kubeadm-helpers.ts';
import { previewAndExecute } from './run-helpers.ts';

describe('recover run on a kubeadm control plane', function () {
  this.timeout(900_000);
  const theBed = useBed(KUBEADM_BED);

  it('brings it back from a lagging survivor, after the two other hosts were reinstalled', async () => {
    const bed = theBed();
    await deploy(bed, 3, 'kept');
    await bed.cut(3);
    await bed.put('lost', 'yes', 1);
    await Promise.all([reinstall(bed, 1), reinstall(bed, 2)]);
    await waitFor(
      'the first host to found a cluster, and fill it',
      async () => (await revisionOf(bed, 1)) > 150,
      180_000,
      1000,
    );
    await bed.reconnect(3);
    const before = await controlPlanePids(bed, 3);

    const result = await previewAndExecute(bed, 'recover');
    await assertControlPlaneWorks(bed, result, ['kept']);
    assert.deepEqual([result.data.source, await bed.readAll(1)], ['cp-3', {}]);
    assert.doesNotMatch(await bed.root(3, 'ls -A /var/lib/etcd'), /rehearsal/);
    assert.ok((await revisionOf(bed, 1)) > 1_000_000_000);
    assert.deepEqual(restartedHosts(result), ['cp-1', 'cp-2', 'cp-3']);
    assert.deepEqual(
      (await controlPlanePids(bed, 3)).filter((pid) => before.includes(pid)),
      [],
    );
  });
});
