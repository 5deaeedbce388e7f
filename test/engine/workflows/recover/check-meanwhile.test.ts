import assert from 'node:assert/strict';
import { checkMeanwhile } from '../../../../src/engine/workflows/recover/run/rebuild.ts';

describe('the check before a swap', () => {
  it('passes a refusal on, and is repeated only if its answer is stale', async () => {
    await assert.rejects(checkMeanwhile(() => Promise.reject(new Error('alive')))(), /alive/);
    const countCalls = async (freshMs: number): Promise<number> => {
      let calls = 0;
      await checkMeanwhile(async () => void (calls += 1), freshMs)();
      return calls;
    };
    assert.deepEqual([await countCalls(60_000), await countCalls(0)], [1, 2]);
  });
});
