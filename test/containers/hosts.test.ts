import assert from 'node:assert/strict';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { EtcdContainers } from './bed/clusters.ts';
import { answerOf, assertExit, recover, undo, useContainers } from './bed/use-bed.ts';

describe('containers on hosts', function () {
  this.timeout(600_000);
  const bed = useContainers('docker', 'podman', 'docker');
  const hosts = ['--host', 'm1,m2,m3'];
  let etcd: EtcdContainers;

  before(async () => {
    const published = ['--publish=2379:2379', '--publish=2380:2380'];
    const members = bed().machines.map((machine, at) => ({
      machine,
      container: 'store',
      peerHost: machine.address,
      port: 2379,
      network: at === 0 ? ['--network=host'] : published,
    }));
    etcd = await new EtcdContainers(bed(), members).start();
    // No helper is needed on a host.
    for (const machine of bed().machines) await machine.engine('rmi', IMAGES.defaultHelper);
  });

  it('are found by --host alone, recovered after losing two, and put back by undo', async () => {
    const [first, second, survivor] = etcd.members;
    const ids = await etcd.memberIds(survivor!);
    await etcd.lose(first!);
    await etcd.lose(second!);

    const preview = await recover(bed(), hosts);
    assert.equal(preview.data.source, 'm3');
    await etcd.assertWhole();

    await undo(bed(), preview.data.caseDir);
    await etcd.awaitCampaignAmong(survivor!, ids);
  });

  it('need --container where a host has several', async () => {
    await bed().machines[1]!.engine('create', '--name=spare', IMAGES.etcd);
    const unclear = await bed().spawnCli(['recover', 'run', ...hosts]).ended;
    assertExit(unclear, 2);
    assert.match(unclear.stderr, /m2 has servers in the containers spare and store/);
    assertExit(await bed().spawnCli(['recover', 'run', ...hosts, '--container', 'a1,a2']).ended, 2);

    const preview = await recover(bed(), [...hosts, '--container', 'store']);
    assert.equal(preview.data.source, 'm3');
    await etcd.assertWhole();
    await answerOf(bed(), ['member', 'list', ...hosts, '--container', 'store,store,store']);
  });
});
