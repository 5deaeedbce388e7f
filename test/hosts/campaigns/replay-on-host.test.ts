import assert from 'node:assert/strict';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { etcdInstaller } from '../bed/products/etcd.ts';
import { KUBEADM_BED } from '../kubeadm-helpers.ts';
import { writeKeys } from '../run-helpers.ts';

const REPO = ['--repo', 'repo'];

/** Writes keys after the first snapshot, and returns once the repository has them. */
async function shipKeys(bed: Bed): Promise<Record<string, string>> {
  const shipper = bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), ...REPO, '--timeout', '5m']);
  await shipper.waitForOutput(/"snapshot"/);
  const keys: Record<string, string> = {};
  // The shipper of a new etcd 3.4 may take a second snapshot, which holds the first keys.
  for (const prefix of ['first', 'second']) {
    Object.assign(keys, await writeKeys(bed, prefix, 1));
    const writtenAtMs = Date.now();
    await waitFor('a complete backup', async () => {
      const { stdout } = await bed.cli(['doctor', ...REPO, '--json']);
      return Date.parse(JSON.parse(stdout).data.protection.completeAt) > writtenAtMs;
    });
  }
  await shipper.kill('SIGTERM');
  return keys;
}

async function restoreWithoutEtcd(bed: Bed, ...flags: string[]): Promise<void> {
  const run = async (...more: string[]): Promise<RunReport> => {
    const words = ['recover', 'run', ...bed.hostFlags(), ...REPO, ...flags, ...more, '--json'];
    const { code, stdout, stderr } = await bed.cli(words, { env: { ETCD_BINARY: '/missing' } });
    assert.equal(code, 0, stderr + stdout);
    return (JSON.parse(stdout) as { data: RunReport }).data;
  };
  const preview = await run();
  assert.match(preview.risks.join(), /applies the log, on a temporary copy/, JSON.stringify(preview));
  await run('--execute', '--confirm', preview.confirm);
}

for (const minor of ['3.4', 'sid'] as const)
  describe(`recover run --repo without a local etcd, on a host with etcd ${minor}`, function () {
    this.timeout(400_000);
    const theBed = useBed({ product: etcdInstaller(minor), hosts: 1 });

    it('replays the log on a new machine', async () => {
      const bed = theBed();
      const keys = await shipKeys(bed);
      await bed.wipe(1);
      if (minor === 'sid') await bed.root(1, 'umount "$1"; rm -rf "$1"', bed.installer.dataDir);
      await restoreWithoutEtcd(bed);
      assert.deepEqual(await bed.readAll(1), keys);
    });
  });

describe('recover run --repo without a local etcd, on a static pod', function () {
  this.timeout(600_000);
  const theBed = useBed({ ...KUBEADM_BED, hosts: 1 });

  it('replays the log with the program of the running container', async () => {
    const bed = theBed();
    const keys = await shipKeys(bed);
    await bed.put('later', 'lost', 1);
    await restoreWithoutEtcd(bed, '--replace', bed.name(1));
    assert.deepEqual(await bed.readAll(1), keys);
  });
});
