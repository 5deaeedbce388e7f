import assert from 'node:assert/strict';
import { parsePeriod } from '../../../src/engine/model/retention-period.ts';

const DAY_MS = 86_400_000;

describe('the period of a retention', () => {
  it('has weeks, and the longest months and years', () => {
    const days = ['36h', '7d', '2w', '6mo', '1y', '1y1mo1w1d'].map((text) => parsePeriod(text) / DAY_MS);
    assert.deepEqual(days, [1.5, 7, 14, 186, 366, 405]);
    assert.deepEqual(['1h30min', '360s', '250ms'].map(parsePeriod), [5_400_000, 360_000, 250]);
  });

  it('refuses a bare m anywhere, and offers both meanings', () => {
    for (const [text, months, minutes] of [
      ['6m', '6mo', '6min'],
      ['1M', '1mo', '1min'],
      ['1h30m', '1h30mo', '1h30min'],
      ['2y5m7d3h', '2y5mo7d3h', '2y5min7d3h'],
    ] as const)
      assert.throws(() => parsePeriod(text), { hint: `Write ${months} for months, or ${minutes} for minutes` });
  });

  it('refuses everything else', () => {
    for (const text of ['', '7', 'm', '-1d', '7 d', '6months', '1d ', `${'9'.repeat(30)}y`])
      assert.throws(() => parsePeriod(text), /is not a period/, text);
  });
});
