import assert from 'node:assert/strict';
import { FAST } from '../../../../src/engine/raft/core/settings.ts';
import { acknowledge, leaderWith, tick } from '../../../helpers/lone-member.ts';

describe('core: telling of a commit', () => {
  it('is done at once for a few lone writes, once a tick for a stream of them, and at once again after a pause', () => {
    const member = leaderWith([1]);
    const roundsOf = (run: () => void): number => {
      const before = member.state.lastRound;
      run();
      return member.state.lastRound - before;
    };
    const write = (meanwhile?: () => void): void => {
      member.give({
        kind: 'propose',
        proposals: [{ id: 1, kind: 'command', payload: new Uint8Array(1) }],
        wallClockMs: 0,
      });
      meanwhile?.();
      member.flushAll();
      acknowledge(member, 'b');
      assert.equal(member.state.commit, member.state.log.last);
    };
    acknowledge(member, 'b');
    assert.deepEqual(
      Array.from({ length: 10 }, () => roundsOf(write)),
      [1, 1, 1, 1, 1, 1, 1, 0, 0, 0],
    );
    assert.deepEqual(
      [1, 1].map((ticks) => roundsOf(() => tick(member, ticks))),
      [1, 0],
    );
    // While writes keep coming, their appends carry the commit index, and only the usual heartbeats are sent.
    const busy = (): void => {
      write();
      for (let n = 0; n < 2 * FAST.heartbeatTicks; n++) write(() => tick(member, 1));
    };
    assert.equal(roundsOf(busy), 2);
    tick(member, FAST.heartbeatTicks);
    assert.equal(roundsOf(write), 1);
  });
});
