import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { startEtcd } from '../../../src/engine/products/etcd/server.ts';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { DirectoryStore } from '../../../src/engine/workflows/repository/directory-store.ts';
import { readLease } from '../../../src/engine/workflows/repository/lease.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { ensureBuilt, runCli } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { EtcdApi } from './etcd-api.ts';
import { shiftClock, whileCutOff } from './faults.ts';
import { listLogFiles, RunningShipper } from './shipper.ts';
import { ETCD, etcdStore, type Store, tool } from './stores.ts';

const DAY_MS = 86_400_000;

describe('live: a backup repository of etcd loses nothing silently', function () {
  this.timeout(240_000);
  const shippers: RunningShipper[] = [];
  const at = (name: string): string => path.join(trio.root, name);
  const rules = ({ findings }: { findings: { rule: string }[] }): string[] => findings.map(({ rule }) => rule);
  const listLog = () => listLogFiles(at('repo'));
  const preview = (words: string[] = [], code = 0) =>
    tool(['snapshot', 'restore', ...repo, '--into', at('never'), ...words], code);
  const countRestored = async (...words: string[]) => Object.keys(await store.readRestored([...repo, ...words])).length;
  let trio: EtcdTrio;
  let store: Store;
  let repo: string[];
  let written: number;

  async function start(names = ['n1']): Promise<void> {
    trio = await EtcdTrio.start('3.5', [], names);
    store = { ...etcdStore(trio), appliedIndex: () => new EtcdApi(trio.endpoints[0]!).appliedIndex() };
    [repo, written] = [['--repo', at('repo')], 0];
  }

  function follow(options: ConstructorParameters<typeof RunningShipper>[2] = {}, from = store): RunningShipper {
    shippers.push(new RunningShipper(from, at('repo'), options));
    return shippers.at(-1)!;
  }

  async function write(count: number, api = new EtcdApi(trio.endpoints[0]!)): Promise<void> {
    for (const end = written + count; written < end; written++)
      await until('a write', () => api.put(`app/${written}`, 'x').catch(() => null));
  }

  /** Ships these writes, and stops the shipper as its service would. */
  async function shipWrites(count: number): Promise<void> {
    const shipper = follow();
    await shipper.event('snapshot', 'resumed');
    await write(count);
    await shipper.catchUp();
    await shipper.interrupt();
  }

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  afterEach(async () => {
    await Promise.all(shippers.splice(0).map((shipper) => shipper.end()));
    await trio.end();
  });

  it('prefers the shipped log to a later snapshot of a member that was cut off', async () => {
    await start(['n1', 'n2', 'n3']);
    await shipWrites(5);
    const save = async () => tool(['snapshot', 'save', ...repo, ...store.words, '--cluster-kind', 'etcd'], 11);
    const saved = await whileCutOff(trio, () => shipWrites(20), save);
    assert.deepEqual(rules(saved), ['snapshot-unconfirmed', 'snapshot-unplaced']);
    const log = listLog();
    tool(['snapshot', 'prune', ...repo, '--keep', '1', '--execute']);
    assert.deepEqual(listLog(), log);
    assert.equal(await countRestored(), 25);
    assert.equal(Object.keys(await store.readRestored([saved.data.path])).length, 5);
  });

  it('keeps a snapshot of a member without a majority, and never takes it for a recent backup', async () => {
    await start(['n1', 'n2', 'n3']);
    await write(5);
    const save = ['snapshot', 'save', ...store.words, '--cluster-kind', 'etcd'];
    await whileCutOff(
      trio,
      () => write(5),
      async () => {
        assert.deepEqual(rules(tool([...save, '-o', at('alone.snap')], 11)), ['snapshot-unconfirmed']);
        tool([...save, ...repo], 11);
      },
    );
    for (const backup of [[at('alone.snap')], repo])
      assert.deepEqual(rules(tool(['snapshot', 'verify', ...backup, '--max-age', '1h'], 11)), ['snapshot-unconfirmed']);
    assert.equal(Object.keys(await store.readRestored([at('alone.snap')])).length, 5);
  });

  it('reports a lost record, restores without it, and prunes nothing of its history until it is told to', async () => {
    await start();
    tool(['snapshot', 'save', ...repo, ...store.words]);
    await write(5);
    await shipWrites(20);
    fs.rmSync(at(`repo/${tool(['snapshot', 'list', ...repo]).data.snapshots[0].object.replace('.snap', '.json')}`));
    assert.deepEqual(rules(tool(['snapshot', 'verify', ...repo], 3)), ['repository-unexplained']);
    const [log, prune] = [listLog(), ['snapshot', 'prune', ...repo, '--keep', '1', '--execute']];
    tool(prune, 3);
    tool([...prune, '--remove-unexplained'], 3);
    assert.deepEqual(listLog(), log);
    assert.equal(await countRestored(), 25);

    tool(['snapshot', 'save', ...repo, ...store.words]);
    tool(prune, 3);
    tool([...prune, '--remove-unexplained']);
    tool(['snapshot', 'verify', ...repo]);
    assert.equal(await countRestored(), 25);
  });

  it('takes a new snapshot when that of the running shipper is lost, and says what is missing until then', async () => {
    await start();
    tool(['snapshot', 'save', ...repo, ...store.words]);
    await write(5);
    const shipper = follow();
    const { object } = await shipper.event('snapshot');
    await write(5);
    await shipper.catchUp();
    shipper.child.kill('SIGSTOP');
    for (const suffix of ['.snap', '.json']) fs.rmSync(at(`repo/${object.replace('.snap', suffix)}`));
    const { error, next } = preview([], 4);
    assert.match(
      error!.message,
      new RegExp(`^log-gap: the cluster had committed up to entry ${await store.appliedIndex()} `),
    );
    assert.deepEqual(rules(tool(next[0]!.split(' ').slice(1))), ['repository-unexplained']);
    assert.equal(tool(['inspect', 'keys', ...repo], 4).error?.rule, 'log-gap');
    const replay = ['--replay', at('n1'), '--override', 'history-unproven'];
    assert.deepEqual(rules(preview(replay)).includes('entries-missing'), false);
    shipper.child.kill('SIGCONT');
    await shipper.catchUp();
    assert.equal(await countRestored(), 10);
  });

  it('refuses an empty successor until a person lifts that, and then says that it replaced the old cluster', async () => {
    await start();
    const shipper = follow();
    await shipper.event('snapshot');
    await write(40);
    await shipper.catchUp();
    await trio.kill('n1', { wipe: true });
    await trio.run('n1', '3.5');
    written = 0;
    await write(1);
    await until('the refusal', () => shipper.stdout.includes('other-cluster'), 60_000);
    await write(99);
    await shipper.end();
    const save = ['snapshot', 'save', ...repo, ...store.words];
    assert.equal(tool(save, 4).error?.rule, 'other-cluster');
    assert.equal(await follow().ended, 4);
    assert.deepEqual(rules(preview()), ['cluster-refused']);
    assert.equal(await countRestored(), 40);

    assert.deepEqual(rules(tool([...save, '--override', 'other-cluster'])), ['history-replaced']);
    tool(save);
    const [advice = ''] = /--timeline \d+/.exec(preview().findings[0]?.fix ?? '') ?? [];
    assert.deepEqual([await countRestored(), await countRestored(...advice.split(' '))], [100, 40]);
  });

  it('refuses a time in a hole, names the nearest states, and says which state it reaches', async () => {
    await start();
    await shipWrites(5);
    await write(20);
    await pause(1100);
    const inHole = ['--before', new Date().toISOString()];
    assert.equal(preview(inHole, 4).error?.rule, 'log-gap');
    await write(1);
    tool(['snapshot', 'save', ...repo, ...store.words]);
    const advice = preview(inHole, 4).error?.hint.match(/--until \d+/g) ?? [];
    assert.deepEqual(
      [await countRestored(...advice[0]!.split(' ')), await countRestored(...advice[1]!.split(' '))],
      [5, 26],
    );
    const screen = runCli(['snapshot', 'restore', ...repo, '--into', at('never')], { env: { ETCD_BINARY: ETCD } });
    assert.match(screen.stdout, new RegExp(`state as of entry ${await store.appliedIndex()}, 20\\d\\d-`));
  });

  it('restores a time within an outage from a snapshot that was saved in it, after the shipper has caught up', async () => {
    await start();
    await shipWrites(5);
    for (let count = 0; count < 10; count++) await store.put('large', 'x'.repeat(1 << 20));
    await store.delete('large');
    await write(20);
    tool(['snapshot', 'save', ...repo, ...store.words]);
    const before = new Date().toISOString();
    await write(5);
    await shipWrites(0);
    assert.equal(await countRestored('--before', before), 25);
  });

  it('keeps the idle end of a range when another history begins', async () => {
    await start();
    const shipper = follow();
    await shipper.event('snapshot');
    await write(5);
    await shipper.catchUp();
    await pause(1100);
    const before = new Date().toISOString();
    await pause(500);
    await shipper.interrupt();
    const [history = ''] = fs.readdirSync(at('repo/log'));
    await write(5);
    await follow({ words: ['--recipient', await identityToRecipient(await generateX25519Identity())] }).event(
      'snapshot',
    );
    const objects = new DirectoryStore(at('repo'));
    await until('the next lease', async () => (await readLease(objects))!.shipped!.history !== history);
    assert.equal(await countRestored('--before', before), 5);
  });

  it('reports a snapshot from a clock that is ahead, and neither prefers it nor calls it fresh', async () => {
    await start();
    await write(1);
    assert.equal(await new RunningCli(['snapshot', 'save', ...repo, ...store.words], shiftClock(DAY_MS)).ended, 0);
    assert.deepEqual(rules(tool(['snapshot', 'verify', ...repo, '--max-age', '1h'], 11)), ['time-in-future']);
    await write(1);
    await shipWrites(20);
    assert.equal(await countRestored(), 22);
    await pause(1100);
    tool(['snapshot', 'verify', ...repo, '--max-age', '1s'], 10);
  });

  it('goes by no time of a clock that is 40 s behind, and shows its shipper, also while that waits', async () => {
    await start();
    const shipper = follow({ env: shiftClock(-40_000) });
    const examine = (code: number) => tool(['doctor', ...repo], code).data.protection;
    const ship = async (count: number): Promise<void> => {
      await write(count);
      const index = await store.appliedIndex();
      await until(
        'the lease',
        async () => (await readLease(new DirectoryStore(at('repo'))))?.shipped?.index === index,
        60_000,
      );
      await pause(2500);
    };
    await shipper.event('snapshot');
    await ship(10);
    const before = ['--before', new Date().toISOString()];
    await ship(22);
    const { error, next } = preview(before, 4);
    assert.equal(error?.rule, 'clock-in-doubt');
    const counts = [];
    for (const line of next) counts.push(await countRestored(.../--until \d+/.exec(line)![0].split(' ')));
    assert.deepEqual(counts, [10, 32]);
    for (const words of [
      ['inspect', 'keys'],
      ['snapshot', 'rehearse'],
    ])
      assert.equal(tool([...words, ...repo, ...before], 4).error?.rule, 'clock-in-doubt');
    assert.match(JSON.stringify(examine(0).checks), /about 4\d s behind that of the servers/);

    await trio.kill('n1');
    await until('the note', async () => (await readLease(new DirectoryStore(at('repo'))))?.waiting, 60_000);
    assert.match(examine(3).checks[0].detail, /The shipper on \S+ runs, and waits/);
    await shipper.interrupt();
    assert.match(examine(3).checks[0].detail, /no shipper is running/);
  });

  it('lets a standby take over from a shipper whose member was set aside after a restore to an early entry', async () => {
    await start();
    const [client = 0, peer = 0] = await freePorts(2);
    const words = ['--endpoint', `${trio.endpoints[0]},http://127.0.0.1:${client}`];
    const first = follow({ words: ['--standby'] }, { ...store, words });
    await first.event('snapshot');
    await write(20);
    const early = ['--until', String(await store.appliedIndex())];
    await write(60);
    await first.catchUp();
    await trio.kill('n1', { wipe: true });
    tool([
      'snapshot',
      'restore',
      ...repo,
      ...early,
      '--into',
      at('n2'),
      '--name',
      'n2',
      '--address',
      trio.peerUrl('n1'),
      '--execute',
    ]);
    const server = await startEtcd({ binary: ETCD, dataDir: at('n2'), name: 'n2', ports: { client, peer } });
    try {
      const api = new EtcdApi(server.clientUrl);
      await write(5, api);
      const moved = { ...store, words, directories: [at('n2')], appliedIndex: () => api.appliedIndex() };
      assert.equal((await follow({ words: ['--standby'] }, moved).event('snapshot')).reason, 'restored');
      assert.deepEqual(rules(preview()), ['history-replaced']);
      assert.equal(await countRestored(), 25);
    } finally {
      await server.kill();
    }
  });

  it('follows a cluster that etcdutl has restored from the snapshot of other members', async () => {
    await start(['x1']);
    await write(5);
    const other = trio;
    try {
      tool(['snapshot', 'save', '-o', path.join(other.root, 'other.db'), ...store.words]);
      await start();
      await trio.kill('n1', { wipe: true });
      const member = ['--name', 'n1', '--initial-cluster', `n1=${trio.peerUrl('n1')}`];
      const words = ['--data-dir', at('n1'), ...member, '--initial-advertise-peer-urls', trio.peerUrl('n1')];
      const etcdutl = path.join(path.dirname(ETCD), 'etcdutl');
      execFileSync(etcdutl, ['snapshot', 'restore', path.join(other.root, 'other.db'), ...words], { stdio: 'pipe' });
    } finally {
      await other.end();
    }
    await trio.run('n1', '3.5');
    written = 5;
    await shipWrites(3);
    assert.equal(await countRestored(), 8);
  });

  it('waits at its start for a server that is down or slow, and reports no fresh backup meanwhile', async () => {
    await start();
    await write(1);
    await trio.kill('n1');
    const proxy = await TcpProxy.open(() => trio.ports[0]!.client);
    proxy.delayMs = 900;
    try {
      const [address, words] = [`127.0.0.1:${(await freePorts(1))[0]}`, ['--endpoint', proxy.address]];
      const limited = new RunningCli(['snapshot', 'follow', at('n1'), ...repo, ...store.words, '--timeout', '5s']);
      assert.equal(await limited.ended, 6);
      const shipper = follow({ words: ['--metrics', address] }, { ...store, words });
      await shipper.event('problem');
      const metrics = await (await fetch(`http://${address}/metrics`)).text();
      assert.match(metrics, /^raft_backup_complete_timestamp_seconds\S* 0$/m);
      assert.match(metrics, /^raft_backup_lag_seconds\S* \d{10}/m);
      await trio.run('n1', '3.5');
      await shipper.event('snapshot');
    } finally {
      await proxy.close();
    }
  });
});
