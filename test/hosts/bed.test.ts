import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { skipWithout } from '../helpers/skip-without.ts';
import { Bed, bedMissing, LAPTOP, useBed, waitFor } from './bed/bed.ts';

describe('the test bed', () => {
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const canLogIn = async (n: number): Promise<boolean> =>
    (await bed().laptop(`ssh -o ConnectTimeout=${n === 3 ? 1 : 60} etcd-${n} true`)).code === 0;

  it('has hosts with sudo, systemd and a mount point, and without root login or Node', async () => {
    const script = 'id -un; sudo -n id -un; cat /proc/1/comm; mountpoint /var/lib/etcd; command -v node sed grep';
    const { stdout } = await bed().laptop(`id -un; ssh etcd-1 '${script}'`);
    assert.equal(stdout, 'sre\nops\nroot\nsystemd\n/var/lib/etcd is a mountpoint\n');
    assert.match((await bed().laptop('ssh root@etcd-1 true')).stderr, /Permission denied/);
  });

  it('has no route out, and cannot change the settings of the kernel', async () => {
    for (const n of [LAPTOP, 1]) {
      assert.match(await bed().root(n, 'ip route'), /^10\.77\.0\.0\/24 dev eth0 .*\n$/);
      const mounts = await bed().root(n, 'cat /proc/mounts');
      assert.match(mounts, / \/proc\/sys proc ro,/);
      assert.match(mounts, / \/sys sysfs ro,/);
    }
    const services = await bed().root(1, 'systemctl list-units --type service --all --plain --no-legend');
    assert.deepEqual(services.match(/^\S+/gm), ['etcd.service', 'ssh.service', 'systemd-journald.service']);
  });

  it('cuts a host off from the laptop alone, or from everything', async () => {
    const peerReaches = async (): Promise<boolean> =>
      (await bed().tryRoot(1, 'timeout 2 bash -c ": </dev/tcp/etcd-3/22"')).code === 0;
    await bed().cut(3, { from: 'laptop' });
    assert.equal(await canLogIn(3), false);
    await waitFor('etcd-1 to reach etcd-3', peerReaches);
    await bed().cut(3);
    assert.equal(await peerReaches(), false);
    await bed().reconnect(3);
    await waitFor('a login', () => canLogIn(3));
    await bed().waitHealthy();
  });

  it('drops ssh connections, and kills a program of the laptop', async () => {
    const open = () => bed().spawnOnLaptop(['ssh', 'etcd-2', 'echo open; sleep 600']);
    const [dropped, killed] = [open(), open()];
    await Promise.all([dropped.waitForOutput(/open/), killed.waitForOutput(/open/)]);
    assert.equal((await killed.kill()).code, 137);
    await bed().dropSsh(2);
    assert.equal((await dropped.ended).code, 255);
    assert.ok(await canLogIn(2));
  });

  it('keeps the data of a host without power, and not of a wiped one', async () => {
    await bed().put('colour', 'blue');
    await bed().powerOff(1);
    await bed().powerOn(1);
    await bed().waitHealthy();
    assert.deepEqual(await bed().readAll(1), { colour: 'blue' });
    await bed().wipe(2);
    assert.equal(await bed().root(2, 'ls -A /var/lib/etcd; systemctl is-active etcd || :'), 'lost+found\ninactive\n');
  });

  it('ends with the process that started it, also after kill -9', async function () {
    const options = { product: 'etcd', hosts: 1, supervisor: 'scripts' } as const;
    skipWithout(this, bedMissing(options));
    const script = `const { startBed } = await import(process.argv[1]);
      console.log((await startBed(${JSON.stringify(options)})).directory);
      setInterval(() => {}, 1000);`;
    const words = [
      '--import',
      'tsx',
      '--input-type=module',
      '-e',
      script,
      path.join(import.meta.dirname, 'bed/bed.ts'),
    ];
    const owner = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      const directory = String((await once(owner.stdout, 'data'))[0]).trim();
      const init = new Bed(directory, options).path(1, '/');
      assert.ok(fs.existsSync(init));
      owner.kill('SIGKILL');
      await waitFor('the bed to end', () => !fs.existsSync(directory));
      assert.ok(!fs.existsSync(init));
    } finally {
      owner.kill('SIGKILL');
    }
  });
});
