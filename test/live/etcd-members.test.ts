import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import type { MembershipChangeReport } from '../../src/cli/cluster/membership-command.ts';
import type { MemberList } from '../../src/engine/live/member-list.ts';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { BUILT_PROGRAM, ensureBuilt, type Envelope, type Ran, runCli, runJson } from '../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../helpers/etcd-binaries.ts';
import { etcdctl } from '../helpers/etcd-server.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { skipWithout } from '../helpers/skip-without.ts';

describe('live: members of etcd that died, came back empty or moved', function () {
  this.timeout(180_000);
  let trio: EtcdTrio;

  before(function () {
    skipWithout(this, etcdBinariesMissing());
    ensureBuilt();
  });
  afterEach(() => trio?.end());

  function member<T>(...words: string[]): Ran & { envelope: Envelope<T> } {
    return runJson<T>(['member', ...words, '--endpoint', trio.endpoints.slice(0, 2).join(',')], { members: 'own' });
  }

  const confirmed = (): string[] => ['--execute', '--confirm', member<MemberList>('list').envelope.data.clusterId];

  it('a voter whose disk is lost is not added again, and comes back under its name and address', async () => {
    trio = await EtcdTrio.start('3.5');
    const [stranger] = member('add', 'n4', 'http://n4.invalid:2380').envelope.findings;
    assert.match(stranger?.message ?? '', /^n4 cannot reach n\d at http:\/\/127\.0\.0\.1:\d+: that is its own host$/);
    assert.deepEqual(member('add', 'n4', 'http://127.0.0.1:1234').envelope.findings, []);
    await trio.kill('n3', { wipe: true });
    const url = trio.peerUrl('n3');
    const refused = member('add', 'n3', url).envelope.error;
    assert.match(refused?.message ?? '', /^ran-before: n3 is a voter already and has run before/);
    assert.match(refused?.hint ?? '', /raft-inspector member replace n3 n3 http/);

    const preview = member<MembershipChangeReport>('replace', 'n3', 'n3', url).envelope.data;
    assert.deepEqual(
      preview.steps.map(({ id }) => id.replace(/ [0-9a-f]{13,16}$/, ' <id>')),
      ['remove <id>', 'add-learner n3', 'wait n3', 'promote n3'],
    );
    const screen = runCli(['member', 'replace', 'n3', 'n3', url, ...trio.words], { members: 'own' }).stdout;
    assert.match(screen, /Start it on the host of n3:\n.*Keep any earlier member there from starting/);
    assert.match(screen, /^ +--initial-cluster=n\d=.*n3=http\S+\n +--initial-cluster-state=existing\n.*/m);
    assert.match(screen.replaceAll(/\s+/g, ' '), /These are guesses: the data directory, the client port/);
    // The server is started as soon as the cluster takes it.
    const starting = (async (): Promise<void> => {
      const hasLearner = (): boolean =>
        member<MemberList>('list').envelope.data.members.some(({ role }) => role === 'learner');
      while (!hasLearner()) await new Promise((resolve) => setTimeout(resolve, 50));
      await trio.run('n3', '3.5', { state: 'existing', awaitLeader: false });
    })();
    const words = ['member', 'replace', 'n3', 'n3', url, '--endpoint', trio.endpoints[0] ?? '', ...confirmed()];
    const code = await new Promise((resolve) =>
      spawn(BUILT_PROGRAM[0], [...BUILT_PROGRAM.slice(1), ...words, '--case', trio.root], { stdio: 'ignore' }).once(
        'exit',
        resolve,
      ),
    );
    await starting;
    assert.equal(code, 0);
    const list = member<MemberList>('list');
    assert.deepEqual([list.code, list.envelope.data.members.filter(({ role }) => role === 'voter').length], [0, 3]);
    const again = member<MembershipChangeReport>('replace', 'n3', 'n3', url).envelope.data;
    assert.equal(again.state, 'already');
  });

  it('a new member beside a dead one: says to replace it', async () => {
    trio = await EtcdTrio.start('3.4');
    await trio.kill('n3');
    const { code, envelope } = member('add', 'n4', 'http://127.0.0.1:1234', ...confirmed());
    assert.equal(code, 4);
    assert.match(envelope.error?.message ?? '', /^member-down: add n4: etcd takes no new member while n3 is down/);
    assert.match(envelope.error?.hint ?? '', /member replace n3 n4 http:\/\/127\.0\.0\.1:1234/);
  });

  it('an alarm is part of how the cluster stands', async () => {
    trio = await EtcdTrio.start('3.5', ['--quota-backend-bytes', '100000']);
    const value = 'x'.repeat(20_000);
    for (let at = 0; at < 20; at += 1) {
      try {
        etcdctl(trio.endpoints, ['put', `k${at}`, value], etcdBinaries('3.5'));
      } catch {
        break; // it is full
      }
    }
    const { code, envelope } = member<MemberList>('list');
    assert.equal(code, 3);
    assert.match(envelope.data.alarms?.[0] ?? '', /^no space left, raised by n\d$/);
    assert.equal(envelope.findings[0]?.rule, 'alarm');

    const doctor = (...words: string[]) =>
      runJson<{ state: string; steps: { id: string }[] }>(['doctor', '--endpoint', trio.endpoints[0] ?? '', ...words], {
        members: 'own',
      });
    const seen = doctor();
    const leader = envelope.data.members.find(({ isLeader }) => isLeader)?.name ?? '';
    assert.deepEqual([seen.code, seen.envelope.data.state], [3, 'ill']);
    assert.deepEqual(
      seen.envelope.data.steps.slice(-2).map(({ id }) => id),
      [`defragment ${leader}`, 'end-alarm'],
    );
    for (const key of Array.from({ length: 20 }, (_, at) => `k${at}`))
      etcdctl(trio.endpoints, ['del', key], etcdBinaries('3.5'));
    const cured = doctor('--execute', '--override', 'room-unknown');
    assert.equal(cured.code, 0, JSON.stringify(cured.envelope));
    assert.match(etcdctl(trio.endpoints, ['put', 'again', 'x'], etcdBinaries('3.5')), /OK/);
  });

  it('member update gives a member another peer address', async () => {
    trio = await EtcdTrio.start('3.5');
    const moved = member<MembershipChangeReport>('update', 'n3', 'http://127.0.0.1:23800', '--execute');
    assert.equal(moved.code, 0, JSON.stringify(moved.envelope));
    const { members } = member<MemberList>('list').envelope.data;
    assert.deepEqual(members.find(({ name }) => name === 'n3')?.addresses, ['http://127.0.0.1:23800']);
    assert.equal(member('update', 'n2', 'http://127.0.0.1:23800', '--execute').code, 4);
  });

  it('one whose first client address leads nowhere is well, and states agree while clients write', async () => {
    trio = await EtcdTrio.start('3.5');
    const [closed = 0] = await freePorts(1);
    await trio.kill('n3');
    const urls = `http://127.0.0.1:${closed},${trio.endpoints[2] ?? ''}`;
    await trio.run('n3', '3.5', { extra: ['--advertise-client-urls', urls] });
    const cluster = await openEtcdCluster({ endpoints: [trio.endpoints[0] ?? ''], clusterId: null, tls: null });
    let isOver = false;
    const writing = (async (): Promise<void> => {
      while (!isOver) await cluster.kv().put(Buffer.from('busy'), Buffer.from('x'), { timeoutMs: 5000 });
    })();
    try {
      const { members } = await cluster.memberList({ timeoutMs: 5000 });
      assert.deepEqual(
        members.map(({ healthy }) => healthy),
        [true, true, true],
      );
      for (let round = 0; round < 50; round += 1) {
        const hashes = (await cluster.stateHashes?.(null, { timeoutMs: 5000 })) ?? [];
        assert.deepEqual([hashes.length, new Set(hashes.map(({ hash }) => hash)).size], [3, 1]);
      }
    } finally {
      isOver = true;
      await writing;
      await cluster.close();
    }
  });
});
