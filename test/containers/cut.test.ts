import assert from 'node:assert/strict';
import path from 'node:path';
import type { CutForecast, CutProof, CutState } from '../../src/engine/sites/cut/cut.ts';
import { ROOT } from '../helpers/cli.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { EtcdContainers, type Member, onOneMachine } from './bed/clusters.ts';
import { addressOf, engineState, reachedFrom } from './bed/engine-state.ts';
import { answerOf, useContainers } from './bed/use-bed.ts';

interface Answers {
  readonly forecast: CutForecast;
  readonly probe: CutProof;
  readonly read: CutState[];
}

for (const engine of ['docker', 'podman'] as const)
  describe(`the cut of containers in ${engine}`, function () {
    this.timeout(400_000);
    const bed = useContainers(engine);
    const machine = () => bed().machines[0]!;

    async function call(names: string, ...verbs: string[]): Promise<Answers> {
      const program = [process.execPath, '--import=tsx', path.join(import.meta.dirname, 'bed/call-cut.ts')];
      return JSON.parse(await machine().run('env', '-C', ROOT, ...program, names, ...verbs)) as Answers;
    }

    function create(name: string, peer: string, ...flags: string[]): Promise<string> {
      const etcd = ['/usr/local/bin/etcd', '--data-dir=/data', `--initial-advertise-peer-urls=http://${peer}:2380`];
      const usual = [`--name=${name}`, `--volume=${name}:/data`, ...bed().programMounts];
      return machine().engine(
        'create',
        ...usual,
        ...flags,
        IMAGES.etcd,
        ...etcd,
        `--initial-cluster=default=http://${peer}:2380`,
      );
    }

    it('parts servers from a neighbour and the machine, outlasts a restart, and puts all back', async () => {
      await machine().engine('network', 'create', '--subnet=10.77.0.0/24', 'shop');
      const members = (await onOneMachine(machine(), 'shop', 2379)).map((member, at): Member => ({
        ...member,
        network: [...member.network, ...(at === 1 ? ['--ip=10.77.0.22'] : [])],
      }));
      const etcd = await new EtcdContainers(bed(), members).start();
      const neighbour = ['--name=database', '--network=shop', '--publish=8080:80', IMAGES.busybox, 'httpd', '-f'];
      await machine().engine('run', '--detach', ...neighbour);
      const { address } = machine();
      const outside = [
        'database 80',
        `${await addressOf(machine(), 'database')} 80`,
        `${address} 8080`,
        `${address} 22`,
        '10.77.0.1 22',
      ];
      const peers = ['server2 2380', 'server3.shop 2380'];
      const assertCutOff = async (): Promise<void> => {
        // Podman's name server is silent for a while when its bridge has changed its hardware address.
        await waitFor('the peers', async () => (await reachedFrom(machine(), 'shop-1', peers)).length === peers.length);
        assert.deepEqual(await reachedFrom(machine(), 'shop-1', outside), []);
      };
      const before = await engineState(machine());
      assert.deepEqual(await reachedFrom(machine(), 'shop-1', outside), outside);

      const { forecast, probe } = await call(etcd.names, 'forecast', 'read', 'impose', 'probe');
      assert.deepEqual([forecast.gap, forecast.warnings, probe.isProven], [null, [], true]);
      await machine().engine('start', 'shop-1', 'shop-2', 'shop-3');
      assert.equal(probe.exceptions.length, engine === 'docker' ? 1 : 2);
      await assertCutOff();
      assert.deepEqual(await reachedFrom(machine(), 'database', [`${await addressOf(machine(), 'shop-1')} 2379`]), []);
      await machine().engine('restart', '--time=0', 'shop-1', 'shop-2', 'shop-3');
      await assertCutOff();
      await answerOf(bed(), ['member', 'list', '--container', etcd.names], machine());

      // This is also how an interrupted impose or lift leaves a container.
      await machine().engine('network', 'connect', '--alias=server3', 'shop', 'shop-3');
      const loose = await call(etcd.names, 'read', 'probe');
      assert.deepEqual([...loose.read.map(({ stands }) => stands), loose.probe.isProven], [true, true, false, false]);
      const { read } = await call(etcd.names, 'impose', 'read');
      const state = { record: 'a "record",\nof two lines', stands: true, hasRemains: true };
      assert.deepEqual(
        read,
        members.map(({ container }) => ({ host: container, ...state })),
      );

      await machine().engine('start', 'shop-3');
      await call('shop-1', 'lift');
      assert.ok((await call(etcd.names, 'lift', 'lift', 'read')).read.every(({ hasRemains }) => !hasRemains));
      assert.deepEqual(await engineState(machine()), before);
      assert.equal(await addressOf(machine(), 'shop-2'), '10.77.0.22');
      await etcd.assertWhole();
      await etcd.remove();
    });

    it('cuts off a container that was only created, and notices that it was created again', async () => {
      await create('fresh', 'fresh');
      const before = await engineState(machine());
      assert.equal((await call('fresh', 'impose', 'probe', 'lift')).probe.isProven, true);
      assert.deepEqual(await engineState(machine()), before);

      await call('fresh', 'impose');
      await machine().engine('rm', 'fresh');
      await create('fresh', 'fresh');
      const [state] = (await call('fresh', 'read', 'lift')).read;
      assert.deepEqual([state?.stands, state?.hasRemains], [false, true]);
      assert.deepEqual(await engineState(machine()), before);
    });

    it('says why no cut can be made, and keeps the record all the same', async () => {
      await machine().engine('network', 'create', '--subnet=10.78.0.0/24', 'open');
      await create('fixed', '10.78.0.11', '--network=open', '--ip=10.78.0.11');
      await create('bare', '127.0.0.1', '--network=host');
      await create('published', machine().address, '--publish=2380:2380');
      const before = await engineState(machine());
      const gaps = { fixed: /hold the address 10.78.0.11/, bare: /network mode host/, published: /not a name of that/ };
      for (const [name, gap] of Object.entries(gaps)) {
        const { forecast, probe, read } = await call(name, 'forecast', 'impose', 'probe', 'read', 'lift');
        assert.match(forecast.gap ?? '', gap);
        assert.deepEqual([probe.isProven, probe.detail, read[0]?.hasRemains], [false, forecast.gap, true]);
      }
      assert.deepEqual(await engineState(machine()), before);
    });

    it('leaves a server with a fixed address on an internal network of its own, and probes that', async () => {
      await machine().engine('network', 'create', '--internal', '--subnet=10.79.0.0/24', 'own');
      await create('alone', '10.79.0.2', '--network=own', '--ip=10.79.0.2');
      const { forecast, probe, read } = await call('alone', 'forecast', 'impose', 'probe', 'read');
      assert.deepEqual([forecast.gap, read[0]?.stands], [null, true]);
      // Docker 20.10 gives an internal network a route to all addresses of the machine.
      assert.equal(probe.isProven, engine === 'podman');
      await machine().engine('start', 'alone');
      await machine().engine('create', '--name=guest', '--network=own', IMAGES.busybox);
      const after = await call('alone', 'read', 'lift', 'forecast');
      assert.equal(after.read[0]?.stands, false);
      assert.match(after.forecast.gap ?? '', /internal network of their own/);
    });
  });
