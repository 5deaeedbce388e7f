// Restore drills into scratch containers that share their network with production.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import type { Envelope } from '../helpers/cli.ts';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { pause } from '../helpers/pause.ts';
import { quote, waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import type { ContainerBed, Machine } from './bed/bed.ts';
import { beside, type ContainerCluster, EtcdContainers, onOneMachine, VaultContainers } from './bed/clusters.ts';
import { addressOf, engineState, reachedFrom } from './bed/engine-state.ts';
import { answerOf, assertExit, recover, useContainers } from './bed/use-bed.ts';

const MARKER = 'only-production-has-this';

/** Counts the TCP packets that reach production from anywhere but its own members and the test's client. */
async function countStrangers(machine: Machine, { members }: ContainerCluster): Promise<() => Promise<number>> {
  const known = await Promise.all(members.map(({ container }) => addressOf(machine, container)));
  const pids = await machine.engine('inspect', '--format={{.State.Pid}}', ...members.map(({ container }) => container));
  const inEach = (...words: string[]): Promise<string[]> =>
    Promise.all(
      pids
        .trim()
        .split('\n')
        .map((pid) => machine.run('nsenter', '-t', pid, '-n', 'iptables', '-w', ...words)),
    );
  await inEach('-F', 'INPUT');
  await inEach('-A', 'INPUT', '-s', ['127.0.0.0/8', machine.address, ...known].join(','), '-j', 'ACCEPT');
  await inEach('-A', 'INPUT', '-p', 'tcp', '--syn');
  return async () => (await inEach('-vxnL', 'INPUT', '6')).reduce((sum, line) => sum + Number.parseInt(line, 10), 0);
}

/**
 * Follows the advice of docs/reference/containers.md. With netavark 1.4, a bridge takes the lowest MAC address of its
 * ports, so production can lose its gateway whenever another container joins or leaves the network.
 */
async function pinBridgeAddress(machine: Machine, network: string): Promise<void> {
  const bridge = (await machine.engine('network', 'inspect', '--format={{.NetworkInterface}}', network)).trim();
  const address = (await machine.run('cat', `/sys/class/net/${bridge}/address`)).trim();
  await machine.run('ip', 'link', 'set', bridge, 'address', address);
}

async function listVolumes(machine: Machine, { members }: ContainerCluster): Promise<string[]> {
  const names = members.map(({ container }) => container);
  return (await machine.engine('volume', 'inspect', '--format={{.Mountpoint}}', ...names)).trim().split('\n');
}

/** Previews a drill, and returns the command that carries it out. */
async function confirmed(bed: ContainerBed, flags: readonly string[]): Promise<string[]> {
  const words = ['drill', 'run', 'restore', '--repo', 'repo', '--skip-rehearsal', ...flags];
  const { data } = await answerOf<{ confirm: string }>(bed, words, bed.machines[0]);
  return [...words, '--execute', '--confirm', data.confirm];
}

async function pass(bed: ContainerBed, words: readonly string[]): Promise<void> {
  const { data } = await answerOf<DrillRecord>(bed, words, bed.machines[0]);
  assert.deepEqual([data.verdict, data.restore?.cut?.isProven, data.restore?.cleanUp.isDone], ['pass', true, true]);
}

for (const engine of ['docker', 'podman'] as const)
  describe(`a restore drill of etcd in ${engine}`, function () {
    this.timeout(400_000);
    // This has to come before the hook that ends the bed.
    after(async () => {
      isWriting = false;
      await writer;
    });
    const bed = useContainers(engine);
    const machine = () => bed().machines[0]!;
    let production: EtcdContainers;
    let scratch: EtcdContainers;
    let peerPort: string;
    let command: string[];
    let isWriting = true;
    let writer: Promise<void> | undefined;

    async function findMarker(): Promise<string> {
      const volumes = await listVolumes(machine(), scratch);
      return (await machine().spawn(['grep', '-rlF', MARKER, ...volumes]).ended).stdout;
    }

    /** Returns once the copy serves and the drill is gone. */
    async function killWhileChecking(): Promise<void> {
      const hold = bed().file('work/hold');
      fs.writeFileSync(hold, '');
      const running = bed().spawnCli(command, machine());
      await waitFor('the check', () => running.hasEnded || fs.readFileSync(hold, 'utf8') !== '', 180_000);
      assertExit(await running.kill('SIGKILL'), 137);
      fs.rmSync(hold);
      assert.notEqual(await findMarker(), '');
    }

    before(async () => {
      production = await new EtcdContainers(bed(), await onOneMachine(machine(), 'shop', 2379)).start();
      if (engine === 'podman') await pinBridgeAddress(machine(), 'shop');
      await production.put('secret', MARKER);
      writer = (async () => {
        // oxlint-disable-next-line no-unmodified-loop-condition -- The hook below ends it.
        for (; isWriting; await pause(500)) await production.put('order', String(Date.now()));
      })();
      await answerOf(bed(), ['snapshot', 'save', '--container', production.names, '--repo', 'repo'], machine());
      scratch = await new EtcdContainers(bed(), beside(production.members, 'spare', 2379)).install('create');
      peerPort = `${await addressOf(machine(), 'shop-1')} 2380`;
      const fromCopy = `${engine} run --rm --network=container:spare-1 ${IMAGES.busybox}`;
      const tries = [peerPort, `${machine().address} 12379`].map((address) => `nc -w 1 ${address} -e true`);
      const checks = [
        `${quote(path.join(etcdBinaries('3.5'), 'etcdctl'))} get secret | grep -q ${MARKER}`,
        `${fromCopy} sh -c '! ${tries.join(' && ! ')}'`,
        '[ ! -e hold ] || { echo waiting >hold; sleep 60; }',
      ];
      command = await confirmed(bed(), [
        '--container',
        scratch.names,
        ...checks.flatMap((check) => ['--check', check]),
      ]);
    });

    it('refuses the containers of production', async () => {
      const before = await engineState(machine());
      for (const names of [production.names, 'spare-1,spare-2,shop-3']) {
        const words = ['drill', 'run', 'restore', '--repo', 'repo', '--container', names, '--json'];
        const preview = JSON.parse((await bed().spawnCli(words, machine()).ended).stdout) as Envelope<{
          confirm: string;
        }>;
        const result = await bed().spawnCli([...words, '--execute', '--confirm', preview.data.confirm], machine())
          .ended;
        assertExit(result, 4);
        assert.deepEqual(
          [preview.error?.rule, JSON.parse(result.stdout).error.rule],
          ['target-in-use', 'target-in-use'],
        );
      }
      assert.deepEqual(await engineState(machine()), before);
    });

    it('passes on containers that were only created, and sends nothing to production', async () => {
      const [before, count] = [await engineState(machine()), await countStrangers(machine(), production)];
      await pass(bed(), command);
      assert.equal(await machine().run('find', ...(await listVolumes(machine(), scratch)), '-type', 'f'), '');
      assert.deepEqual(await engineState(machine()), before);
      assert.equal(await machine().engine('ps', '--quiet', '--filter=name=spare'), '');
      assert.equal(await count(), 0);
    });

    it('keeps the cut after a kill and a restart, and the same command gives a running cluster back', async () => {
      await machine().engine('start', ...scratch.names.split(','));
      const assertEmpty = async (): Promise<void> => {
        for (const member of scratch.members)
          assert.equal(await waitFor('the empty cluster', () => scratch.countKeys(member)), 0);
      };
      await assertEmpty();
      const [before, count] = [await engineState(machine()), await countStrangers(machine(), production)];
      await killWhileChecking();
      await machine().engine('restart', '--time=0', 'spare-1');
      assert.deepEqual(
        await reachedFrom(machine(), 'spare-1', [peerPort, 'server1 2379', `${machine().address} 12379`]),
        [],
      );
      await pass(bed(), command);
      await assertEmpty();
      assert.deepEqual([await findMarker(), await count()], ['', 0]);
      assert.deepEqual(await engineState(machine()), before);
      assert.deepEqual(await reachedFrom(machine(), 'spare-1', [peerPort]), [peerPort]);
      assert.notEqual(await count(), 0, 'the counter rises without the cut');
    });

    it('gives the containers of a killed drill to a real recovery, with their networks', async () => {
      const before = await engineState(machine());
      await killWhileChecking();
      await recover(bed(), ['--container', scratch.names, '--repo', 'repo', '--skip-rehearsal'], machine());
      await scratch.assertWhole();
      assert.deepEqual(await engineState(machine()), before);
      await production.assertWhole();
    });
  });

describe('a restore drill of Vault in docker', function () {
  this.timeout(400_000);
  const bed = useContainers('docker');

  it('unseals the copy, reads a secret from it, and deletes it', async () => {
    const machine = bed().machines[0]!;
    const production = await new VaultContainers(bed(), await onOneMachine(machine, 'vault', 8200)).start();
    const token = production.flags.slice(0, 2);
    await answerOf(bed(), ['snapshot', 'save', '--container', production.names, '--repo', 'repo', ...token], machine);
    const scratch = await new VaultContainers(bed(), beside(production.members, 'spare', 8200)).install('run');
    const program = hashicorpBinary('vault');
    assert.ok('binary' in program);
    const check = `${quote(program.binary)} read -field=value secret/key7 | grep -qx test`;
    const [before, count] = [await engineState(machine), await countStrangers(machine, production)];
    await pass(bed(), await confirmed(bed(), ['--container', scratch.names, ...production.flags, '--check', check]));
    assert.equal(await count(), 0);
    assert.deepEqual(await engineState(machine), before);
    const found = await machine.spawn(['grep', '-rlF', 'key7', ...(await listVolumes(machine, scratch))]).ended;
    assert.deepEqual([found.code, found.stdout], [1, '']);
    await production.assertWhole();
  });
});
