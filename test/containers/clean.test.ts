import assert from 'node:assert/strict';
import type { CleanReport } from '../../src/engine/workflows/recover/clean/leftover.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { EtcdContainers, onOneMachine } from './bed/clusters.ts';
import { answerOf, assertExit, recover, useContainers } from './bed/use-bed.ts';

describe('recover clean in Docker', function () {
  this.timeout(500_000);
  const bed = useContainers('docker');

  it('keeps the data of a possible loss until it is given up, and then refuses the undo', async () => {
    const machine = bed().machines[0]!;
    const etcd = await new EtcdContainers(bed(), await onOneMachine(machine, 'etcd', 2379)).start();
    const flags = ['--container', etcd.names];
    const listContainers = async () => (await machine.engine('ps', '--all', '--format={{.ID}}')).split('\n').sort();
    const volume = (await machine.engine('volume', 'inspect', '--format={{.Mountpoint}}', 'etcd-3')).trim();
    const findKept = () => machine.run('find', `${volume}/.raft-inspector`, '-name', 'db');
    const type = (line: string) => bed().spawnCli(line.split(' ').slice(1), machine).ended;
    const containers = await listContainers();
    await etcd.lose(etcd.members[0]!);
    await etcd.lose(etcd.members[1]!);
    await recover(bed(), flags, machine);
    await etcd.assertWhole();

    const clean = ['recover', 'clean', ...flags];
    // On a busy machine, a member may rightly be found slow.
    const preview = () => waitFor('a preview', () => answerOf<CleanReport>(bed(), clean, machine), 120_000);
    const { data } = await preview();
    const withheld = data.items.filter(({ action }) => action === 'withhold');
    assert.deepEqual(
      withheld.map(({ host }) => host),
      ['etcd-3'],
    );
    assertExit(await type(withheld[0]!.commands[0]!), 0);
    assertExit(await bed().spawnCli([...clean, '--execute', '--confirm', data.clusterId!], machine).ended, 4);
    assert.notEqual(await findKept(), '');

    const { next } = await answerOf(bed(), [...clean, '--override', 'only-copy'], machine);
    assertExit(await type(next[0]!), 0);
    assert.equal(await findKept(), '');
    const left = (await preview()).data.items;
    assert.deepEqual(
      left.filter(({ action, kind }) => action !== 'keep' || kind === 'unknown'),
      [],
    );
    const undo = await bed().spawnCli(['recover', 'undo', ...flags, '--execute'], machine).ended;
    assertExit(undo, 4);
    assert.match(undo.stderr, /data-removed/);
    await etcd.assertWhole();
    assert.deepEqual(await listContainers(), containers);
  });
});
