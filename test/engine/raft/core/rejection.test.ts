import assert from 'node:assert/strict';
import { statusOf } from '../../../../src/engine/raft/core/status.ts';
import { hear, last, leaderWith } from '../../../helpers/lone-member.ts';

describe('core: rejections', () => {
  it('reports the last append that a member refused', () => {
    const leader = leaderWith([1, 1, 1]);
    const rejection = () => statusOf(leader.state).members.find(({ id }) => id === 'b')?.rejection;
    assert.equal(rejection(), undefined);
    const { term, number, prev } = last(leader, 'append', 'b');
    const result = { kind: 'conflict', conflictTerm: null, firstIndex: 2, lastIndex: 1 } as const;
    hear(leader, { kind: 'append-reply', from: 'b', to: leader.id, term, number, incarnation: 1, result });
    assert.deepEqual(rejection(), { index: prev.index, conflictTerm: null, lastIndex: 1, ageTicks: 0 });
  });
});
