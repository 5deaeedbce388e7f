// Containers in the shapes that compose files give them. The scripts are stand-ins for those of the public images.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import type { DoctorCheck } from '../../src/engine/model/doctor-check.ts';
import type { Diagnosis } from '../../src/engine/model/troubles.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { waitFor } from '../hosts/bed/processes.ts';
import { IMAGES } from '../kubernetes/bed/images.ts';
import { answerOf, assertExit, recover, useContainers } from './bed/use-bed.ts';

const LISTEN = ['--listen-client-urls=http://0.0.0.0:2379', '--advertise-client-urls=http://localhost:2379'];

/** Like the entry point of Consul's newer images, it gives away only the top of the data directory, and leaves root. */
const CONSUL_ENTRY_POINT = `#!/bin/sh
shift
directory=\${CONSUL_DATA_DIR:-/consul/data}
chown 100:1000 "$directory"
client=$(ip -o -4 addr list "$CONSUL_CLIENT_INTERFACE" | awk '{ print $4 }' | cut -d / -f 1)
exec start-stop-daemon -S -c 100:1000 -x /bin/consul -- agent -data-dir="$directory" -client="$client" "$@"
`;

interface Examined {
  readonly diagnosis: Diagnosis | null;
  readonly hosts: { dataDir: string | null; checks: DoctorCheck[] }[];
}

describe('the containers of compose files', function () {
  this.timeout(420_000);
  const bed = useContainers('docker');
  const machine = () => bed().machines[0]!;
  const cli = (...words: string[]) => bed().spawnCli(words, machine()).ended;
  const flat = (text: string): string => text.replaceAll(/\s+/g, ' ');
  const run = (name: string, ...words: string[]) =>
    machine().engine('run', '--detach', `--name=${name}`, ...bed().programMounts, ...words);

  /** Returns the flag that puts a script at this path. */
  function script(place: string, ...lines: string[]): string {
    const file = `${fs.mkdtempSync(bed().file('script-'))}/script`;
    fs.writeFileSync(file, ['#!/bin/sh', ...lines, ''].join('\n'), { mode: 0o755 });
    return `--volume=${file}:${place}:ro`;
  }

  function volume(place: string): string {
    const directory = fs.mkdtempSync(bed().file('data-'));
    fs.chownSync(directory, 1001, 0);
    return `--volume=${directory}:${place}`;
  }

  async function doctor(name: string): Promise<Examined> {
    const { stdout } = await cli('doctor', '--container', name, '--json');
    return (JSON.parse(stdout) as { data: Examined | null }).data ?? assert.fail(stdout);
  }

  async function curl(name: string, route: string, ...words: string[]): Promise<string> {
    const address = (await machine().engine('inspect', '--format={{.NetworkSettings.IPAddress}}', name)).trim();
    return machine().run('curl', '-sf', '--max-time', '10', ...words, `http://${address}:${route}`);
  }

  const ETCD = {
    put: (name: string) => curl(name, '2379/v3/kv/put', '-d', JSON.stringify({ key: btoa('a'), value: btoa('kept') })),
    get: async (name: string) =>
      atob(JSON.parse(await curl(name, '2379/v3/kv/range', '-d', JSON.stringify({ key: btoa('a') }))).kvs[0].value),
  };
  const CONSUL = {
    put: (name: string) => curl(name, '8500/v1/kv/a', '-X', 'PUT', '-d', 'kept'),
    get: (name: string) => curl(name, '8500/v1/kv/a?raw'),
  };

  /** Examines a server, saves it, empties its volume, and restores it. */
  async function saveAndRestore(name: string, client: typeof ETCD, dataDir: string): Promise<void> {
    await waitFor('a write', () => client.put(name), 60_000, 300);
    const { diagnosis, hosts } = await doctor(name);
    assert.deepEqual([diagnosis, hosts[0]?.dataDir], [null, dataDir]);
    await answerOf(bed(), ['snapshot', 'save', '--container', name, '--output', `${name}.snap`], machine());
    await machine().engine('stop', '--time=0', name);
    await machine().engine('run', '--rm', `--volumes-from=${name}`, IMAGES.busybox, 'sh', '-c', `rm -r ${dataDir}/*`);
    await recover(bed(), ['--container', name, '--snapshot', `${name}.snap`], machine());
    assert.equal(await client.get(name), 'kept');
    await machine().engine('rm', '--force', name);
  }

  it("restores Bitnami's etcd, whose script chooses the data directory", async () => {
    const scripts = '/opt/bitnami/scripts/etcd';
    const settings = ['ETCD_DATA_DIR=/bitnami/etcd/data', 'ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379'];
    await run(
      'bitnami',
      script(`${scripts}/entrypoint.sh`, `export ${settings.join(' ')}`, 'exec "$@"'),
      script(`${scripts}/run.sh`, 'program=etcd', 'exec $program'),
      volume('/bitnami/etcd'),
      '--env=ETCD_ADVERTISE_CLIENT_URLS=http://localhost:2379',
      IMAGES.bitnami,
    );
    await saveAndRestore('bitnami', ETCD, '/bitnami/etcd/data');
  });

  it("restores Bitnami's Consul, whose command does not name the program", async function () {
    const program = hashicorpBinary('consul');
    skipWithout(this, 'missing' in program ? program.missing : null);
    const [scripts, conf] = ['/opt/bitnami/scripts/consul', '/opt/bitnami/consul/conf'];
    const written = { data_dir: '/bitnami/consul', node_name: 'one', bootstrap_expect: 1, disable_update_check: true };
    const text = JSON.stringify({ ...written, addresses: { http: '0.0.0.0' } });
    await run(
      'store',
      script(`${scripts}/entrypoint.sh`, `mkdir -p ${conf}`, `echo '${text}' >${conf}/consul.json`, 'exec "$@"'),
      script(`${scripts}/run.sh`, 'program=consul', `exec $program agent -config-dir ${conf} -server`),
      volume('/bitnami'),
      `--entrypoint=${scripts}/entrypoint.sh`,
      IMAGES.consul,
      `${scripts}/run.sh`,
    );
    await saveAndRestore('store', CONSUL, '/bitnami/consul');
  });

  it("restores etcd in its default directory, which a start script of the user's has chosen", async () => {
    const start = script('/start.sh', 'cd /state', `exec etcd --name one ${LISTEN.join(' ')}`);
    await run('scripted', start, volume('/state'), '--entrypoint=/start.sh', IMAGES.bitnami);
    await saveAndRestore('scripted', ETCD, '/state/one.etcd');
  });

  it('finds Consul through its variables and -hcl, and restores it into a new bind mount', async function () {
    const program = hashicorpBinary('consul');
    skipWithout(this, 'missing' in program ? program.missing : null);
    fs.writeFileSync(bed().file('entry-point'), CONSUL_ENTRY_POINT, { mode: 0o755 });
    await machine().engine('network', 'create', '--subnet=172.30.0.0/24', 'consul');
    const create = () =>
      machine().engine(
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
    const ask = (...words: string[]) => machine().run('curl', '-sf', ...words, 'http://172.30.0.5:8600/v1/kv/key?raw');
    await create();
    await machine().engine('start', 'consul');
    await waitFor('a write', () => ask('-X', 'PUT', '-d', 'kept'), 60_000, 500);
    await answerOf(bed(), ['snapshot', 'save', '--container', 'consul', '--output', 'consul.snap'], machine());
    await machine().engine('rm', '--force', 'consul');

    await create();
    await recover(bed(), ['--container', 'consul', '--snapshot', 'consul.snap'], machine());
    assert.equal(await ask(), 'kept');
  });

  it('recovers a Consul that listens only on its loopback, and whose address then goes to another server', async function () {
    const program = hashicorpBinary('consul');
    skipWithout(this, 'missing' in program ? program.missing : null);
    await machine().engine('network', 'create', 'quiet');
    const names = ['consul1', 'consul2', 'consul3'];
    const agent = 'consul agent -server -bootstrap-expect=3 -retry-join=consul2-alias -data-dir=/data'.split(' ');
    const quick = '-hcl=disable_update_check=true performance { raft_multiplier=1 }';
    for (const name of names)
      await run(
        name,
        '--network=quiet',
        `--network-alias=${name}-alias`,
        volume('/data'),
        IMAGES.consul,
        ...agent,
        quick,
      );
    const kv = (name: string, ...words: string[]) => machine().engine('exec', name, 'consul', 'kv', ...words);
    await waitFor('a write', () => kv('consul2', 'put', 'a', 'kept'), 90_000, 1000);
    await waitFor('its copy', () => kv('consul2', 'get', '-stale', 'a'));
    for (const name of ['consul1', 'consul3']) {
      await machine().engine('kill', name);
      await machine().engine('run', '--rm', `--volumes-from=${name}`, IMAGES.busybox, 'sh', '-c', 'rm -r /data/*');
    }
    // The survivor starts first and gets the lowest address. The next server gets the one that it had.
    await recover(bed(), ['--container', names.join(',')], machine());
    for (const name of names) assert.equal((await kv(name, 'get', 'a')).trim(), 'kept');
    await machine().engine('rm', '--force', ...names);
  });

  it('asks a server whose data only its process shows, and reads its log once it is stopped', async () => {
    const start = script('/start.sh', `exec etcd --data-dir "$(echo /state/own)" ${LISTEN.join(' ')}`);
    await run('computed', start, volume('/state'), '--entrypoint=/start.sh', IMAGES.bitnami);
    await waitFor('a write', () => ETCD.put('computed'), 60_000, 300);
    assert.equal((await doctor('computed')).hosts[0]?.dataDir, '/state/own');
    await answerOf(bed(), ['snapshot', 'save', '--container', 'computed', '--output', 'computed.snap'], machine());
    const restore = ['recover', 'run', '--container', 'computed', '--snapshot', 'computed.snap'];
    const rewind = await cli(...restore, '--replace', 'computed');
    assert.match(flat(rewind.stderr + rewind.stdout), /only the process .* shows that its data is in \/state\/own/i);

    await machine().engine('kill', 'computed');
    const { diagnosis, hosts } = await doctor('computed');
    assert.deepEqual([diagnosis?.cause, hosts[0]?.dataDir], ['stopped', null]);
    assert.match(diagnosis?.evidence.join() ?? '', /killed with SIGKILL/);
    assertExit(await cli(...restore), 2);
  });

  it('warns of data on no volume, and names a member whose container was created again', async () => {
    await machine().engine('network', 'create', 'plain');
    const all = '--initial-cluster=n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380';
    const peer = (name: string) => [
      '--listen-peer-urls=http://0.0.0.0:2380',
      `--initial-advertise-peer-urls=http://${name}:2380`,
    ];
    const start = (name: string) =>
      run(name, '--network=plain', IMAGES.etcd, 'etcd', `--name=${name}`, all, ...peer(name), ...LISTEN);
    for (const name of ['n1', 'n2', 'n3']) await start(name);
    await waitFor(
      'three members',
      () => answerOf(bed(), ['doctor', '--container', 'n1,n2,n3'], machine()),
      60_000,
      500,
    );
    await machine().engine('rm', '--force', 'n3');
    await start('n3');
    await machine().engine('wait', 'n3');
    const { diagnosis, hosts } = await doctor('n1,n2,n3');
    assert.deepEqual([diagnosis?.cause, diagnosis?.servers], ['data-lost', ['n3']]);
    assert.match(hosts[0]?.checks.find(({ name }) => name === 'volume')?.detail ?? '', /^\/n1\.etcd is on no volume/);
    await machine().engine('rm', '--force', 'n1', 'n2', 'n3');
  });

  it('says that a server was killed, in the diagnosis and when its start fails', async () => {
    const etcd = `etcd --data-dir /state/own ${LISTEN.join(' ')}`;
    // The bed has no memory controller, so a signal stands in for the kernel.
    const line = `${etcd} & [ ! -e /state/doomed ] || kill -9 $!; wait $!`;
    await run('doomed', volume('/state'), '--entrypoint=sh', IMAGES.bitnami, '-c', line);
    await waitFor('a write', () => ETCD.put('doomed'), 60_000, 300);
    await machine().engine('exec', 'doomed', 'touch', '/state/doomed');
    await machine().engine('kill', 'doomed');
    const said = /killed with SIGKILL \(exit code 137\).*no memory limit of its own, and its database has [\d.]+ [KM]B/;
    assert.match((await doctor('doomed')).diagnosis?.evidence.join() ?? '', said);
    const start = await cli('recover', 'run', '--container', 'doomed', '--execute');
    assert.match(flat(start.stderr + start.stdout), said);
  });

  it('says that there is no Raft data in dev mode or with file storage, and still saves Consul', async function () {
    for (const program of [hashicorpBinary('consul'), hashicorpBinary('vault')])
      skipWithout(this, 'missing' in program ? program.missing : null);
    await run('dev', IMAGES.consul, 'consul', 'agent', '-dev', '-client=0.0.0.0', '-hcl=disable_update_check=true');
    await waitFor('a write', () => CONSUL.put('dev'), 60_000, 300);
    await answerOf(bed(), ['snapshot', 'save', '--container', 'dev', '--output', 'dev.snap'], machine());
    assert.match(JSON.stringify((await doctor('dev')).hosts), /keeps everything in memory/);
    assertExit(await cli('recover', 'run', '--container', 'dev'), 2);

    const inFiles = '--env=VAULT_LOCAL_CONFIG={"storage": {"file": {"path": "/vault/file"}}}';
    for (const [name, words, message] of [
      ['vault-dev', [IMAGES.vault, 'server', '-dev'], /-dev, so it keeps everything in memory and has no Raft data/],
      ['vault-file', [inFiles, IMAGES.vault, 'server'], /storage "file", which is not Raft.*has no Raft data/],
    ] as const) {
      await machine().engine('create', `--name=${name}`, ...words);
      const result = await cli('doctor', '--container', name);
      assertExit(result, 2);
      assert.match(flat(result.stderr), message);
    }
  });

  it('reads the log of a server whose configuration is not valid', async function () {
    const program = hashicorpBinary('vault');
    skipWithout(this, 'missing' in program ? program.missing : null);
    await run('typo', script('/vault.hcl', 'storage "raft" {'), IMAGES.vault, 'vault', 'server', '-config=/vault.hcl');
    await machine().engine('wait', 'typo');
    const { diagnosis } = await doctor('typo');
    assert.equal(diagnosis?.cause, 'bad-settings');
    assert.match(diagnosis.evidence.join(), /it ended with: .*rror loading configuration/);
    assertExit(await cli('snapshot', 'save', '--container', 'typo', '--output', 'typo.snap'), 2);
  });
});
