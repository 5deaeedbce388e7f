import assert from 'node:assert/strict';
import { measureLoss } from '../../../../src/engine/workflows/drill/scenarios/continuous-backup.ts';
import type { Write } from '../../../../src/engine/workflows/drill/traffic.ts';

const writes = [100, 200, 300].map((at): Write => ({
  key: 'k',
  mark: `m${at}`,
  invokedAt: at - 10,
  endedAt: at,
  outcome: 'ok',
  revision: at,
}));

function measure(kept: string[], lostAt: number): number[] {
  const { rpoMs, lacks, keptLater } = measureLoss(writes, new Map([['k', kept]]), lostAt);
  return [rpoMs, lacks.size, keptLater];
}

describe('drill: the loss in time', () => {
  it('is zero if nothing is lost', () => assert.deepEqual(measure(['m100', 'm200', 'm300'], 350), [0, 0, 0]));
  it('begins with the oldest missing write', () => assert.deepEqual(measure(['m100'], 350), [150, 2, 0]));
  it('includes writes acknowledged during the kill', () => assert.deepEqual(measure(['m100'], 250), [100, 2, 0]));
  it('shows a hole', () => assert.deepEqual(measure(['m100', 'm300'], 350), [150, 1, 1]));
});
