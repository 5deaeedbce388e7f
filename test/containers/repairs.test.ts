import assert from 'node:assert/strict';
import fs from 'node:fs';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import type { ContainerBed, Machine } from './bed/bed.ts';
import { EtcdContainers, onOneMachine, VaultContainers } from './bed/clusters.ts';
import { answerOf, assertExit, recover, useContainers } from './bed/use-bed.ts';

/** Runs doctor, checks its diagnosis and its first command, and types that command where doctor ran. */
async function repair(bed: ContainerBed, flags: string[], cause: string, command: RegExp, on?: Machine) {
  const { stdout } = await bed.spawnCli(['doctor', ...flags, '--json'], on).ended;
  const { data, next } = JSON.parse(stdout) as { data: { diagnosis: { cause: string } | null }; next: string[] };
  assert.equal(data.diagnosis?.cause, cause, stdout);
  assert.match(next[0] ?? '', command);
  assertExit(await bed.spawnShell(next[0]!, on).ended, 0);
}

for (const engine of ['docker', 'podman'] as const)
  describe(`what doctor prints for ${engine} on this machine`, function () {
    this.timeout(400_000);
    const bed = useContainers(engine);
    const machine = () => bed().machines[0]!;

    it('starts a stopped container, and none whose data is gone', async () => {
      const etcd = await new EtcdContainers(bed(), await onOneMachine(machine(), 'etcd', 2379)).start();
      const flags = ['--container', etcd.names];
      await machine().engine('stop', 'etcd-2');
      await repair(bed(), flags, 'stopped', new RegExp(`^${engine} start etcd-2$`), machine());
      await etcd.assertWhole();

      await machine().engine('pause', 'etcd-3');
      await repair(bed(), flags, 'suspended', new RegExp(`^${engine} unpause etcd-3$`), machine());
      await etcd.assertWhole();

      await etcd.lose(etcd.members[0]!);
      const { stdout } = await bed().spawnCli(['doctor', ...flags, '--json'], machine()).ended;
      assert.deepEqual(JSON.parse(stdout).next, [`raft-inspector recover run --container ${etcd.names}`]);
      await etcd.remove();
    });

    it('finds a closed peer port from inside the network of a container', async () => {
      const etcd = await new EtcdContainers(bed(), await onOneMachine(machine(), 'etcd', 2379)).start();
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
      await etcd.remove();
    });

    it('gives a volume to the user of its container', async () => {
      const etcd = ['/usr/local/bin/etcd', '--data-dir=/data', '--listen-client-urls=http://0.0.0.0:2379'];
      const flags = ['--name=owned', '--user=1001', `--volume=${fs.mkdtempSync(bed().file('data-'))}:/data`];
      const words = [...bed().programMounts, IMAGES.etcd, ...etcd, '--advertise-client-urls=http://localhost:2379'];
      await machine().spawn([engine, 'run', ...flags, ...words]).ended;
      await repair(bed(), ['--container', 'owned'], 'wrong-owner', / chown -R 1001:0 \/data$/, machine());
      await machine().engine('start', 'owned');
      await waitFor('a member', () => answerOf(bed(), ['member', 'list', '--container', 'owned'], machine()));
    });
  });

describe('containers on hosts', function () {
  this.timeout(600_000);
  const bed = useContainers('docker', 'docker', 'docker');

  async function startVault(context: Mocha.Context): Promise<VaultContainers> {
    const program = hashicorpBinary('vault');
    skipWithout(context, 'missing' in program ? program.missing : null);
    const network = ['--publish=8200:8200', '--publish=8201:8201'];
    const members = bed().machines.map((machine) => ({
      machine,
      container: 'vault',
      peerHost: machine.address,
      port: 8200,
      network,
    }));
    return new VaultContainers(bed(), members).start();
  }

  it('show a closed peer port of an idle Vault', async function () {
    const vault = await startVault(this);
    const [first, second, third] = bed().machines as [Machine, Machine, Machine];
    const diagnose = async () => {
      const words = ['doctor', '--host', 'm1,m2,m3', ...vault.flags.slice(0, 2), '--json'];
      return JSON.parse((await bed().spawnCli(words).ended).stdout).data.diagnosis;
    };
    const filter = (verb: string) => {
      const rule = `ip rule ${verb} to ${third.address} ipproto tcp dport 8201 blackhole`;
      return Promise.all([first, second].map((machine) => machine.run('sh', '-c', rule)));
    };
    try {
      await waitFor('a healthy report', async () => (await diagnose()) === null, 120_000);
      await filter('add');
      const diagnosis = await diagnose().finally(() => filter('del'));
      assert.deepEqual([diagnosis?.cause, diagnosis?.servers], ['cut-off', ['m3']]);
      assert.match(diagnosis.evidence.join('\n'), /from m1 to m3 at [\d.]+:8201 gets no answer/);
    } finally {
      await vault.remove();
    }
  });

  it('are started by what doctor prints, and block old voters until these are added again', async function () {
    const vault = await startVault(this);
    const { members } = vault;
    const [first, second, survivor] = bed().machines as [Machine, Machine, Machine];
    await vault.lose(members[0]!);
    await second.engine('stop', 'vault');
    await survivor.engine('stop', 'vault');
    const two = ['--host', 'm2,m3', ...vault.flags.slice(0, 2)];
    await repair(bed(), two, 'stopped', /^ssh m2 sudo docker start vault && ssh m3 sudo docker start vault$/);
    await vault.lose(members[1]!);

    const alone = await recover(bed(), ['--host', 'm3', '--target-members', '1', ...vault.flags]);
    const rules = alone.data.risks.filter((line) => line.startsWith('sudo ip '));
    assert.equal(rules.length, 2, alone.data.risks.join('\n'));
    const reach = ['docker', 'exec', 'vault', 'nc', '-w', '2', first.address, '22'];
    assert.match((await survivor.spawn(reach).ended).stdout, /^SSH-/);
    for (const rule of rules) await survivor.run('sh', '-c', rule);
    assert.equal((await survivor.spawn(reach).ended).stdout, '');

    await recover(bed(), ['--host', 'm1,m2,m3', ...vault.flags]);
    await vault.assertWhole();
    assert.doesNotMatch(await survivor.run('ip', 'rule'), /unreachable/);
  });
});

/** Like the entry point of Consul's newer images, it gives away only the top of the data directory, and leaves root. */
const CONSUL_ENTRY_POINT = `#!/bin/sh
shift
directory=\${CONSUL_DATA_DIR:-/consul/data}
chown 100:1000 "$directory"
client=$(ip -o -4 addr list "$CONSUL_CLIENT_INTERFACE" | awk '{ print $4 }' | cut -d / -f 1)
exec start-stop-daemon -S -c 100:1000 -x /bin/consul -- agent -data-dir="$directory" -client="$client" "$@"
`;

describe('Consul in Docker', function () {
  this.timeout(400_000);
  const bed = useContainers('docker');

  it('is found through its variables and -hcl, and is restored into a new bind mount', async function () {
    const program = hashicorpBinary('consul');
    skipWithout(this, 'missing' in program ? program.missing : null);
    const machine = bed().machines[0]!;
    fs.writeFileSync(bed().file('entry-point'), CONSUL_ENTRY_POINT, { mode: 0o755 });
    await machine.engine('network', 'create', '--subnet=172.30.0.0/24', 'consul');
    const create = () =>
      machine.engine(
        'create',
        '--name=consul',
        '--network=consul',
        '--ip=172.30.0.5',
        `--volume=${bed().file('entry-point')}:/usr/local/bin/docker-entrypoint.sh:ro`,
        `--volume=${fs.mkdtempSync(bed().file('data-'))}:/state`,
        '--env=CONSUL_DATA_DIR=/state',
        '--env=CONSUL_CLIENT_INTERFACE=eth0',
        ...bed().programMounts,
        IMAGES.consul,
        ...['agent', '-server', '-bootstrap-expect=1', '-node=one', '-bind=172.30.0.5', '-disable-host-node-id'],
        '-hcl=ports { http = 8600, dns = -1 } disable_update_check = true',
      );
    const curl = (...words: string[]) => machine.run('curl', '-sf', ...words, 'http://172.30.0.5:8600/v1/kv/key?raw');
    await create();
    await machine.engine('start', 'consul');
    await waitFor('a write', () => curl('-X', 'PUT', '-d', 'kept'), 60_000, 500);
    await answerOf(bed(), ['snapshot', 'save', '--container', 'consul', '--output', 'consul.snap'], machine);
    await machine.engine('rm', '--force', 'consul');

    await create();
    await recover(bed(), ['--container', 'consul', '--snapshot', 'consul.snap'], machine);
    assert.equal(await curl(), 'kept');
  });
});
