import assert from 'node:assert/strict';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { type ContainerCluster, EtcdContainers, onOneMachine, VaultContainers } from './bed/clusters.ts';
import { answerOf, assertExit, recover, undo, useContainers } from './bed/use-bed.ts';

for (const engine of ['docker', 'podman'] as const)
  describe(`--container with ${engine} on this machine`, function () {
    this.timeout(400_000);
    const bed = useContainers(engine);
    const machine = () => bed().machines[0]!;
    const cli = (...words: string[]) => bed().spawnCli(words, machine());
    const listContainers = async () =>
      (await machine().engine('ps', '--all', '--format={{.Names}} {{.ID}}')).trim().split('\n').sort();
    let cluster: ContainerCluster | undefined;
    afterEach(async () => {
      await cluster?.remove();
      cluster = undefined;
    });

    it('follows the log of Vault after one volume is lost, and recovers it after a second', async function () {
      const program = hashicorpBinary('vault');
      skipWithout(this, 'missing' in program ? program.missing : null);
      cluster = await new VaultContainers(bed(), await onOneMachine(machine(), 'followed', 8200)).start();
      const containers = await listContainers();
      const words = ['--container', cluster.names, '--token-file', bed().file('token'), '--repo', bed().file('repo')];
      const shipper = cli('snapshot', 'follow', ...words, '--verbose');
      const left = [...cluster.members];
      try {
        await shipper.waitForOutput(/"reason":"first"/);
        const followed = left.findIndex(({ container }) => shipper.stdout.includes(container));
        await cluster.lose(left.splice(followed, 1)[0]!);
        await shipper.waitForOutput(/"reading"[^]*"reading"[^]*"shipped"/);
        assert.deepEqual(await listContainers(), containers);
      } finally {
        await shipper.kill('SIGTERM');
      }
      assertExit(await cli('snapshot', 'verify', '--repo', bed().file('repo')).ended, 0);

      await cluster.lose(left[0]!);
      const preview = await recover(bed(), ['--container', cluster.names, ...cluster.flags], machine());
      assert.equal(preview.data.source, left[1]!.container);
      await cluster.assertWhole();
      assert.deepEqual(await listContainers(), containers);
    });

    it('keeps a second operator out, finishes a recovery of etcd that was killed, and undoes it', async () => {
      const etcd = await new EtcdContainers(bed(), await onOneMachine(machine(), 'killed', 2379)).start();
      cluster = etcd;
      const [containers, ids] = [await listContainers(), await etcd.memberIds(etcd.members[1]!)];
      await etcd.lose(etcd.members[0]!);
      await etcd.lose(etcd.members[2]!);
      const run = ['recover', 'run', '--container', etcd.names];
      const { data, next } = await answerOf(bed(), run, machine());
      assert.equal(data.source, 'killed-2');
      assert.match(next.join(), /recover run --container killed-1,killed-2,killed-3 --execute/);
      const execute = [...run, '--execute', '--confirm', data.confirm];

      const running = cli(...execute);
      const isStopped = async () =>
        !(await machine().engine('ps', '--format={{.Names}}')).split('\n').includes('killed-2');
      await waitFor('the survivor to be stopped', isStopped);
      process.kill(running.pid!, 'SIGSTOP');
      const second = await cli(...execute, '--case', 'other', '--json').ended;
      const killed = running.kill();
      // nsenter has stopped along with its child.
      running.child.kill('SIGCONT');
      await killed;
      assert.match(second.stdout, /"hosts-locked"/);
      await waitFor('the helpers to end', async () => (await listContainers()).length === containers.length);

      assert.equal((await answerOf(bed(), execute, machine())).data.state, 'done');
      await etcd.assertWhole();

      await undo(bed(), data.caseDir, machine());
      await etcd.awaitCampaignAmong(etcd.members[1]!, ids);
      assert.deepEqual(await listContainers(), containers);
    });

    it('explains what is wrong with a container, and changes nothing', async () => {
      const etcd = ['/usr/local/bin/etcd', '--data-dir=/data', '--listen-client-urls=http://0.0.0.0:2379'];
      const server = [...bed().programMounts, IMAGES.etcd, ...etcd, '--advertise-client-urls=http://localhost:2379'];
      const start = (name: string, ...words: string[]) =>
        machine().engine('run', '--detach', `--name=${name}`, ...words);
      await start('no-volume', ...server);
      await start('removed', '--rm', '--volume=/data', ...server);
      await start('sound', '--volume=/data', ...server);
      await start('idle', IMAGES.busybox, 'sleep', '1000');
      const look = () =>
        machine().engine('inspect', '--format={{.State.StartedAt}} {{.State.Status}}', 'no-volume', 'removed', 'sound');
      const [containers, states] = [await listContainers(), await look()];

      for (const [flags, code, message] of [
        [['no-volume'], 2, /\/data in the container no-volume is not on a writable volume/],
        [['removed'], 2, /started with --rm/],
        [['idle'], 2, /no server was found in the container idle/],
        [['sound,typo'], 2, /no container named typo\. It has idle, no-volume, removed and sound/],
        [['sound,sound'], 2, /named twice/],
        [['../x'], 2, /is not the name of a container/],
        [['sound', '--from', '/etc/etcd.conf'], 2, /the container sound has no \/etc\/etcd\.conf/],
        [['sound', '--service-stop', 'true'], 2, /--container and --service-stop cannot be combined/],
        [['sound', '--helper-image', 'images.invalid/none:1'], 6, /helper container for sound.*--helper-image/s],
      ] as const) {
        const result = await cli('recover', 'run', '--execute', '--confirm', 'x', '--container', ...flags).ended;
        assertExit(result, code);
        assert.match(result.stderr.replaceAll(/\s+/g, ' '), message);
      }
      assert.deepEqual([await listContainers(), await look()], [containers, states]);
      // Such a server can still be saved.
      assertExit(await cli('snapshot', 'save', '--container', 'no-volume', '--output', 'saved.db').ended, 0);
    });

    if (engine === 'docker')
      it('explains an engine that is missing, denied or on another machine', async () => {
        const words = ['recover', 'run', '--container', 'etcd-1'];
        await machine().run('mv', '/usr/local/sbin/docker', '/run/docker-program');
        const missing = await cli(...words).ended;
        await machine().run('mv', '/run/docker-program', '/usr/local/sbin/docker');
        assertExit(missing, 2);
        assert.match(missing.stderr, /neither docker nor podman is installed on this machine/);

        const remote = await bed().spawnCli(words, machine(), { DOCKER_HOST: 'tcp://198.18.0.1:2375' }).ended;
        assertExit(remote, 2);
        assert.match(remote.stderr, /is set to use tcp:/);

        await machine().run('chown', '1:1', '/run/docker.sock');
        const denied = await cli(...words).ended;
        assertExit(denied, 6);
        assert.match(
          denied.stderr.replaceAll(/\s+/g, ' '),
          /docker on this machine cannot be used: .*permission denied/,
        );
      });
  });
