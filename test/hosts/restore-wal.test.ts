import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../helpers/cli.ts';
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

  it('get the settings and the user of the right server where a host has several', async () => {
    const bed = theBed();
    const parent = path.dirname(bed.installer.dataDir);
    await bed.root(
      1,
      `mkdir -p /etc/nomad.d
      echo 'server { enabled = true data_dir = "${parent}/nomad" raft_logstore { backend = "wal" } }' >/etc/nomad.d/nomad.hcl
      printf '[Service]\\nUser=nobody\\nExecStart=/usr/bin/nomad agent -config /etc/nomad.d\\n' >/etc/systemd/system/nomad.service
      echo 'storage "raft" { path = "/srv/second" raft_wal = true }' >/etc/second.hcl
      printf '[Service]\\nUser=nobody\\nExecStart=/usr/bin/vault server -config /etc/second.hcl\\n' >/etc/systemd/system/second.service
      systemctl daemon-reload`,
    );
    fs.copyFileSync(path.join(ROOT, 'fixtures/snapshots/nomad-dispatched.snap'), bed.laptopPath('nomad.snap'));
    const member = ['--id', 'abcdef00-0000-4000-8000-000000000001', '--address', `${bed.address(1)}:8201`];
    for (const [snapshot, directory, user] of [
      ['nomad.snap', `${parent}/nomad`, 'nobody'],
      ['nomad.snap', `${parent}/nomad-new`, 'nobody'],
      ['night.snap', `${parent}/vault-new`, 'vault'],
      ['night.snap', '/srv/second', 'nobody'],
    ] as const) {
      const into = ['--into', `${bed.name(1)}:${directory}`];
      const restored = await bed.cli(['snapshot', 'restore', snapshot, ...into, ...member, '--execute']);
      assert.equal(restored.code, 0, restored.stdout + restored.stderr);
      assert.equal((await bed.root(1, `stat -c %U ${directory}/raft/wal`)).trim(), user, directory);
    }
  });
});
