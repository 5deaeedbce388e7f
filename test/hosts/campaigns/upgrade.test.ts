import assert from 'node:assert/strict';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { useBed } from '../bed/bed.ts';
import { etcdInstaller } from '../bed/products/etcd.ts';

describe('a rolling upgrade through the services of the hosts', () => {
  const bed = useBed({
    product: etcdInstaller('3.4'),
    electionMs: 500,
    customize: (disk) => disk.share(etcdBinaries('3.5'), '/opt/next'),
  });

  it('refuses before the first stop, and continues after a member did not start', async function () {
    this.timeout(300_000);
    const pids = (): Promise<string[]> =>
      Promise.all(bed().members.map((n) => bed().root(n, 'systemctl show -p MainPID etcd')));
    const upgrade = async (code: number, pattern: RegExp, ...words: string[]): Promise<string> => {
      const result = await bed().cli(['upgrade', ...words]);
      const output = (result.stdout + result.stderr).replaceAll(/\s+/g, ' ');
      assert.equal(result.code, code, output);
      assert.match(output, pattern);
      return output;
    };
    await bed().put('kept', 'yes');
    const to = /\d+\.\d+\.\d+/.exec(await bed().root(1, '/opt/next/etcd --version'))?.[0] ?? '';
    await upgrade(
      0,
      /through the service on each host/,
      'plan',
      '--soak',
      '0s',
      '--to',
      to,
      '-o',
      'up.yaml',
      ...bed().hostFlags(),
    );
    const before = await pids();
    await upgrade(
      0,
      /none of the hosts runs the member etcd-3.* --host etcd-1,etcd-2/,
      'run',
      'up.yaml',
      ...bed().hostFlags([1, 2]),
    );
    await upgrade(
      4,
      /wrong-program: \/usr\/bin\/etcd on etcd-\d is version 3\.4\.\d+, not 3\.5/,
      'run',
      'up.yaml',
      '--execute',
    );
    assert.deepEqual(await pids(), before);
    await upgrade(0, /PREVIEW .* without a restart[^]*Next: .*--execute/, 'abort', 'up.yaml', '--roll-back');

    const onAll = (script: string): Promise<unknown> => Promise.all(bed().members.map((n) => bed().root(n, script)));
    await onAll('ln -sfn /opt/next/etcd /usr/bin/etcd; echo ETCD_SNAPSHOT_COUNT=many >>/etc/default/etcd');
    await upgrade(4, /trial-failed: .* rejects the settings .*ETCD_SNAPSHOT_COUNT/, 'run', 'up.yaml', '--execute');
    assert.deepEqual(await pids(), before);
    const anyway = ['run', 'up.yaml', '--execute', '--override', 'trial-failed'];
    await upgrade(8, /etcd\.service on etcd-\d did not start: .*ETCD_SNAPSHOT_COUNT/, ...anyway);
    assert.equal((await pids()).filter((pid, at) => pid === before[at]).length, 2);

    await onAll("sed -i '$d' /etc/default/etcd");
    await upgrade(0, /1 of 3 members/, 'run', 'up.yaml', '--execute', '--members', '1');
    await bed().waitHealthy();
    assert.deepEqual(await bed().readAll(3), { kept: 'yes' });
  });
});
