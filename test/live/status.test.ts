// status on real etcd, Consul, Nomad and Vault, each with a profile and a repository.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import type { Context } from 'mocha';
import { RunningCli } from '../helpers/cli-process.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { hashicorpBinary } from '../helpers/hashicorp-servers.ts';
import { until } from '../helpers/lab.ts';
import { type LoneServer, startLone } from '../helpers/lone-server.ts';
import { checkScreen, findCommand, GUIDE } from '../helpers/manual.ts';
import { skipWithout } from '../helpers/skip-without.ts';

const LONE = ['consul', 'nomad', 'vault'] as const;
/** A stand-in for a quarter that has passed. */
const LONG_AGO = `--import=data:text/javascript,${encodeURIComponent(`const [Real, by] = [Date, 100 * 864e5];
  globalThis.Date = class extends Real { constructor(...all) { super(...(all.length ? all : [Real.now() - by])); } static now() { return Real.now() - by; } };`)}`;

describe('live: status of four products', function () {
  this.timeout(300_000);
  this.bail(true);
  const found = LONE.map(hashicorpBinary);
  const lone = {} as Record<(typeof LONE)[number], LoneServer>;
  const shippers: RunningCli[] = [];
  let trio: EtcdTrio;
  let env: Record<string, string>;
  const at = (name: string): string => path.join(trio.root, name);

  async function type(line: string, more = {}) {
    const running = new RunningCli(line.replace(/^raft-inspector /, '').split(' '), { ...env, ...more });
    return { code: await running.ended, stdout: running.stdout, said: running.stdout + running.stderr };
  }

  async function must(line: string, more = {}): Promise<void> {
    const { code, said } = await type(line, more);
    assert.equal(code, 0, said);
  }

  async function status(code: number, more = '') {
    const [screen, json] = await Promise.all([type(`status${more}`), type(`status${more} --json`)]);
    console.log(screen.said);
    assert.deepEqual([screen.code, json.code], [code, code], screen.said + json.said);
    const lines = screen.said.trimEnd().split('\n');
    assert.ok(lines.length <= 24 && lines.every((line) => line.length <= 100), screen.said);
    const { data, next } = JSON.parse(json.stdout);
    if (code === 10) assert.ok(screen.stdout.includes('raft-inspector drill run restore --profile consul'));
    return { next, screen: screen.stdout, rows: Object.fromEntries(data.clusters.map((row) => [row.profile, row])) };
  }

  async function follow(profile: string, directory: string, ...more: string[]): Promise<RunningCli> {
    const shipper = new RunningCli(
      ['snapshot', 'follow', directory, '--profile', profile, '--timeout', '10m', ...more],
      env,
    );
    shippers.push(shipper);
    await until('a snapshot', async () => /"(?:snapshot|resumed)"/.test(shipper.stdout), 60_000);
    return shipper;
  }

  before(async function (this: Context) {
    skipWithout(this, etcdBinariesMissing() ?? found.find((each) => 'missing' in each)?.missing ?? null);
    ensureBuilt();
    trio = await EtcdTrio.startSecured('3.5');
    await Promise.all(LONE.map(async (name, n) => (lone[name] = await startLone(name, found[n].binary, at(name)))));
    fs.writeFileSync(at('token'), lone.vault.token);
    const own = (name: string) => ({ endpoint: lone[name].url, 'cluster-kind': name, repo: at(`repo-${name}`) });
    const profiles = {
      etcd: {
        endpoint: trio.endpoints,
        cacert: '../ca.crt',
        cert: '../client.crt',
        key: '../client.key',
        repo: '../repo-etcd',
      },
      consul: own('consul'),
      nomad: own('nomad'),
      vault: {
        ...own('vault'),
        'token-file': '../token',
        'unseal-command': `vault operator unseal ${lone.vault.unsealKey}`,
      },
    };
    fs.mkdirSync(at('raft-inspector'));
    fs.writeFileSync(at('raft-inspector/config.yaml'), JSON.stringify({ profiles }, null, 2));
    const programs = [etcdBinaries('3.5'), ...found.map(({ binary }) => path.dirname(binary))];
    env = { XDG_CONFIG_HOME: trio.root, PATH: [...programs, process.env['PATH']].join(':') };
    await Promise.all([follow('etcd', at('n1')), ...LONE.map((name) => follow(name, at(name)))]);
  });

  after(async () => {
    for (const shipper of shippers) shipper.kill();
    await Promise.all([
      ...shippers.map(({ ended }) => ended),
      ...Object.values(lone).map(({ server }) => server.kill()),
    ]);
    await trio?.end();
  });

  it('leads to the first proof of each backup, and then has nothing to say', async () => {
    const { rows, next } = await status(0);
    assert.deepEqual(
      Object.values(rows).map(({ product, health, backup, cause }) => [product, health, backup, cause]),
      ['etcd', ...LONE].map((product) => [product, 'healthy', 'unproven', null]),
    );
    assert.deepEqual([rows['etcd'].margin, Date.parse(rows['etcd'].certificateEndsAt) > Date.now()], [1, true]);
    for (const line of next) await must(line);
    const proven = await status(0);
    assert.deepEqual(new Set(Object.values(proven.rows).map(({ backup }) => backup)), new Set(['protected']));
    assert.match(
      (await type('status --format prom')).stdout,
      /^raft_inspector_status_health\{profile="etcd",state="healthy"\} 1$/m,
    );
  });

  it('exits with 10 for a drill that is overdue', async () => {
    const config = JSON.parse(fs.readFileSync(at('raft-inspector/config.yaml'), 'utf8'));
    config.profiles.consul.repo = at('old');
    fs.writeFileSync(at('raft-inspector/config.yaml'), JSON.stringify(config, null, 2));
    await follow('consul', at('consul'));
    await must(`drill run restore --profile consul --history ${at('drills')}`, { NODE_OPTIONS: LONG_AGO });
    const { rows } = await status(10);
    assert.equal(rows['consul'].cause, 'drill-due');
    assert.equal((await type('drill history --profile consul --due --scenario restore')).code, 10);
  });

  it('exits with 6 for a cluster that hangs and for a profile with a mistake, within its time', async () => {
    const mute = net.createServer((socket) => socket.on('error', () => {})).listen(0, '127.0.0.1');
    await new Promise((resolve) => mute.once('listening', resolve));
    const before = fs.readFileSync(at('raft-inspector/config.yaml'), 'utf8');
    const config = JSON.parse(before);
    Object.assign(config.profiles, { mute: { endpoint: `127.0.0.1:${mute.address().port}` }, slip: { hots: 'a' } });
    fs.writeFileSync(at('raft-inspector/config.yaml'), JSON.stringify(config, null, 2));
    const { rows } = await status(6, ' --timeout 12s').finally(() => mute.unref().close());
    assert.deepEqual(
      ['mute', 'slip', 'nomad'].map((name) => rows[name].health),
      ['unknown', 'unknown', 'healthy'],
    );
    assert.match(rows['slip'].problem, /hots/);
    fs.writeFileSync(at('raft-inspector/config.yaml'), before);
  });

  it('exits with 3 for a stopped voter, a dead shipper and a failed check, beside a cluster that is gone', async () => {
    await Promise.all([trio.kill('n3'), shippers[2].interrupt()]);
    checkScreen(GUIDE.diagnose, findCommand(GUIDE.diagnose, /status$/), (await status(3)).screen);
    await shippers[3].interrupt();
    const checking = await follow('vault', at('vault'), '--rehearse-every', '10s', '--check', 'false');
    await until('the rehearsal', async () => checking.stdout.includes('the rehearsal has failed'), 90_000);
    await lone.consul.server.kill();
    const { rows } = await status(3);
    assert.deepEqual(
      Object.values(rows).map(({ health, backup, cause }) => [health, backup === 'unprotected', cause]),
      [
        ['degraded', false, 'member-down'],
        ['unknown', false, 'unreachable'],
        ['healthy', true, 'backup'],
        ['healthy', true, 'restore'],
      ],
    );
    for (const name of ['etcd', 'nomad', 'vault']) assert.equal((await type(`status --profile ${name}`)).code, 3);
    const { stdout, code } = await type('doctor --profile nomad');
    assert.deepEqual([code, stdout.split(' ')[0]], [3, 'UNPROTECTED'], stdout);
  });
});
