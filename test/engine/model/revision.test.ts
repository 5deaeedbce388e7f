import assert from 'node:assert/strict';
import { chooseRevision, DEFAULT_BUMP, type RevisionFacts } from '../../../src/engine/model/revision.ts';

const NOW = Date.parse('2027-01-05T03:00:00Z');
const choose = (facts: Partial<RevisionFacts>): number =>
  chooseRevision({ own: 500, known: [], nowMs: NOW, by: null, ...facts });

describe('the revision after a recovery', () => {
  it('rises with each restore of one snapshot at 50,000 writes a second, whether or not anything is left that shows it', () => {
    for (let lost = 0; lost < 16; lost++) {
      let [seen, nowMs] = [500, NOW];
      for (const [round, seconds] of [5, 3, 86_400, 10].entries()) {
        const revision = choose({ known: lost & (1 << round) ? [] : [seen], nowMs });
        assert.ok(revision > seen, `restore ${round} of ${lost.toString(2)}`);
        [seen, nowMs] = [revision + seconds * 50_000, nowMs + seconds * 1000];
      }
    }
  });

  it('stays far above what is known if the clock is wrong', () => {
    const seen = choose({}) + 26;
    for (const nowMs of [NOW, NOW - 86_400_000, 0, -1, Number.NaN, Date.parse('9999-01-01')])
      assert.equal(choose({ known: [3, seen], nowMs }), seen + DEFAULT_BUMP);
    assert.equal(choose({ nowMs: 0 }), 500 + DEFAULT_BUMP);
  });

  it('follows the clock for a thousand years, with room for more writes', () => {
    const [early, late] = ['3026-01-01', '3027-01-01'].map((day) => choose({ nowMs: Date.parse(day) }));
    assert.ok(late! > early! && Number.isSafeInteger(late! + 1e15));
  });

  it('adds the amount that was asked for, and to the highest known revision if it would otherwise go back', () => {
    assert.equal(choose({ by: 1000, known: [700] }), 1500);
    assert.equal(choose({ by: 1000, known: [1500] }), 2500);
  });

  it('ignores numbers that only damage can give, and refuses a result that is not exact', () => {
    assert.equal(choose({ known: [2 ** 62, Number.NaN] }), choose({}));
    assert.throws(() => choose({ by: Number.MAX_SAFE_INTEGER }), { rule: 'bump-out-of-range' });
    assert.throws(() => choose({ own: Number.MAX_SAFE_INTEGER }), { rule: 'bump-out-of-range' });
  });
});
