import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { MembershipChangeReport } from '../../../src/cli/cluster/membership-command.ts';
import type { LiveCluster } from '../../../src/engine/live/cluster.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import { LAB_CA, LAB_CLIENT, labPaths } from '../../../src/engine/workflows/lab/lab-file.ts';
import { cli, TestLab, until } from '../../helpers/lab.ts';
import { connect, leaderOf, list, live, ruleOf, settled, started, WatchedLab } from '../../helpers/live-lab.ts';
import { ensureBuilt } from '../../helpers/cli.ts';

describe('membership changes that are refused', function () {
  this.timeout(600_000);
  const watched = new WatchedLab();
  let lab: TestLab;
  before(async () => {
    await watched.start();
    lab = watched.lab;
  });
  after(() => watched.end());

  it('asks for the id of a cluster that is no practice cluster before no margin is left, and never prompts off a terminal', async () => {
    const { clusterId } = await list(lab);
    const at = [
      '--endpoint',
      lab.connection.endpoints.join(','),
      '--cacert',
      labPaths.certificate(lab.dir, LAB_CA),
      '--cert',
      labPaths.certificate(lab.dir, LAB_CLIENT),
      '--key',
      labPaths.key(lab.dir, LAB_CLIENT),
    ];
    const preview = await cli<MembershipChangeReport>('member', 'remove', 'n3', ...at, '--json');
    assert.deepEqual(
      [preview.code, preview.envelope.data.state, preview.envelope.data.after.failuresTolerated],
      [0, 'preview', 0],
    );
    assert.match(preview.envelope.next[0] ?? '', new RegExp(`--execute --confirm ${clusterId.slice(0, 8)}$`));
    const unconfirmed = await cli('member', 'remove', 'n3', ...at, '--execute', '--json');
    assert.deepEqual(
      [unconfirmed.code, unconfirmed.envelope.error?.hint.endsWith(`--confirm ${clusterId.slice(0, 8)}`)],
      [2, true],
    );
    assert.equal(
      ruleOf(await cli('member', 'remove', 'n3', ...at, '--execute', '--confirm', 'another-cluster', '--json')),
      'confirm-mismatch',
    );
    // A busy machine may have elected anew since: who leads is asked right before.
    const { members, leader } = await list(lab);
    assert.equal(members.length, 3);
    assert.equal(
      (await live<{ state: string }>(lab, 0, 'leader', 'stepdown', '--to', leader ?? '')).envelope.data.state,
      'already',
    );
  });

  it('refuses with exit 4 and its rule what would cost the majority, and a learner that lags', async () => {
    const { leader, members } = await list(lab);
    const [victim, other] = members.map((member) => member.id).filter((member) => member !== leader);
    // A learner that was never started lags for ever.
    const partial = (
      await live<MembershipChangeReport>(lab, 8, 'member', 'add', 'n6', '127.0.0.1:9', '--execute', '--timeout', '2s')
    ).envelope;
    assert.deepEqual(
      [partial.data.state, partial.data.changed, partial.data.steps.map((step) => step.status)],
      ['partial', true, ['done', 'failed']],
    );
    assert.match(partial.next[0] ?? '', /member wait n6 /);
    assert.equal(
      ruleOf(await live(lab, 4, 'member', 'promote', 'n6', '--execute', '--timeout', '3s')),
      'learner-lagging',
    );
    assert.equal((await live(lab, 6, 'member', 'wait', 'n6', '--timeout', '1s')).envelope.error?.code, 'UNREACHABLE');
    await live(lab, 0, 'member', 'remove', 'n6', '--execute');
    assert.equal(ruleOf(await live(lab, 4, 'member', 'add', 'n6', '127.0.0.1:9', '--execute')), 'id-reused');
    await lab.order({ kind: 'kill', ids: [victim ?? ''], signal: 'SIGKILL' });
    await until('the dead member to show', async () => (await cli('member', 'list', '--lab', lab.dir)).code === 3);
    assert.equal(ruleOf(await live(lab, 4, 'member', 'remove', other ?? '', '--execute')), 'margin-lost');
    // A dead member is removed before its successor comes.
    const n7 = (await started(lab, 'n7')).address;
    const replaced = (
      await live<MembershipChangeReport>(
        lab,
        0,
        'member',
        'replace',
        victim ?? '',
        'n7',
        n7,
        '--execute',
        '--case',
        path.join(lab.root, 'case'),
      )
    ).envelope.data;
    assert.deepEqual(
      replaced.steps.map((step) => `${step.id} ${step.status}`),
      [`remove ${victim} done`, 'add-learner n7 done', 'wait n7 done', 'promote n7 done'],
    );
    assert.equal((await list(lab)).failuresTolerated, 1);
  });

  it('without a majority reads what a member has, and says of everything else that it did not happen', async () => {
    await live(lab, 0, 'kv', 'put', 'kept', 'here');
    const { members } = await list(lab);
    await settled(lab);
    const victims = members.map((member) => member.id).slice(0, 2);
    await lab.order({ kind: 'kill', ids: victims, signal: 'SIGKILL' });
    await until('the leader to be forgotten', async () => (await cli('leader', 'show', '--lab', lab.dir)).code === 6);
    assert.equal(
      (await live<{ value: string }>(lab, 0, 'kv', 'get', 'kept', '--consistency', 'stale')).envelope.data.value,
      'here',
    );
    assert.equal(
      ruleOf(
        await live(
          lab,
          4,
          'kv',
          'get',
          'kept',
          '--consistency',
          'follower',
          '--max-staleness',
          '200ms',
          '--timeout',
          '1s',
        ),
      ),
      'too-stale',
    );
    await live(lab, 6, 'kv', 'get', 'kept', '--timeout', '1s');
    assert.match(
      (await live(lab, 6, 'kv', 'put', 'kept', 'lost', '--timeout', '1s')).envelope.error?.message ?? '',
      /did not take effect/,
    );
    assert.deepEqual(
      (await live(lab, 6, 'member', 'list')).envelope.findings.map((finding) => finding.rule),
      ['no-leader', 'member-down', 'member-down'],
    );
    assert.equal(ruleOf(await live(lab, 4, 'member', 'remove', victims[0] ?? '', '--execute')), 'no-leader');
    const log = path.join(lab.root, 'wait.log');
    const waiting = watched.watching('member', 'wait', victims[0] ?? '', '--log-file', log);
    await until('it to wait', () => fs.existsSync(log));
    assert.equal(await waiting.interrupt(), 5);
    for (const id of victims) await lab.order({ kind: 'start', id });
    for (const id of victims) await live(lab, 0, 'member', 'wait', id);
    assert.equal((await live<{ value: string }>(lab, 0, 'kv', 'get', 'kept')).envelope.data.value, 'here');
  });
});

describe('live commands on a cluster with calm timing', function () {
  this.timeout(600_000);

  it('refuses a second change while one is pending, with exit 4', async () => {
    ensureBuilt();
    const lab = await TestLab.up(3, '--timing', 'calm');
    let cluster: LiveCluster | undefined;
    try {
      const leader = await leaderOf(lab);
      const others = lab.connection.members.map((member) => member.id).filter((member) => member !== leader);
      cluster = await connect(lab);
      // Followers that hear their leader, and whose answers to appends are held, keep a change appended and
      // uncommitted.
      for (const id of others)
        await lab.order({ kind: 'faults', id, faults: { messages: [{ kinds: ['append-reply'], action: 'hold' }] } });
      const first = cluster.changeMembership(
        { kind: 'add-learner', id: 'n8', name: 'n8', address: '127.0.0.1:8' },
        { changeId: 'first', expectedIndex: null, timeoutMs: 300_000 },
      );
      first.catch(() => undefined);
      await until(
        'the pending change to show',
        async () =>
          (await cli<MemberList>('member', 'list', '--lab', lab.dir, '--json')).envelope.data.pendingChange !== null,
      );
      assert.equal(
        ruleOf(await live(lab, 4, 'member', 'add', 'n9', '127.0.0.1:9', '--execute', '--no-wait')),
        'change-pending',
      );
      await lab.order({ kind: 'heal' });
      await first;
      await live(lab, 0, 'member', 'add', 'n9', '127.0.0.1:9', '--execute', '--no-wait');
    } finally {
      await cluster?.close();
      await lab.end();
    }
  });
});
