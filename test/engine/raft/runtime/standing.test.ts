import assert from 'node:assert/strict';
import { LeadershipCertainty } from '../../../../src/engine/raft/runtime/driver.ts';
import { hear, leaderWith, tick } from '../../../helpers/lone-member.ts';
import { NO_TIMERS } from '../../../helpers/write-ahead.ts';

describe('standing of a leader', () => {
  it('is in doubt from the moment at which the newest answered round left: a voter may vote again at once', () => {
    const [member, standing] = [leaderWith([1]), new LeadershipCertainty()];
    const before = member.state;
    tick(member, 5);
    standing.stepped(before, member.state, { ...NO_TIMERS, nowMs: () => 1000 });
    const { term, lastRound: round } = member.state;
    hear(member, { kind: 'heartbeat-reply', from: 'b', to: 'a', term, round, incarnation: 1, durableIndex: 1 });
    assert.equal(standing.doubtMs(member.state, 1040), 40);
  });
});
