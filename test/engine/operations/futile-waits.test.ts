import assert from 'node:assert/strict';
import { lagWatch, voteWatch } from '../../../src/engine/operations/members/futile-waits.ts';
import { member } from '../../helpers/fake-live-cluster.ts';

describe('the wait for a member', () => {
  /** One lag every 10 s. */
  const watch = (lags: (number | null)[]) => () => {
    const check = lagWatch(30_000);
    for (const [at, lag] of lags.entries()) check('c', member('c', { lag }), at * 10_000);
  };

  it('ends when its lag keeps growing', () => {
    assert.throws(watch([7940, 8400, 8900, 9400]), /c is not catching up: .* from 7940 to 9400 entries in 30 s/);
  });

  it('goes on while it gains, stands still, is close, or reports nothing', () => {
    for (const lags of [
      [9000, 9500, 8000, 8500, 7000],
      [900, 900, 900, 900],
      [1, 50, 100, 200],
      [null, null, null, 900],
    ])
      assert.doesNotThrow(watch(lags));
  });

  it('ends if the vote comes later than the time limit, and otherwise names a long delay', async () => {
    const explain = async (ms: number) => {
      const check = voteWatch({ promotionDelay: async () => ({ ms, setting: 'Delay', shorten: 'set' }) }, 600_000);
      const learner = member('c', { role: 'learner' });
      assert.equal(await check('c', learner, 0), null);
      return check('c', learner, 30_000);
    };
    await assert.rejects(explain(3_600_000), /only after 1 h 0 min of good health \(Delay\)/);
    assert.match(await explain(300_000), /after 5 min/);
    assert.equal(await explain(10_000), null);
  });
});
