import assert from 'node:assert/strict';
import { RefusedError } from '../../../src/engine/errors.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import { planMembership } from '../../../src/engine/operations/members/plan.ts';
import { runMembership } from '../../../src/engine/operations/members/run.ts';
import { NO_JOURNAL } from '../../../src/engine/operations/members/step-journal.ts';
import { setTimeLimit } from '../../../src/engine/system/time-limit.ts';
import { FakeCluster, listOf, member } from '../../helpers/fake-live-cluster.ts';

const ledBy = (leader: string, ...down: string[]): MemberList =>
  listOf(['n1', 'n2', 'n3'].map((id) => member(id, { isLeader: id === leader, healthy: !down.includes(id) })));

/** Removes a member of a cluster that n1 leads, and returns what the cluster was asked to do, in order. */
async function remove(id: string, onTransfer: (cluster: FakeCluster) => void, timeoutMs = 15_000): Promise<string[]> {
  const cluster = new FakeCluster(ledBy('n1'));
  const asked: string[] = [];
  cluster.onTransfer = (to) => {
    asked.push(`move to ${to}`);
    onTransfer(cluster);
  };
  cluster.faults.push((change) => void asked.push(`remove ${change.id} under ${cluster.list.leader}`));
  const plan = planMembership({ kind: 'remove', id }, cluster.list);
  const { failure } = await runMembership(cluster, plan, { timeoutMs, journal: NO_JOURNAL, ...cluster.time });
  return failure === null ? asked : [...asked, failure instanceof RefusedError ? failure.rule : failure.message];
}

const takeOver = (cluster: FakeCluster): void => void (cluster.list = ledBy('n2'));

describe('the removal of a leader, on a stand-in for a cluster', () => {
  afterEach(() => setTimeLimit(undefined));

  it('moves the leadership first', async () => {
    assert.deepEqual(await remove('n1', takeOver), ['move to n2', 'remove n1 under n2']);
  });

  it('leaves the leadership alone if a follower is removed', async () => {
    assert.deepEqual(await remove('n3', takeOver), ['remove n3 under n1']);
  });

  for (const rule of ['not-authorized', 'not-supported', 'transfer-timeout'] as const)
    it(`removes the leader anyway after the refusal ${rule}`, async () => {
      const refuse = (): never => {
        throw new RefusedError(rule, 'refused', '');
      };
      assert.equal((await remove('n1', refuse, 2000)).at(-1), 'remove n1 under n1');
    });

  it('waits until the new leader has heard from the others', async () => {
    const slowly = (cluster: FakeCluster): void => {
      cluster.onLook = () => ledBy('n2', cluster.nowMs < 5000 ? 'n3' : '');
    };
    assert.deepEqual(await remove('n1', slowly), ['move to n2', 'remove n1 under n2']);
  });

  it('refuses the removal if a voter that is needed fails during the move', async () => {
    const losing = (cluster: FakeCluster): void => void (cluster.list = ledBy('n2', 'n3'));
    assert.deepEqual(await remove('n1', losing), ['move to n2', 'margin-lost']);
  });

  it('refuses it also while the new leader calls the old one down', async () => {
    const losing = (cluster: FakeCluster): void => void (cluster.list = ledBy('n2', 'n1', 'n3'));
    assert.deepEqual(await remove('n1', losing), ['move to n2', 'margin-lost']);
  });

  it('does not spend a short --timeout on the move', async () => {
    setTimeLimit(10_000);
    assert.deepEqual(await remove('n1', takeOver), ['remove n1 under n1']);
  });
});
