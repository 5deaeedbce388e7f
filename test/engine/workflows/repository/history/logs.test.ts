import assert from 'node:assert/strict';
import {
  findReach,
  fitsLog,
  isExpired,
  LogSummary,
} from '../../../../../src/engine/workflows/repository/history/logs.ts';
import type { Segment } from '../../../../../src/engine/workflows/repository/segment.ts';
import { begun, logOf } from './described.ts';

/** Takes segments such as `1-10`, and returns the spans in the same form. */
function summarize(segments: string, cuts: number[] = [], expiredBefore = 0) {
  const summary = new LogSummary(cuts, { snapshots: [], logs: { h: expiredBefore } });
  for (const [first, index] of segments.split(' ').map((each) => each.split('-').map(Number)))
    summary.add({ history: 'h', first, tip: { index, term: 2 }, atMs: 0 } as Segment);
  const { spans, tips } = summary.logs[0]!;
  return {
    spans: spans.map(({ first, tip }) => `${first}-${tip.index}`).join(' '),
    tips: tips.map(({ index }) => index),
  };
}

describe('the summary of a described log', () => {
  const PLAIN = '1-10 11-20 21-30 31-40 41-50 51-60';

  it('joins segments that follow each other, and remembers the last four ends', () => {
    assert.deepEqual(summarize(PLAIN), { spans: '1-10 11-60', tips: [30, 40, 50, 60] });
  });

  it('never joins across a missing entry', () => {
    assert.equal(summarize('1-10 11-20 22-30 31-40 41-50').spans, '1-10 11-20 22-30 31-50');
  });

  it('keeps the segments around each snapshot apart', () => {
    assert.equal(summarize(PLAIN, [35, 900]).spans, '1-10 11-30 31-40 41-60');
    assert.equal(summarize(PLAIN, [30]).spans, '1-10 11-20 21-30 31-40 41-60');
  });

  it('ignores a segment that adds no entry', () => {
    assert.deepEqual(summarize('1-10 11-20 11-20 15-18 15-30'), { spans: '1-10 11-30', tips: [10, 20, 30] });
  });

  it('ignores the segments that a prune has given up, and no others', () => {
    assert.equal(summarize(PLAIN, [], 20).spans, '11-20 21-60');
    assert.equal(isExpired({ history: 'other', tip: { index: 1 } }, { snapshots: [], logs: { h: 20 } }), false);
  });
});

describe('a snapshot beside a described log', () => {
  const log = logOf(begun(100, 10), [101, 150, 20, 2], [151, 200, 30, 4], [202, 250, 40, 5]);

  it('is carried to the next gap, if the log holds its entry or the next one', () => {
    const reached = [99, 100, 200, 201, 250, 251].map((index) => findReach(log, index)?.tip.index);
    assert.deepEqual(reached, [undefined, 200, 200, 250, 250, undefined]);
  });

  it('fits only with a term between those of the segments around it', () => {
    const termsAt = (index: number) => [null, 1, 2, 3, 4, 5, 6].filter((term) => fitsLog(log, { index, term }));
    assert.deepEqual([99, 120, 150, 160, 250].map(termsAt), [[], [null, 1, 2], [null, 2], [null, 2, 3, 4], [null, 5]]);
  });
});
