import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { DoctorReport } from '../../src/engine/workflows/doctor/cluster/examine.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { EtcdContainers, onOneMachine } from './bed/clusters.ts';
import { answerOf, assertExit, recover, repair, useContainers } from './bed/use-bed.ts';

for (const engine of ['docker', 'podman'] as const)
  describe(`what doctor prints for ${engine} on this machine`, function () {
    this.timeout(400_000);
    const bed = useContainers(engine);
    const machine = () => bed().machines[0]!;
    const flags = ['--container', 'etcd-1,etcd-2,etcd-3'];
    let etcd: EtcdContainers;
    before(async () => {
      etcd = await new EtcdContainers(bed(), await onOneMachine(machine(), 'etcd', 2379)).start();
    });

    it('starts a stopped container, and a paused one', async () => {
      await machine().engine('stop', 'etcd-2');
      await repair(bed(), flags, 'stopped', new RegExp(`^${engine} start etcd-2$`), machine());
      await etcd.assertWhole();

      await machine().engine('pause', 'etcd-3');
      await repair(bed(), flags, 'suspended', new RegExp(`^${engine} unpause etcd-3$`), machine());
      await etcd.assertWhole();
    });

    it('finds a closed peer port from inside the network of a container', async () => {
      const pid = (await machine().engine('inspect', '--format={{.State.Pid}}', 'etcd-3')).trim();
      const rules = async (verb: string): Promise<void> => {
        for (const end of ['sport', 'dport'])
          await machine().run(
            'nsenter',
            '-n',
            '-t',
            pid,
            ...`ip rule ${verb} ipproto tcp ${end} 2380 blackhole`.split(' '),
          );
      };
      await rules('add');
      await waitFor('the diagnosis', async () => {
        const { stdout } = await bed().spawnCli(['doctor', '--container', etcd.names, '--json'], machine()).ended;
        const { cause, servers, evidence } = JSON.parse(stdout).data.diagnosis;
        assert.deepEqual([cause, servers], ['cut-off', ['etcd-3']], stdout);
        assert.match(evidence.join(), /from etcd-1 to etcd-3 at \S+:2380 gets no answer/);
      });
      await rules('del');
      await etcd.assertWhole();
    });

    it('gives a volume to the user of its container', async () => {
      const server = ['/usr/local/bin/etcd', '--data-dir=/data', '--listen-client-urls=http://0.0.0.0:2379'];
      const own = ['--name=owned', '--user=1001', `--volume=${fs.mkdtempSync(bed().file('data-'))}:/data`];
      const words = [...bed().programMounts, IMAGES.etcd, ...server, '--advertise-client-urls=http://localhost:2379'];
      await machine().spawn([engine, 'run', ...own, ...words]).ended;
      await repair(bed(), ['--container', 'owned'], 'wrong-owner', / chown -R 1001:0 \/data$/, machine());
      await machine().engine('start', 'owned');
      await waitFor('a member', () => answerOf(bed(), ['member', 'list', '--container', 'owned'], machine()));
    });

    if (engine === 'docker')
      it('finds replaced files without a shell, and replaces that member through published ports', async () => {
        assert.doesNotMatch(JSON.stringify(await answerOf(bed(), ['doctor', ...flags], machine())), /deleted-files/);
        const volume = (await machine().engine('volume', 'inspect', '--format={{.Mountpoint}}', 'etcd-2')).trim();
        await machine().run('sh', '-c', 'cd "$0" && cp -a member copy && rm -r member && mv copy member', volume);

        const found = await bed().spawnCli(['doctor', ...flags, '--json'], machine()).ended;
        assertExit(found, 3);
        const { data, next } = JSON.parse(found.stdout) as { data: DoctorReport; next: string[] };
        assert.deepEqual([data.diagnosis?.cause, data.diagnosis?.servers], ['deleted-files', ['etcd-2']]);
        assert.match(next[1] ?? '', /--replace etcd-2$/);
        const remote = await bed().spawnCli(['doctor', 'host', '--host', 'm1', '--container', 'etcd-2']).ended;
        assertExit(remote, 3);
        assert.match(remote.stdout, /deleted-files +it runs on a deleted/);
        await answerOf(bed(), ['snapshot', 'save', '-o', bed().file('own.snap'), '--container', 'etcd-2'], machine());

        // As with Docker Desktop, the machine is then not the gateway of the containers.
        const format = '--format={{.Id}} {{(index .IPAM.Config 0).Gateway}}';
        const [id, gateway] = (await machine().engine('network', 'inspect', format, 'etcd')).trim().split(' ');
        const bridge = ['dev', `br-${id!.slice(0, 12)}`];
        await machine().run('ip', 'address', 'delete', `${gateway}/16`, ...bridge);
        await machine().run('ip', 'address', 'add', `${gateway}00/16`, ...bridge);
        await recover(bed(), [...flags, '--replace', 'etcd-2'], machine());
        // The answers to this test's own requests go through the gateway.
        await machine().run('ip', 'address', 'add', `${gateway}/16`, ...bridge);
        await etcd.assertWhole();
      });

    it('starts no container whose data is gone', async () => {
      await etcd.lose(etcd.members[0]!);
      const { stdout } = await bed().spawnCli(['doctor', ...flags, '--json'], machine()).ended;
      assert.deepEqual(JSON.parse(stdout).next, [`raft-inspector recover run --container ${etcd.names}`]);
    });
  });
