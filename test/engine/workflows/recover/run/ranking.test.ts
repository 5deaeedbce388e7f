import assert from 'node:assert/strict';
import { lossAfterStop } from '../../../../../src/engine/workflows/recover/run/ranking.ts';

const DOUBT = 'That is not proven.';
const CONFIRMED = {
  loss: { verdict: 'possible', lines: ['Safe to 40.', 'The time in the preview.', DOUBT] },
  doubts: [{ verdict: 'possible', lines: [DOUBT] }],
} as const;

function ranked(safeTo: number, verdict = 'none', why = 'a is stopped') {
  const loss = { verdict, safeTo, why, statement: `Safe to ${safeTo}.` };
  return { disks: [], outcome: { proof: {}, report: { source: 'a', loss } } } as never;
}

describe('the loss that recover run records after stopping the servers', () => {
  it('is the confirmed one if the disks show the same', () => {
    assert.deepEqual(lossAfterStop(CONFIRMED, ranked(40, 'none', 'a is running'), ranked(40)), CONFIRMED.loss);
  });

  it('keeps the doubts of the preview if the disks show more', () => {
    assert.deepEqual(lossAfterStop(CONFIRMED, ranked(40), ranked(41)), {
      verdict: 'possible',
      lines: ['Safe to 41.', DOUBT],
    });
  });

  it('is certain if the disks now prove it', () => {
    assert.equal(lossAfterStop(CONFIRMED, ranked(40), ranked(40, 'certain')).verdict, 'certain');
  });
});
