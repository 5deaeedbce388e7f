import assert from 'node:assert/strict';
import { type ClockDoubt, toDoubt } from '../../../../src/engine/operations/replay/clock-doubt.ts';
import { findEntriesBefore, type TimeSource } from '../../../../src/engine/operations/replay/times.ts';

/** Entries 10, 20 and so on have these times, in seconds. Returns the last certain entry, and the last disputed one. */
function find(seconds: number[], before: number, doubts: ClockDoubt[] = [], source: TimeSource = 'backup') {
  const marks = seconds.map((second, at) => ({ index: 10 * (at + 1), atMs: 1000 * second, isExact: true, source }));
  const { last, disputedTo } = findEntriesBefore(marks, 1000 * before, doubts);
  return [last, disputedTo];
}

describe('the entries before a time', () => {
  it('end at the first later time, also if the times then fall a little', () => {
    assert.deepEqual(find([100, 102, 99, 110], 101), [10, null]);
  });

  it('are disputed if the times fall across it', () => {
    for (const source of ['backup', 'entry'] as const)
      assert.deepEqual(find([100, 3700, 3710, 130, 140, 150], 145, [], source), [10, 50]);
  });

  it('are disputed while the times are below an earlier one, and not afterwards', () => {
    assert.deepEqual(find([100, 110, 60, 70, 140], 120), [20, 40]);
    assert.deepEqual(find([100, 110, 60, 70, 140, 150], 145), [50, null]);
  });

  it('are disputed if the entries contradict the clock of the backup', () => {
    const marks = [
      { index: 10, atMs: 100_000, isExact: true, source: 'entry' },
      { index: 10, atMs: 141_000, isExact: true, source: 'backup' },
      { index: 11, atMs: 102_000, isExact: true, source: 'entry' },
    ] as const;
    assert.equal(findEntriesBefore(marks, 120_000).disputedTo, 11);
  });

  it('do not depend on a clock that was ahead for a while, if later times are sound', () => {
    const doubts = [toDoubt(11, 30, 3_600_000)];
    assert.deepEqual(find([100, 3710, 3720, 130, 140, 150], 145, doubts), [50, null]);
    assert.deepEqual(find([100, 3710, 3720, 130, 140, 150], 115, doubts), [10, 20]);
    assert.deepEqual(find([100, 3710, 3720, 130, 140, 150], 105, doubts), [10, null]);
  });

  it('lie between the answers of two clocks that are 40 s apart', () => {
    const doubts = [toDoubt(1, Infinity, -40_000)];
    assert.deepEqual(find([60, 70, 80, 90], 115, doubts), [20, 40]);
    assert.deepEqual(find([100, 110, 120, 130], 115, doubts, 'entry'), [20, 40]);
  });
});
