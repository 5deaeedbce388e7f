import assert from 'node:assert/strict';
import { Backlog } from '../../../../src/engine/raft/telemetry/vitals.ts';

describe('the backlog of a member', () => {
  it('is as old as its oldest entry, and forgets what a deposed leader announced', () => {
    let nowMs = 0;
    const backlog = new Backlog(() => nowMs);
    const secondLater = (known: number, applied: number): number => {
      nowMs += 1000;
      backlog.update(known, applied);
      return backlog.ageMs;
    };
    assert.deepEqual(
      [secondLater(5, 0), secondLater(9, 4), secondLater(9, 5), secondLater(9, 6)],
      [0, 1000, 1000, 2000],
    );
    backlog.cutAt(6);
    assert.equal(secondLater(6, 6), 0);
  });
});
