import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN, ensureBuilt } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { inOwnNetwork, isolationMissing } from '../helpers/without-network.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const NO_ENGINES = { DOCKER_HOST: process.env['DOCKER_HOST'], CONTAINER_HOST: process.env['CONTAINER_HOST'] };

/** In a network of its own, so that the usual port is that of the test's server and of nobody else's. */
describe('live: the server of this host, where no cluster is named', function () {
  this.timeout(60_000);
  const root = temporaryDirectory('raft-inspector-host-');
  before(function () {
    skipWithout(this, etcdBinariesMissing() ?? isolationMissing());
    ensureBuilt();
  });
  after(() => fs.rmSync(root, { recursive: true, force: true }));

  it('is looked at, and never changed', () => {
    const tool = `"${process.execPath}" "${BIN}"`;
    const script = [
      `"${etcdBinaries('3.5')}/etcd" --data-dir "${root}/data" >"${root}/log" 2>&1 & server=$!`,
      `for i in $(seq 100); do ${tool} leader show >/dev/null 2>&1 && break; sleep 0.1; done`,
      `${tool} member list --json >"${root}/list"; ${tool} kv put a b >"${root}/put" 2>&1; echo "$?" >>"${root}/put"`,
      'kill "$server"; wait "$server"',
    ].join('\n');
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(?:ETCD|RAFT_INSP)/.test(name)));
    spawnSync(...inOwnNetwork('sh', ['-c', script]), { env, timeout: 50_000 });
    const { data } = JSON.parse(fs.readFileSync(path.join(root, 'list'), 'utf8')) as { data: { members: unknown[] } };
    assert.equal(data.members.length, 1);
    assert.match(fs.readFileSync(path.join(root, 'put'), 'utf8'), /no cluster given[^]*\n2\n$/);
  });

  it('is listed by a bare doctor if there are several, each with a command that works', () => {
    const server = (name: string, port: number): string =>
      `"${etcdBinaries('3.5')}/etcd" --data-dir ${name} --listen-peer-urls http://127.0.0.1:${port + 1} ` +
      `--listen-client-urls http://127.0.0.1:${port} --advertise-client-urls http://127.0.0.1:${port} ` +
      `>${name}.log 2>&1 & ${name}=$!`;
    const script = [
      `tool() { "${process.execPath}" "${BIN}" "$@"; }`,
      server('one', 12_379),
      server('two', 22_379),
      'for port in 12379 22379; do for i in $(seq 100); do',
      '  tool leader show --endpoint "127.0.0.1:$port" >/dev/null 2>&1 && break; sleep 0.1',
      'done; done',
      'tool doctor 2>listed; echo "$?" >>listed',
      `sed -n 's/^ *raft-inspector //p' listed | while read -r words; do tool $words >>examined </dev/null; done`,
      'kill "$one" "$two"; wait',
    ].join('\n');
    const env = { PATH: process.env['PATH'], HOME: root, ...NO_ENGINES };
    spawnSync(...inOwnNetwork('sh', ['-c', script]), { env, cwd: root, timeout: 50_000 });
    const listed = fs.readFileSync(path.join(root, 'listed'), 'utf8');
    assert.deepEqual(listed.match(/doctor --.*/g)?.sort(), [
      'doctor --endpoint 127.0.0.1:12379',
      'doctor --endpoint 127.0.0.1:22379',
    ]);
    assert.match(listed, /etcd, process \d+ of [^]*\n2\n$/);
    assert.equal(fs.readFileSync(path.join(root, 'examined'), 'utf8').match(/^[A-Z]+ .* etcd /gm)?.length, 2);
  });

  it('leads a user who cannot read its certificates to sudo', function () {
    skipWithout(this, process.getuid?.() === 0 ? null : 'it needs root');
    const url = 'https://127.0.0.1:2379';
    const script = [
      `"${etcdBinaries('3.5')}/etcd" --data-dir private --auto-tls --listen-client-urls ${url} ` +
        `--advertise-client-urls ${url} >private.log 2>&1 & server=$!`,
      "for i in $(seq 100); do grep -q 'ready to serve' private.log && break; sleep 0.1; done",
      'cd /',
      `setpriv --reuid=65534 --regid=65534 --clear-groups "${process.execPath}" "${BIN}" doctor --cluster-kind etcd --json`,
      'kill "$server"; wait "$server"',
    ].join('\n');
    const env = { PATH: '/usr/bin:/bin', HOME: '/nonexistent', ...NO_ENGINES };
    const { stdout, stderr } = spawnSync(...inOwnNetwork('sh', ['-c', script]), { cwd: root, env, encoding: 'utf8' });
    const { error, next } = JSON.parse(stdout);
    assert.match(error.hint, /Use sudo/, stdout + stderr);
    assert.match(next.join('\n'), /^sudo .*doctor --cluster-kind etcd$/m);
  });

  it('leaves a bare doctor with the profiles, or else with the ways to name a cluster', () => {
    const home = path.join(root, 'home');
    const doctor = (...flags: string[]) =>
      spawnSync(...inOwnNetwork(process.execPath, [BIN, 'doctor', '--product', 'nomad', ...flags]), {
        env: { PATH: process.env['PATH'], HOME: home, ...NO_ENGINES },
        encoding: 'utf8',
      });
    const { status, stderr } = doctor();
    assert.equal(status, 2);
    assert.match(stderr, /doctor --host [^]*doctor --statefulset [^]*doctor --container [^]*doctor --log /);
    const file = path.join(home, '.config/raft-inspector/config.yaml');
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, 'profiles: { prod: { host: [a, b] } }');
    assert.match(doctor().stderr, /prod: a, b\n +raft-inspector doctor --profile prod --cluster-kind nomad\n/);
    const { next } = JSON.parse(doctor('--json').stdout) as { next: string[] };
    assert.deepEqual(next, ['raft-inspector doctor --profile prod --cluster-kind nomad']);
    fs.writeFileSync(file, 'profiles: [');
    assert.match(doctor().stderr, /doctor --host [^]*config\.yaml,\s+line\s+1:\s+is\s+not\s+YAML/);
  });
});
