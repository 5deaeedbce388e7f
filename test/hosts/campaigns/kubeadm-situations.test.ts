import assert from 'node:assert/strict';
import { useBed, waitFor } from '../bed/bed.ts';
import { etcdctl } from '../bed/products/kubeadm.ts';
import {
  assertControlPlaneWorks,
  deploy,
  KUBEADM_BED,
  reinstall,
  restartedHosts,
  revisionOf,
} from '../kubeadm-helpers.ts';
import { actions, previewAndExecute, recoverRun } from '../run-helpers.ts';

const DIGESTS = 'cd /etc/kubernetes; cat manifests*/etcd.yaml';

describe('a kubeadm control plane, from a laptop without its certificates', function () {
  this.timeout(1_200_000);
  const theBed = useBed({ ...KUBEADM_BED, lifeSeconds: 7200 });
  let isUsed = false;
  beforeEach(async () => {
    if (isUsed) await theBed().reset();
    isUsed = true;
    await deploy(theBed(), 3, 'kept');
  });

  async function succeed(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await theBed().cli([...args, ...theBed().hostFlags()]);
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  it('is restored after all hosts were reinstalled', async () => {
    const bed = theBed();
    await succeed('snapshot', 'save', '-o', 'backup.db');
    await deploy(bed, 1, 'lost');

    await Promise.all(bed.members.map((n) => reinstall(bed, n)));
    await waitFor('the first host to found a cluster', async () => (await revisionOf(bed, 1)) > 150, 180_000, 1000);
    const result = await previewAndExecute(bed, 'restore', ['--snapshot', 'backup.db']);
    await assertControlPlaneWorks(bed, result, ['kept']);
    assert.ok((await revisionOf(bed, 3)) > 1_000_000_000);
    assert.deepEqual(restartedHosts(result), ['cp-1', 'cp-2', 'cp-3']);
  });

  it('is recovered on a rebooted survivor while two hosts are off, and takes them back', async () => {
    const bed = theBed();
    await Promise.all(bed.members.map((n) => bed.powerOff(n)));
    await bed.powerOn(2);
    await waitFor('its etcd to run', () => bed.root(2, 'pgrep -x etcd'), 180_000);
    const partial = await previewAndExecute(bed, 'recover');
    assert.equal(partial.code, 8, partial.said);
    await deploy(bed, 2, 'meanwhile');

    await Promise.all([1, 3].map((n) => bed.powerOn(n, { services: false })));
    const result = await recoverRun(bed, ['--execute', '--confirm', partial.data.confirm]);
    await assertControlPlaneWorks(bed, result, ['kept', 'meanwhile']);
  });

  it('is examined, has its first host replaced, and goes back to the old members and manifests after a restore', async () => {
    const bed = theBed();
    // On a busy machine, one of its checks may rightly find a member slow.
    assert.match(await waitFor('a healthy report', () => succeed('doctor')), /^HEALTHY/);
    assert.match(await succeed('member', 'list'), /cp-1[^]*cp-2|cp-2[^]*cp-1/);

    await bed.wipe(1);
    const replaced = await previewAndExecute(bed, 'replace');
    assert.deepEqual([replaced.code, actions(replaced)], [0, ['join', 'keep', 'keep']], replaced.said);
    // Its manifest no longer founds a cluster, even if the data is lost again.
    assert.match(await bed.root(1, DIGESTS), /- --initial-cluster-state=existing\n/);
    await bed.waitHealthy(bed.members, 240_000);

    const before = await Promise.all(bed.members.map((n) => bed.root(n, DIGESTS)));
    const members = await etcdctl(bed, 1, 'member', 'list');
    await succeed('snapshot', 'save', '-o', 'backup.db');
    await deploy(bed, 1, 'later');
    const result = await previewAndExecute(bed, 'restore', ['--snapshot', 'backup.db', '--replace', 'cp-1,cp-2,cp-3']);
    await assertControlPlaneWorks(bed, result, ['kept']);
    assert.ok((await revisionOf(bed, 3)) > 1_000_000_000);
    assert.deepEqual(restartedHosts(result), ['cp-1', 'cp-2', 'cp-3']);

    const undone = await bed.cli([
      'recover',
      'undo',
      '--override',
      'data-moved-on',
      '--execute',
      '--confirm',
      result.data.confirm,
    ]);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    await bed.waitHealthy(bed.members, 240_000);
    assert.deepEqual(await Promise.all(bed.members.map((n) => bed.root(n, DIGESTS))), before);
    assert.equal(await etcdctl(bed, 1, 'member', 'list'), members);
    // The revision has gone back by the bump, which only restarted API servers get over.
    await assertControlPlaneWorks(bed, result, ['kept', 'later']);
  });
});
