import assert from 'node:assert/strict';
import { FAST } from '../../../../src/engine/raft/core/settings.ts';
import { hear, memberWith, tick } from '../../../helpers/lone-member.ts';

describe('core: the connection of a member ends', () => {
  function following(round = 1, member = memberWith([1])) {
    const news = { commit: 0, round, newest: 0, doubtMs: 0, hasAmnesia: false };
    hear(member, { kind: 'heartbeat', from: 'b', to: 'a', term: member.state.term, ...news });
    tick(member, 1);
    return member;
  }

  it('the first of the other voters stands soon after the shortest timeout, and never before', () => {
    const member = following();
    member.give({ kind: 'disconnected', from: 'b' });
    tick(member, FAST.electionMinTicks + 1);
    assert.equal(member.state.role, 'follower');
    tick(member, 1);
    assert.equal(member.state.role, 'pre-candidate');
  });

  it('changes nothing when it is not that of the leader, or the leader is heard again', () => {
    const member = following();
    const before = member.state;
    member.give({ kind: 'disconnected', from: 'c' });
    assert.deepEqual(member.state, before);
    member.give({ kind: 'disconnected', from: 'b' });
    assert.deepEqual(following(2, member).state, following(2, following()).state);
  });
});
