import assert from 'node:assert/strict';
import { UnreachableError } from '../../../../src/engine/errors.ts';
import { warnOfFailedVoters } from '../../../../src/engine/workflows/membership/failed-voters.ts';

// The cluster is a stand-in. test/hosts/campaigns/failed-stories.test.ts switches a real host off.
describe('the last look after a change of the members', () => {
  const voter = (id: string, healthy: boolean) => ({ id, name: `n${id}`, role: 'voter', healthy });
  const plan: any = {
    members: [voter('1', true), voter('2', true), voter('3', true), voter('4', false)],
    steps: [{ target: '3' }],
  };
  const members = [voter('1', false), voter('2', true), voter('3', false), voter('4', false)];

  /** After the given answers, the cluster gives none. */
  async function look(isDone: boolean, ...answers: (object | null)[]): Promise<string[]> {
    let nowMs = 0;
    const clock = { nowMs: () => nowMs, pause: async (ms: number) => void (nowMs += ms) };
    const memberList = async (): Promise<any> =>
      answers.shift() ?? Promise.reject(new UnreachableError('no answer', 'Try again'));
    const found = await warnOfFailedVoters({ memberList }, plan, isDone, clock);
    return found.map(({ rule, message }) => /n\d/.exec(message)?.[0] ?? rule);
  }

  it('waits for an answer with a leader', async () => {
    assert.deepEqual(await look(true, null, { leader: null, members }, { leader: '2', members }), ['n1', 'n3', 'n4']);
  });

  it('names a member that the cluster has dropped, and not the one that was to be removed', async () => {
    assert.deepEqual(await look(true, { leader: '2', members: [voter('2', true)] }), ['n1']);
  });

  it('waits for the voters to report to a new leader, and says so if one has not', async () => {
    const early = { leader: '2', members: [{ ...voter('1', false), isUnknown: true }, voter('2', true)] };
    assert.deepEqual(await look(true, early, early, { leader: '2', members: members.slice(0, 2) }), ['n1']);
    assert.deepEqual(await look(true, early), ['voters-unchecked']);
  });

  it('says so if no leader answers', async () => {
    assert.deepEqual(await look(true), ['voters-unchecked']);
  });

  it('names only the voters that have failed beside a change that has stopped', async () => {
    assert.deepEqual(await look(false, { leader: '2', members }), ['n1']);
    assert.deepEqual(await look(false), []);
  });
});
