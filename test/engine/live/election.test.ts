import assert from 'node:assert/strict';
import { UnreachableError } from '../../../src/engine/errors.ts';
import { listAfterElection } from '../../../src/engine/cluster/election.ts';
import type { MemberList } from '../../../src/engine/live/member-list.ts';
import { down, listOf, member } from '../../helpers/fake-live-cluster.ts';
import { NoLeaderError } from '../../../src/engine/live/failures.ts';

/** Reads from a stand-in that gives these answers in turn and repeats the last one. Time is virtual. */
async function read(answers: (MemberList | Error)[], timeoutMs = 60_000) {
  let waitedMs = 0;
  const clock = { nowMs: () => waitedMs, pause: async (ms: number) => void (waitedMs += ms) };
  const memberList = async () => {
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer instanceof Error) throw answer;
    return answer as MemberList;
  };
  return { list: await listAfterElection({ memberList }, { timeoutMs }, clock), waitedMs };
}

describe('reading the members during an election', () => {
  const silence = new UnreachableError('no member answered', 'Try again');
  const two = [member('n1'), member('n2'), down('n3')];
  const one = [member('n1'), down('n2'), down('n3')];
  const [electing, elected] = [listOf(two, { leader: null }), listOf(two)];

  it('does not wait if there is a leader, or no majority that could elect one', async () => {
    for (const list of [elected, listOf(one, { leader: null })])
      assert.deepEqual(await read([list]), { list, waitedMs: 0 });
  });

  it('waits until the new leader has heard from the voters that run', async () => {
    assert.deepEqual(await read([electing, silence, listOf(one), elected]), { list: elected, waitedMs: 600 });
  });

  it('waits for servers that cannot list the members without a leader, but not if none answers', async () => {
    assert.equal((await read([new NoLeaderError('no leader', 'Try again'), listOf(one), elected])).list, elected);
    await assert.rejects(read([silence, elected]), silence);
  });

  it('waits briefly if the followers name a leader that does not answer', async () => {
    const orphaned = listOf(two, { leader: 'n3' });
    assert.equal((await read([orphaned, electing, elected])).list, elected);
    assert.deepEqual(await read([orphaned]), { list: orphaned, waitedMs: 2700 });
  });

  it('does not return an earlier list if the cluster has stopped answering', async () => {
    await assert.rejects(read([electing, listOf(one), silence]), silence);
  });

  it('gives up after ten seconds, or after half of a shorter timeout', async () => {
    assert.deepEqual(await read([electing]), { list: electing, waitedMs: 9900 });
    assert.deepEqual(await read([electing], 2000), { list: electing, waitedMs: 900 });
  });
});
