// From a backup file to three voters, after all hosts have lost their data.
import assert from 'node:assert/strict';
import { type ProductName, useBed } from '../bed/bed.ts';
import { ownFlags, run } from '../recover-product.ts';
import { recoverRun } from '../run-helpers.ts';

/** Settings that leave the address to the server. Nomad also gets a directory of its own for the server's data. */
const EDITS = {
  nomad: `cd /etc/nomad.d; sed -i 's/rpc = "10.*/rpc = "{{ GetPrivateIP }}"/' nomad.hcl
    sed -i 's|^server {|server {\\n  data_dir = "/opt/nomad/data/own"|' server.hcl; install -d -o nomad /opt/nomad/data/own`,
  consul: `sed -i '/^bind_addr/d' /etc/consul.d/*.hcl`,
};

for (const product of ['vault', 'nomad', 'consul'] satisfies ProductName[])
  describe(`recover run --snapshot on three hosts of ${product}`, function () {
    this.timeout(600_000);
    const bed = useBed({ product });

    async function restoreAll(change: string): Promise<void> {
      await Promise.all(
        bed().members.map(async (n) => {
          await bed().wipe(n);
          await bed().root(n, change);
        }),
      );
      const flags = [...ownFlags(bed()), '--snapshot', 'night.snap'];
      const preview = await run(bed(), ...flags);
      assert.equal(preview.situation, 'restore', preview.summary);
      const needs = preview.risks.filter((risk) => risk.startsWith('The snapshot needs'));
      assert.equal(needs.length, product === 'vault' ? 1 : 0);
      const effects = preview.risks.filter((risk) => /revokes the leases|stop the allocations/.test(risk));
      assert.equal(effects.length, product === 'consul' ? 0 : 1);

      const words = ['recover', 'run', ...bed().hostFlags(), ...flags, '--execute', '--confirm', preview.confirm];
      const { code, stdout, stderr } = await bed().cli(words);
      assert.equal(code, 0, stdout + stderr);
      assert.match(stdout, /3 of 3/);
      const isSkipped = /rehearse +skipped|skipped +rehearse/.test(stdout + stderr);
      assert.equal(/The rehearsal will/.test(preview.risks.join()), isSkipped, preview.risks.join() + stdout + stderr);
      await bed().waitHealthy();
      await bed().put('after', 'the restore', 2);
      // Without the restored server, the two that joined must hold everything.
      await bed().stopService(1);
      await bed().put('without', 'the first', 3);
      await bed().startService(1);
      await bed().waitHealthy();
      for (const n of bed().members)
        assert.deepEqual(await bed().readAll(n), { before: 'the backup', after: 'the restore', without: 'the first' });
    }

    it('serves what the backup held on all three, with the old tokens', async () => {
      await bed().put('before', 'the backup', 1);
      const saved = await bed().cli([
        'snapshot',
        'save',
        '-o',
        'night.snap',
        '--endpoint',
        bed().endpoint(1),
        '--cluster-kind',
        product,
      ]);
      assert.equal(saved.code, 0, saved.stdout + saved.stderr);
      await bed().put('lost', 'with the disks', 1);
      // A new Vault runs as soon as it is installed, and waits to be initialized.
      await restoreAll(product === 'vault' ? 'systemctl start vault' : ':');
    });

    if (product !== 'vault') it('finds the address that the settings leave open', () => restoreAll(EDITS[product]));
  });

describe('recover run --snapshot beside the original Vault', function () {
  this.timeout(180_000);
  const bed = useBed({ product: 'vault', hosts: 1, spares: 2 });

  it('refuses hosts whose retry_join names the original, and warns with the override', async () => {
    const saved = await bed().cli(['snapshot', 'save', ...bed().hostFlags([1]), '-o', 'night.snap']);
    assert.equal(saved.code, 0, saved.stdout + saved.stderr);
    const beside = await recoverRun(bed(), ['--snapshot', 'night.snap'], [2, 3]);
    assert.deepEqual([beside.code, beside.error?.rule], [4, 'original-serves'], beside.said);
    const copy = ['--snapshot', 'night.snap', '--override', 'original-serves'];
    const refused = await recoverRun(bed(), copy, [2, 3]);
    assert.equal(refused.code, 4, refused.said);
    assert.match(refused.said, /retry_join on vault-3 leads to \S+:8200, where another cluster answers/);

    const warned = await recoverRun(bed(), [...copy, '--override', 'joins-other-cluster'], [2, 3]);
    assert.equal(warned.code, 0, warned.said);
    assert.match(warned.data.risks.join(), /another cluster answers/);
  });
});
