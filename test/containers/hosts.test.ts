import assert from 'node:assert/strict';
import type { MembershipChangeReport } from '../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import type { Machine } from './bed/bed.ts';
import { EtcdContainers, VaultContainers } from './bed/clusters.ts';
import { answerOf, assertExit, recover, repair, undo, useContainers } from './bed/use-bed.ts';

describe('containers of etcd on hosts', function () {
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

  async function loseTwoAndRecover(): Promise<string> {
    for (const member of etcd.members.slice(0, 2)) await etcd.lose(member);
    const { data } = await recover(bed(), hosts);
    assert.equal(data.source, 'm3');
    await etcd.assertWhole();
    return data.caseDir;
  }

  it('are found by --host alone, and recovered after losing two', loseTwoAndRecover);

  it('need --container where a host has several', async () => {
    await bed().machines[1]!.engine('create', '--name=spare', IMAGES.etcd);
    const unclear = await bed().spawnCli(['recover', 'run', ...hosts]).ended;
    assertExit(unclear, 2);
    assert.match(unclear.stderr, /m2 has servers in the containers spare and store/);
    assertExit(await bed().spawnCli(['recover', 'run', ...hosts, '--container', 'a1,a2']).ended, 2);
    const { data } = await answerOf(bed(), ['recover', 'run', ...hosts, '--container', 'store']);
    assert.equal(data.situation, 'healthy');
    await answerOf(bed(), ['member', 'list', ...hosts, '--container', 'store,store,store']);
    await bed().machines[1]!.engine('rm', 'spare');
  });

  it('are not started at boot once their member is removed, until it is a member again', async () => {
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

  it('are put back by undo', async () => {
    const ids = await etcd.memberIds(etcd.members[2]!);
    await undo(bed(), await loseTwoAndRecover());
    await etcd.awaitCampaignAmong(etcd.members[2]!, ids);
  });
});

describe('containers of Vault on hosts', function () {
  this.timeout(600_000);
  const bed = useContainers('docker', 'docker', 'docker');
  let vault: VaultContainers;

  before(async function () {
    const program = hashicorpBinary('vault');
    skipWithout(this, 'missing' in program ? program.missing : null);
    const network = ['--publish=8200:8200', '--publish=8201:8201'];
    const members = bed().machines.map((machine) => ({
      machine,
      container: 'vault',
      peerHost: machine.address,
      port: 8200,
      network,
    }));
    vault = await new VaultContainers(bed(), members).start();
  });

  it('show a closed peer port of an idle Vault', async () => {
    const [first, second, third] = bed().machines as [Machine, Machine, Machine];
    const diagnose = async () => {
      const words = ['doctor', '--host', 'm1,m2,m3', ...vault.flags.slice(0, 2), '--json'];
      return JSON.parse((await bed().spawnCli(words).ended).stdout).data.diagnosis;
    };
    const filter = (verb: string) => {
      const rule = `ip rule ${verb} to ${third.address} ipproto tcp dport 8201 blackhole`;
      return Promise.all([first, second].map((machine) => machine.run('sh', '-c', rule)));
    };
    await waitFor('a healthy report', async () => (await diagnose()) === null, 120_000);
    await filter('add');
    const diagnosis = await diagnose().finally(() => filter('del'));
    assert.deepEqual([diagnosis?.cause, diagnosis?.servers], ['cut-off', ['m3']]);
    assert.match(diagnosis.evidence.join('\n'), /from m1 to m3 at [\d.]+:8201 gets no answer/);
  });

  it('are started by what doctor prints, and block old voters until these are added again', async () => {
    const { members } = vault;
    const [first, second, survivor] = bed().machines as [Machine, Machine, Machine];
    await vault.lose(members[0]!);
    await second.engine('stop', 'vault');
    await survivor.engine('stop', 'vault');
    const two = ['--host', 'm2,m3', ...vault.flags.slice(0, 2)];
    await repair(bed(), two, 'stopped', /^ssh m2 sudo docker start vault && ssh m3 sudo docker start vault$/);
    await vault.lose(members[1]!);

    await recover(bed(), ['--host', 'm3', '--target-members', '1', '--override', 'nodes-unreachable', ...vault.flags]);
    const listener = ['--name=old', '--publish=8201:8201', IMAGES.busybox, ...'nc -ll -p 8201 -e echo open'.split(' ')];
    await first.engine('run', '--detach', ...listener);
    const hear = async (on: Machine, port: string, ...place: string[]) =>
      (await on.spawn(['docker', ...place, 'timeout', '3', 'nc', '-w', '2', first.address, port]).ended).stdout;
    assert.equal(await hear(second, '8201', 'run', '--rm', IMAGES.busybox), 'open\n');
    assert.equal(await hear(survivor, '8201', 'exec', 'vault'), '');
    assert.match(await hear(survivor, '22', 'exec', 'vault'), /^SSH-/);
    await first.engine('rm', '--force', 'old');
    const connects = async (on?: Machine) =>
      (await bed().spawnShell(`timeout 3 bash -c '</dev/tcp/${survivor.address}/8201'`, on).ended).code === 0;
    assert.deepEqual(await Promise.all([connects(), connects(first), connects(second)]), [true, false, false]);

    await recover(bed(), ['--host', 'm1,m2,m3', ...vault.flags]);
    await vault.assertWhole();
    assert.deepEqual(await Promise.all([connects(first), connects(second)]), [true, true]);
  });
});
