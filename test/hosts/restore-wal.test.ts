import assert from 'node:assert/strict';
import fs from 'node:fs';
import { LAPTOP, useBed } from './bed/bed.ts';
import { recover } from './recover-product.ts';

const SETTINGS = '/etc/vault.d/vault.hcl';

describe('servers of Vault that are set to raft-wal', function () {
  this.timeout(300_000);
  const theBed = useBed({
    product: 'vault',
    customize(disk, n) {
      if (n === LAPTOP) return;
      const file = disk.pathOf(SETTINGS);
      fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('node_id =', 'raft_wal = true\n  node_id ='));
    },
  });

  it('get that store from snapshot restore and from recover run', async () => {
    const bed = theBed();
    const listStores = (n: number, directory = bed.installer.dataDir): string[] =>
      fs.readdirSync(bed.path(n, `${directory}/raft`)).filter((name) => name === 'wal' || name === 'raft.db');
    await bed.put('saved', 'in time', 1);
    const saved = await bed.cli(['snapshot', 'save', '-o', 'night.snap', ...bed.hostFlags()]);
    assert.equal(saved.code, 0, saved.stdout + saved.stderr);

    const beside = `${bed.installer.dataDir}-new`;
    const member = ['--id', bed.name(1), '--address', `${bed.address(1)}:8201`];
    const into = ['--into', `${bed.name(1)}:${beside}`];
    const restored = await bed.cli(['snapshot', 'restore', 'night.snap', ...into, ...member, '--execute']);
    assert.equal(restored.code, 0, restored.stdout + restored.stderr);
    assert.deepEqual(listStores(1, beside), ['wal']);

    await Promise.all(bed.members.map((n) => bed.wipe(n)));
    await recover(bed, 'restore', '--snapshot', 'night.snap');
    assert.deepEqual(
      bed.members.map((n) => listStores(n)),
      [['wal'], ['wal'], ['wal']],
    );
    assert.deepEqual(await bed.installer.readAll(bed, 1), { saved: 'in time' });
  });
});
