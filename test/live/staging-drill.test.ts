import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { BUILT_PROGRAM, ensureBuilt, runJson, type Envelope } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { until } from '../helpers/until.ts';

describe("live: a drill on the operator's own etcd", function () {
  this.timeout(180_000);
  let trio: EtcdTrio;
  let agent: http.Server;
  let clusterId = '';
  /** What the hooks did, in order: `stop n1`. */
  const asked: string[] = [];

  before(async function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
    trio = await EtcdTrio.startSecured('3.5');
    // What would be ssh and systemctl.
    agent = http.createServer((request, response) => {
      const [, what = '', name = ''] = (request.url ?? '').split('/');
      void (async () => {
        if (what === 'stop') await trio.server(name)?.stop();
        else await trio.run(name, '3.5', { awaitLeader: false });
        asked.push(`${what} ${name}`);
        response.end('ok');
      })();
    });
    await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve));
    const cluster = await openEtcdCluster({ endpoints: trio.endpoints, clusterId: null, tls: trio.tls });
    ({ clusterId } = await cluster.memberList({ timeoutMs: 5000 }));
    await cluster.close();
    const file =
      'scenario: leader-stop\nload: {warmupMs: 500, minRate: 1}\nobjectives: {rpoLost: 0, rpoDuplicated: 0}\n';
    // The second names the cluster in flags, which etcdctl refuses beside its variables.
    const client = path.join(etcdBinaries('3.5'), 'etcdctl');
    const checks = [
      `${client} endpoint health --cluster`,
      `etcdctl --endpoints "$RAFT_INSPECTOR_ENDPOINTS" ${trio.words.slice(2).join(' ')} get a`,
    ];
    fs.writeFileSync(path.join(trio.root, 'drill.yaml'), `${file}checks: ${JSON.stringify(checks)}\n`);
  });
  beforeEach(() => asked.splice(0));
  after(async () => {
    agent?.close();
    await trio?.end();
  });

  const hook = (what: string): string =>
    `node -e "fetch('http://127.0.0.1:${(agent.address() as AddressInfo).port}/${what}/'+process.env.RAFT_INSPECTOR_MEMBER)"`;

  /** In a process of its own: the agent has to answer meanwhile. */
  function drill(confirm: string, ...more: string[]): { child: ChildProcess; ended: Promise<Envelope<DrillRecord>> } {
    const hooks = more.includes('--hook-stop') ? [] : ['--hook-stop', hook('stop'), '--hook-start', hook('start')];
    const words = ['drill', 'run', 'drill.yaml', ...trio.words, ...hooks, '--confirm', confirm, '--json', ...more];
    // Nothing listens there, so a check that inherited this address would fail.
    const env = { ...process.env, ETCDCTL_ENDPOINTS: 'http://127.0.0.1:1' };
    const child = spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words], { cwd: trio.root, env });
    let text = '';
    child.stdout.on('data', (piece: Buffer) => (text += piece.toString()));
    child.stderr.resume();
    const ended = new Promise((resolve) => child.once('close', resolve)).then(
      () => JSON.parse(text === '' ? 'null' : text) as Envelope<DrillRecord>,
    );
    return { child, ended };
  }

  function keysLeft(): string {
    return etcdctl(
      trio.endpoints,
      [...trio.words.slice(2), 'get', 'raft-inspector/', '--prefix', '--keys-only'],
      etcdBinaries('3.5'),
    ).trim();
  }

  it('stops the leader with the hook, starts it again, and loses no write', async () => {
    const { data, exit } = await drill(clusterId, '--out', 'results').ended;
    assert.deepEqual([exit.code, data.verdict, data.problem], [0, 'pass', null]);
    assert.deepEqual([data.engine, data.nodes, data.cluster?.id], ['etcd', 3, clusterId]);
    assert.deepEqual([data.rpo.lost, data.rpo.duplicated], [0, 0]);
    assert.ok(data.rpo.acknowledged > 0 && data.electionMs !== null && data.rtoMs !== null);
    assert.equal(data.checks.filter(({ name, ok }) => name.startsWith('own check') && ok).length, 2);
    const [stopped = ''] = asked;
    assert.deepEqual(asked, [stopped, stopped.replace('stop', 'start')]);
    assert.equal(keysLeft(), '');
    assert.ok(fs.existsSync(path.join(trio.root, 'results/junit.xml')));
  });

  it('stops nobody if the command that would start it again is missing', async () => {
    const { exit, error } = await drill(clusterId, '--hook-stop', hook('stop'), '--hook-start', './start.sh').ended;
    assert.deepEqual([exit.code, asked], [4, []]);
    assert.match(error?.message ?? '', /^command-unusable: the start command cannot start \.\/start\.sh/);
  });

  it('where both hooks fail nothing was stopped, and no member is called down', async () => {
    const hooks = ['--hook-stop', 'echo no route >&2; exit 255', '--hook-start', 'exit 5'];
    const { data, exit, findings, next } = await drill(clusterId, ...hooks).ended;
    assert.deepEqual([exit.code, data.verdict, findings], [11, 'could-not-run', []]);
    assert.match(data.problem ?? '', /^the stop command for n\d ended with 255: no route$/);
    assert.match(next.join(), /^raft-inspector drill run drill.yaml /);
  });

  it('does not pass when the stop command only pauses the member', async () => {
    const pids = trio.names.map((name) => `${name}) pid=${trio.server(name)?.pid};;`).join(' ');
    const signal = (name: string): string => `case $RAFT_INSPECTOR_MEMBER in ${pids} esac; kill -${name} $pid`;
    const { data, exit } = await drill(clusterId, '--hook-stop', signal('STOP'), '--hook-start', signal('CONT')).ended;
    assert.deepEqual([exit.code, data.verdict], [11, 'could-not-run']);
    assert.match(data.problem ?? '', /^the stop command for n\d ended with 0, but its process was not stopped$/);
  });

  it('killed while the leader is down: the same command starts it first, and then asks whether to go on', async () => {
    const { child, ended } = drill(clusterId);
    await until('the leader to be stopped', () => asked.length === 1, 60_000);
    child.kill('SIGKILL');
    await ended;
    const warnings = () =>
      runJson(['drill', 'history'], { cwd: trio.root }).envelope.findings.filter(
        ({ rule }) => rule === 'drill-unfinished',
      );
    assert.match(warnings()[0]?.message ?? '', /has not ended, and n\d may still be down/);
    const { exit, error } = await drill('00000000').ended;
    assert.deepEqual(warnings(), []);
    const { runs } = runJson<{ runs: DrillRecord[] }>(['drill', 'history'], { cwd: trio.root }).envelope.data;
    assert.ok(runs.some(({ verdict }) => verdict === 'could-not-run'));
    assert.deepEqual([exit.code, error?.message.split(':')[0]], [4, 'confirm-mismatch']);
    assert.deepEqual(asked, [asked[0], asked[0]?.replace('stop', 'start')]);
    assert.equal(keysLeft(), '');
    assert.ok(!fs.existsSync(path.join(trio.root, 'drills/history/staging.run')), 'nothing is left to undo');
  });

  it('one that cannot be started again: what starts it by hand comes next', async () => {
    const hooks = ['--hook-stop', hook('stop'), '--hook-start', 'exit 5'];
    const { data, exit, findings, next } = await drill(clusterId, ...hooks).ended;
    const [, name = ''] = asked[0]?.split(' ') ?? [];
    assert.deepEqual([exit.code, findings.map(({ rule }) => rule)], [8, ['still-down']]);
    assert.equal(data.problem, `the start command for ${name} ended with 5`);
    assert.match(
      next.join(),
      new RegExp(`^RAFT_INSPECTOR_MEMBER=${name} RAFT_INSPECTOR_MEMBER_ID=\\w+ sh -c 'exit 5'$`),
    );
  });
});
