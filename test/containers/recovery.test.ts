import assert from 'node:assert/strict';
import { EtcdContainers, onOneMachine } from './bed/clusters.ts';
import { recover, useContainers } from './bed/use-bed.ts';

describe('a recovery in Docker', function () {
  this.timeout(400_000);
  const bed = useContainers('docker');

  it('brings etcd back with all keys after two of three volumes were emptied, and leaves no helper', async () => {
    const machine = bed().machines[0]!;
    const etcd = await new EtcdContainers(bed(), await onOneMachine(machine, 'etcd', 2379)).start();
    const listContainers = () => machine.engine('ps', '--all', '--format={{.Names}} {{.ID}}');
    const containers = await listContainers();
    await etcd.lose(etcd.members[0]!);
    await etcd.lose(etcd.members[1]!);

    const bare = await bed().spawnCli(['doctor'], machine).ended;
    assert.match(bare.stderr, /etcd in 3 containers, 2 not running\n/);
    assert.ok(bare.stderr.includes(`raft-inspector doctor --container ${etcd.names}\n`), bare.stderr);

    const preview = await recover(bed(), ['--container', etcd.names], machine);
    assert.deepEqual([preview.data.situation, preview.data.source], ['recover', 'etcd-3']);
    await etcd.assertWhole();
    assert.deepEqual((await listContainers()).split('\n').sort(), containers.split('\n').sort());
  });
});
