// A copy in a container of its own, for an operator who has no server's program.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { EtcdContainers, onOneMachine, VaultContainers } from './bed/clusters.ts';
import { answerOf, assertExit, useContainers } from './bed/use-bed.ts';

/** A stand-in for the operator's shell, because the bed gives a command no input. */
const SHELL =
  '#!/bin/sh\neval "$READ" && echo " was read" && until [ -e leave ]; do sleep 0.1; [ -e "$0" ] || exit; done; rm leave\n';
const PRODUCTS = {
  etcd: {
    start: async (bed, machine) => new EtcdContainers(bed, await onOneMachine(machine, 'etcd', 2379)).start(),
    read: 'ETCDCTL_API=3 etcdctl get key7 | grep test',
  },
  vault: {
    start: async (bed, machine) => new VaultContainers(bed, await onOneMachine(machine, 'vault', 8200)).start(),
    read: 'curl -sf -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/secret/key7"',
  },
};

/** The images of the bed get their programs from a mount. A published image holds its own. */
async function putProgramIntoImage(bed, machine, name) {
  const staged = bed.file('staged');
  for (const [, source, destination] of bed.programMounts.map((flag) => flag.split(/[=:]/))) {
    if (!fs.existsSync(`${source}/${name}`)) continue;
    fs.mkdirSync(staged + destination, { recursive: true });
    fs.copyFileSync(`${source}/${name}`, `${staged}${destination}/${name}`);
    break;
  }
  const container = (await machine.engine('create', IMAGES[name])).trim();
  await machine.engine('cp', `${staged}/.`, `${container}:/`);
  await machine.engine('commit', container, IMAGES[name]);
  await machine.engine('rm', container);
}

for (const [engine, product] of [
  ['docker', 'etcd'],
  ['docker', 'vault'],
  ['podman', 'etcd'],
])
  describe(`a copy of ${product} in ${engine}`, function () {
    this.timeout(400_000);
    const bed = useContainers(engine);
    const { start, read } = PRODUCTS[product];
    let machine, cluster, atFirst;
    const listAll = async () =>
      [await machine.engine('ps', '--all', '--format={{.Names}}'), await machine.engine('volume', 'ls', '--quiet')]
        .join('')
        .split('\n')
        .sort();

    before(async () => {
      [machine] = bed().machines;
      await putProgramIntoImage(bed(), machine, product);
      cluster = await start(bed(), machine);
      fs.writeFileSync(bed().file('shell'), SHELL, { mode: 0o755 });
      await answerOf(
        bed(),
        ['snapshot', 'save', '--container', cluster.names, ...cluster.flags.slice(0, 2), '-o', 'backup.snap'],
        machine,
      );
      atFirst = await listAll();
    });

    async function open(flags, on) {
      const env = { SHELL: bed().file('shell'), READ: read, ETCD_BINARY: '/none', VAULT_BINARY: '/none' };
      const shell = bed().spawnCli(
        ['snapshot', 'rehearse', 'backup.snap', '--shell', ...flags, ...cluster.flags],
        on,
        env,
      );
      await shell.waitForOutput(/ was read/);
      return shell;
    }
    const leave = () => fs.writeFileSync(bed().file('work/leave'), '');

    it('has no network, is not taken for a server, and leaves no container and no volume', async () => {
      const shell = await open(['--container', cluster.names], machine);
      const [name] = /raft-inspector-copy-\w+/.exec(shell.stderr);
      const pid = (await machine.engine('inspect', '--format={{.State.Pid}}', name)).trim();
      assert.equal(
        (await machine.run('cat', `/proc/${pid}/net/route`)).split('\n').filter((row) => row.startsWith('eth')).length,
        0,
      );
      assert.match((await bed().spawnCli(['doctor'], machine).ended).stderr, /in 3 containers/);
      leave();
      assertExit(await shell.ended, 0);
      assert.deepEqual(await listAll(), atFirst);
    });

    it('runs on another machine too, and goes with a tool that is killed', async () => {
      const shell = await open(['--host', machine.name, '--container', cluster.members[1].container]);
      shell.child.kill('SIGKILL');
      await shell.ended;
      leave();
      await waitFor('the copy to go', async () => assert.deepEqual(await listAll(), atFirst), 20_000);
      await cluster.assertWhole();
    });
  });
