import assert from 'node:assert/strict';
import type { MembershipChangeReport } from '../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { EtcdContainers } from './bed/clusters.ts';
import { answerOf, recover, useContainers } from './bed/use-bed.ts';

describe('a container whose member is removed', function () {
  this.timeout(480_000);
  const bed = useContainers('docker', 'docker', 'docker');
  const hosts = ['--host', 'm1,m2,m3'];

  it('is not started at boot, until it is a member again', async () => {
    const place = { container: 'store', port: 2379, network: ['--network=host'] };
    const places = bed().machines.map((machine) => ({ ...place, machine, peerHost: machine.address }));
    const etcd = await new EtcdContainers(bed(), places).start();
    const { machine } = etcd.members[2]!;
    const state = () =>
      machine.engine('inspect', '--format={{.State.Running}} {{.HostConfig.RestartPolicy.Name}}', 'store');
    const { clusterId, members } = (await answerOf<MemberList>(bed(), ['member', 'list', ...hosts])).data;
    const { id } = members.find(({ addresses }) => addresses[0]?.includes(machine.address))!;
    const remove = ['member', 'remove', id, ...hosts, '--execute', '--confirm', clusterId];
    assert.ok((await answerOf<MembershipChangeReport>(bed(), remove)).data.retired?.keptIn);
    assert.match(await state(), /^false unless-stopped/);

    await recover(bed(), hosts);
    assert.match(await state(), /^true always/);
    assert.doesNotMatch(await machine.engine('volume', 'ls'), /retired/);
    await etcd.assertWhole();
  });
});
