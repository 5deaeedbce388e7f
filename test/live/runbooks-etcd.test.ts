import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { type StartedEtcd, startEtcd } from '../../src/engine/products/etcd/server.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { runKilled, toolIn } from '../helpers/killed-runbook.ts';
import { until } from '../helpers/lab.ts';
import { RestartAgent } from '../helpers/restart-agent.ts';
import { skipWithout } from '../helpers/skip-without.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('live: runbooks of etcd, killed in every step and resumed', function () {
  this.timeout(600_000);
  let root: string;
  let servers: EtcdTrio | undefined;
  let agent: RestartAgent | undefined;
  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
    process.env['ETCD_BINARY'] = path.join(etcdBinaries('3.4'), 'etcd'); // for the rehearsal
  });
  after(() => delete process.env['ETCD_BINARY']);
  beforeEach(() => (root = fs.realpathSync(temporaryDirectory('raft-inspector-runbooks-'))));
  afterEach(async () => {
    agent?.end();
    await servers?.end();
    fs.rmSync(root, { recursive: true, force: true });
  });

  const file = (name: string): string => path.join(root, name);
  /** Each member with its role and version, those that are down with a mark. */
  async function members(...cluster: string[]): Promise<string[]> {
    const list = await toolIn<MemberList>(root, 'member', 'list', ...cluster);
    return list.members
      .map(({ name, role, version, healthy }) => `${name} ${role} ${version}${healthy ? '' : ' down'}`)
      .toSorted();
  }

  it('a recovery: five members, three are dead, and it grows back to five', async () => {
    const names = ['n1', 'n2', 'rack 3', 'n4', 'n5'];
    const trio = (servers = await EtcdTrio.start('3.4', [], names));
    const at = (name: string): string => trio.endpoints[names.indexOf(name)] ?? '';
    // Until all have met, the data says that it is of 3.0, and no server is there to rehearse that with.
    await until('the version of the cluster', async () =>
      (await (await fetch(`${at('rack 3')}/version`)).text()).includes('"etcdcluster":"3.4'),
    );
    await trio.kill('n5'); // it misses what comes now
    // If n5 led, etcd forwards the first try to it and lets it time out.
    await until('a write', () => toolIn(root, 'kv', 'put', 'kept', 'yes', '--endpoint', at('rack 3')));
    for (const name of ['n1', 'n2', 'n4']) await trio.kill(name, { wipe: true });
    await trio.kill('rack 3');

    const disks = ['rack 3', 'n5'].map((name) => path.join(trio.root, name));
    await toolIn(root, 'recover', 'plan', ...disks, '--dead', 'n1,n2,n4', '--target-members', '5', '-o', 'plan.json');
    const plan = JSON.parse(fs.readFileSync(file('plan.json'), 'utf8')) as RecoveryPlan;
    agent = await RestartAgent.start(async (name) => {
      const settings = plan.joins.find(({ member }) => member === name)?.settings;
      await trio.kill(name, { wipe: settings !== undefined });
      const initialCluster = settings
        ?.find((text) => text.startsWith('--initial-cluster '))
        ?.slice(18)
        .replaceAll("'", '');
      const join = { state: 'existing', initialCluster, awaitLeader: false } as const;
      await trio.run(name, '3.4', settings === undefined ? {} : join);
    });
    await toolIn(root, 'runbook', 'render', 'plan.json', '--hook-start', agent.hook(), '-o', 'recovery.yaml');
    await runKilled(file('recovery.yaml'));
    assert.equal(plan.source, 'rack 3');
    assert.deepEqual(agent.restarts, [plan.source, ...plan.joins.map(({ member }) => member)]);
    const endpoints = ['--endpoint', at(plan.source)];
    assert.deepEqual(await members(...endpoints), names.map((name) => `${name} voter 3.4.23`).toSorted());
    for (const name of names) assert.match(etcdctl([at(name)], ['get', 'kept'], etcdBinaries('3.4')), /yes/, name);
  });

  it('an upgrade', async () => {
    const trio = (servers = await EtcdTrio.start('3.4'));
    const cluster = ['--endpoint', trio.endpoints.join(',')];
    agent = await RestartAgent.start(async (name) => {
      await trio.server(name)?.stop();
      await trio.run(name, '3.5', { awaitLeader: false });
    });
    const to = ['--to', '3.5.16', '--hook-restart', agent.hook()];
    await toolIn(root, 'upgrade', 'plan', '--soak', '0s', ...to, ...cluster, '-o', 'up.yaml');
    await toolIn(root, 'runbook', 'render', 'up.yaml', '-o', 'upgrade.yaml');
    await runKilled(file('upgrade.yaml'));
    assert.deepEqual(agent.restarts.toSorted(), ['n1', 'n2', 'n3']);
    assert.deepEqual(
      await members(...cluster),
      ['n1', 'n2', 'n3'].map((name) => `${name} voter 3.5.16`),
    );
  });

  it('the replacement of a member that lost its disk, under its name and address', async () => {
    const trio = (servers = await EtcdTrio.start('3.5'));
    const cluster = ['--endpoint', trio.endpoints.join(',')];
    await trio.kill('n3', { wipe: true });
    agent = await RestartAgent.start((name) => trio.run(name, '3.5', { awaitLeader: false, state: 'existing' }));
    const start = ['--hook-start', agent.hook()];
    await toolIn(root, 'runbook', 'render', '--replace', 'n3', ...cluster, ...start, '-o', 'new.yaml');
    await runKilled(file('new.yaml'));
    assert.deepEqual(agent.restarts, ['n3']);
    assert.deepEqual(
      await members(...cluster),
      ['n1', 'n2', 'n3'].map((name) => `${name} voter 3.5.16`),
    );
  });

  it('the replacement of a member that is up: it leaves last', async () => {
    const trio = (servers = await EtcdTrio.start('3.5'));
    const [client = 0, peer = 0] = await freePorts(2);
    const address = `http://127.0.0.1:${peer}`;
    let fourth: StartedEtcd | undefined;
    agent = await RestartAgent.start(async (name) => {
      fourth = await startEtcd({
        ...{ binary: path.join(etcdBinaries('3.5'), 'etcd'), name, dataDir: path.join(trio.root, name) },
        ...{ ports: { client, peer }, state: 'existing', awaitLeader: false },
        initialCluster: [...trio.names.map((other) => `${other}=${trio.peerUrl(other)}`), `${name}=${address}`].join(),
      });
    });
    try {
      const words = ['--by', 'n4', '--address', address, '--endpoint', trio.endpoints.join(',')];
      await toolIn(
        root,
        ...['runbook', 'render', '--replace', 'n1', ...words, '--hook-start', agent.hook(), '-o', 'n4.yaml'],
      );
      await runKilled(file('n4.yaml'), { 'stop-old': () => trio.kill('n1') });
      assert.deepEqual(agent.restarts, ['n4']);
      assert.deepEqual(
        await members('--endpoint', trio.endpoints[1] ?? ''),
        ['n2', 'n3', 'n4'].map((name) => `${name} voter 3.5.16`),
      );
    } finally {
      await fourth?.kill();
    }
  });
});
