import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UnreachableError } from '../../../src/engine/errors.ts';
import { OutcomeUnknownError } from '../../../src/engine/live/failures.ts';
import { waitForMember, runMembership, type MembershipReport } from '../../../src/engine/operations/members/run.ts';
import { type MembershipRequest, planMembership } from '../../../src/engine/operations/members/plan.ts';
import { MemberJournal, NO_JOURNAL } from '../../../src/engine/operations/members/step-journal.ts';
import { FakeCluster, listOf, member } from '../../helpers/fake-live-cluster.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';

const REPLACE: MembershipRequest = { kind: 'replace', old: 'n3', id: 'n4', name: 'n4', address: '127.0.0.1:7004' };
const three = () => new FakeCluster(listOf([member('n1'), member('n2'), member('n3')]));

function run(cluster: FakeCluster, request: MembershipRequest, timeoutMs = 10_000): Promise<MembershipReport> {
  return runMembership(cluster, planMembership(request, cluster.list), {
    timeoutMs,
    journal: NO_JOURNAL,
    ...cluster.time,
  });
}

describe('runs of membership changes', () => {
  it('takes the steps of a replacement in order, each once', async () => {
    const cluster = three();
    const { steps, failure } = await run(cluster, REPLACE);
    assert.equal(failure, null);
    assert.deepEqual(
      steps.map((step) => `${step.id} ${step.status}`),
      ['add-learner n4 done', 'wait n4 done', 'promote n4 done', 'remove n3 done'],
    );
    assert.deepEqual(
      cluster.asked.map((value) => value.change.kind),
      ['add-learner', 'promote', 'remove'],
    );
    assert.deepEqual(
      cluster.list.members.map((member) => member.id),
      ['n1', 'n2', 'n4'],
    );
  });

  it('a lost answer is asked for again under the same id, and nothing is done twice', async () => {
    const cluster = three();
    cluster.faults.push((change) => {
      cluster.take(change, cluster.asked.at(-1)?.changeId ?? '');
      throw new OutcomeUnknownError('lost', '');
    });
    const { failure } = await run(cluster, { kind: 'add', id: 'n4', name: 'n4', address: '127.0.0.1:7004' });
    assert.equal(failure, null);
    assert.equal(cluster.asked.length, 2);
    assert.equal(cluster.asked[0]?.changeId, cluster.asked[1]?.changeId);
    assert.equal(cluster.list.members.filter((member) => member.id === 'n4').length, 1);
  });

  it('ends at the first refusal; what was done stays done, and the next run goes on there', async () => {
    const cluster = three();
    cluster.faults.push(
      () => undefined,
      () => {
        throw new RefusedError('margin-lost', 'no majority', '');
      },
    );
    const first = await run(cluster, REPLACE);
    assert.ok(first.failure instanceof RefusedError);
    assert.deepEqual(
      first.steps.map((step) => step.status),
      ['done', 'done', 'failed', 'not-started'],
    );
    const second = await run(cluster, REPLACE);
    assert.equal(second.failure, null);
    assert.deepEqual(
      second.steps.map((step) => step.status),
      ['already', 'done', 'done', 'done'],
    );
    assert.equal(cluster.asked.filter((value) => value.change.kind === 'add-learner').length, 1);
  });

  it('waits out a leader that is new or hands over first, and a learner that is a few entries behind', async () => {
    const cluster = new FakeCluster(
      listOf([member('n1'), member('n2'), member('n3'), member('n4', { role: 'learner', lag: 3 })]),
    );
    const fail = (error: Error) => () => {
      throw error;
    };
    cluster.faults.push(
      fail(new UnreachableError('the leader handed over before its removal', '')),
      fail(new RefusedError('learner-lagging', 'behind', '')),
    );
    assert.equal((await run(cluster, { kind: 'promote', id: 'n4' })).failure, null);
    assert.equal(cluster.asked.length, 3);
  });

  it('believes for a while what it has just seen caught up, when a new leader does not know it yet', async () => {
    const cluster = three();
    const lagging = (): never => {
      throw new RefusedError('learner-lagging', 'n4 stores entries up to 0', '');
    };
    cluster.faults.push(() => undefined, lagging, lagging);
    // As a leader that was elected in between shows it: not heard of yet.
    cluster.onLook = (list) =>
      cluster.asked.length < 2
        ? list
        : {
            ...list,
            members: list.members.map((member) =>
              member.id === 'n4' ? { ...member, matchIndex: 0, lag: 2046 } : member,
            ),
          };
    const { steps, failure } = await run(cluster, REPLACE);
    assert.equal(failure, null);
    assert.deepEqual(
      steps.map((step) => step.status),
      ['done', 'done', 'done', 'done'],
    );
    const forGood = three();
    forGood.faults.push(() => undefined, ...Array.from({ length: 100 }, () => lagging));
    forGood.onLook = (list) =>
      forGood.asked.length < 2
        ? list
        : {
            ...list,
            members: list.members.map((member) =>
              member.id === 'n4' ? { ...member, matchIndex: 0, lag: 2046 } : member,
            ),
          };
    const stuck = await run(forGood, REPLACE, 60_000);
    assert.ok(stuck.failure instanceof RefusedError && stuck.failure.rule === 'learner-lagging');
    assert.ok(forGood.nowMs < 15_000, `not for ever: ${forGood.nowMs} ms`);
  });

  it('does not wait for a learner that is far behind or down', async () => {
    for (const learner of [{ lag: 50_000 }, { healthy: false, lag: null }]) {
      const cluster = new FakeCluster(
        listOf([member('n1'), member('n2'), member('n3'), member('n4', { role: 'learner', ...learner })]),
      );
      cluster.faults.push(() => {
        throw new RefusedError('learner-lagging', 'behind', '');
      });
      const { failure } = await run(cluster, { kind: 'promote', id: 'n4' });
      assert.ok(failure instanceof RefusedError && failure.rule === 'learner-lagging');
      assert.equal(cluster.asked.length, 1);
    }
  });

  it('stops when its journal cannot be written, and still reports the step that is done', async () => {
    const cluster = three();
    const full = new Error('the disk is full');
    const journal = { ...NO_JOURNAL, ended: () => assert.fail(full) };
    const plan = planMembership(REPLACE, cluster.list);
    const { steps, failure } = await runMembership(cluster, plan, { timeoutMs: 5000, journal, ...cluster.time });
    assert.equal(failure, full);
    assert.equal(steps[0]?.status, 'done');
    assert.equal(steps[1]?.status, 'not-started');
  });

  it('keeps a journal: a line before and after each step, made durable, appended to by the next run', async () => {
    const directory = temporaryDirectory('raft-inspector-journal-');
    const file = path.join(directory, 'case', 'replace.ndjson');
    const cluster = three();
    for (let round = 0; round < 2; round += 1) {
      const journal = new MemberJournal({ found: {} }, 'id');
      journal.keepIn(file);
      journal.begin({ command: 'member replace n3 n4' });
      await runMembership(cluster, planMembership(REPLACE, cluster.list), {
        timeoutMs: 5000,
        journal,
        ...cluster.time,
      });
      journal.close();
    }
    const lines = fs
      .readFileSync(file, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      lines.map((line) => `${line.event} ${line.step ?? ''}`.trim()),
      [
        'run',
        ...['add-learner n4', 'wait n4', 'promote n4', 'remove n3'].flatMap((step) => [
          `started ${step}`,
          `ended ${step}`,
        ]),
        'run',
      ],
    );
    fs.rmSync(directory, { recursive: true });
  });
});

describe('waiting for a member', () => {
  it('waits for what was committed when it began, not for an end that runs ahead', async () => {
    const cluster = new FakeCluster(
      listOf([member('n1'), member('n2'), member('n4', { role: 'learner', matchIndex: 0 })]),
    );
    let looks = 0;
    cluster.onLook = (list) => {
      looks += 1;
      return {
        ...list,
        commitIndex: list.commitIndex + 50,
        members: list.members.map((member) => (member.id === 'n4' ? { ...member, matchIndex: looks * 40 } : member)),
      };
    };
    const { member: found } = await waitForMember(cluster, 'n4', { timeoutMs: 5000, ...cluster.time });
    assert.ok((found.matchIndex ?? 0) >= 150);
    assert.ok((found.matchIndex ?? 0) < cluster.list.commitIndex);
  });

  it('gives up with exit 6 and says how far it is; a stranger is refused', async () => {
    const cluster = new FakeCluster(
      listOf([member('n1'), member('n2'), member('n4', { role: 'learner', matchIndex: 7 })]),
    );
    await assert.rejects(
      waitForMember(cluster, 'n4', { timeoutMs: 1000, ...cluster.time }),
      (error) => error instanceof UnreachableError && /up to 7, and has to reach 100/.test(error.message),
    );
    await assert.rejects(
      waitForMember(cluster, 'n9', { timeoutMs: 1000, ...cluster.time }),
      (error) => error instanceof RefusedError && error.rule === 'unknown-member',
    );
  });

  it('waits for an etcd member that has not started, whose name nobody knows yet', async () => {
    const added = member('b7', { name: '', hasStarted: false, role: 'learner', healthy: false, matchIndex: null });
    const cluster = new FakeCluster(listOf([member('n1'), added]));
    let looks = 0;
    cluster.onLook = (list) =>
      (looks += 1) < 3 ? list : listOf([member('n1'), member('b7', { name: 'rack 3', role: 'learner' })]);
    const { member: found } = await waitForMember(cluster, 'rack 3', { timeoutMs: 5000, ...cluster.time });
    assert.equal(found.id, 'b7');
  });

  it('a server that gets its vote by itself is waited for until it has it', async () => {
    const cluster = new FakeCluster(listOf([member('s1'), member('s2', { role: 'learner' })]));
    Object.assign(cluster, { kind: 'consul' });
    await assert.rejects(waitForMember(cluster, 's2', { timeoutMs: 1000, ...cluster.time }), /it has no vote yet/);
    cluster.onLook = () => listOf([member('s1'), member('s2')]);
    assert.equal((await waitForMember(cluster, 's2', { timeoutMs: 1000, ...cluster.time })).member.role, 'voter');
  });
});
