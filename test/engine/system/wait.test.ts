import assert from 'node:assert/strict';
import { type Clock, retry, sleep, waitUntil } from '../../../src/engine/system/wait.ts';

function virtualClock(): Clock {
  let now = 0;
  return { nowMs: () => now, pause: async (ms) => void (now += ms) };
}

describe('waitUntil', () => {
  it('returns the first result, even if it is 0', async () => {
    const clock = virtualClock();
    assert.equal(await waitUntil(() => clock.nowMs() >= 600 && 0, { timeoutMs: 1000, clock }), 0);
    assert.equal(clock.nowMs(), 600);
  });

  for (const [options, expected] of [
    [{ timeoutMs: 250 }, [250, 150, 50, 1]],
    [{ timeoutMs: 250, endsEarly: true }, [250, 150, 50]],
    [{ timeoutMs: 1000, endsEarly: true, maxIntervalMs: 300 }, [1000, 900, 700, 400, 100]],
    [{ timeoutMs: 0 }, [1]],
  ] as const)
    it(`makes ${expected.length} attempts with ${JSON.stringify(options)}`, async () => {
      const left: number[] = [];
      const check = (leftMs: number): boolean => left.push(leftMs) < 0;
      assert.equal(await waitUntil(check, { ...options, intervalMs: 100, clock: virtualClock() }), null);
      assert.deepEqual(left, expected);
    });
});

describe('retry', () => {
  const retryOn = (error: unknown): boolean => error instanceof RangeError;

  it('throws the error of the last attempt', async () => {
    const clock = virtualClock();
    const attempt = (): Promise<void> => Promise.reject(new RangeError(`at ${clock.nowMs()}`));
    await assert.rejects(retry(attempt, { timeoutMs: 500, clock, retryOn }), /at 600/);
  });

  it('throws any other error at once', async () => {
    const clock = virtualClock();
    const attempt = (): Promise<void> => Promise.reject(new TypeError('bug'));
    await assert.rejects(retry(attempt, { timeoutMs: 500, clock, retryOn }), TypeError);
    assert.equal(clock.nowMs(), 0);
  });

  it('accepts null as a result', async () => {
    const clock = virtualClock();
    assert.equal(await retry(async () => null, { timeoutMs: 500, clock, retryOn }), null);
    assert.equal(clock.nowMs(), 0);
  });
});

describe('sleep', () => {
  it('ends when its signal is aborted', async () => {
    const startedAt = performance.now();
    await sleep(30_000, AbortSignal.timeout(5));
    assert.ok(performance.now() - startedAt < 20_000);
  });
});
