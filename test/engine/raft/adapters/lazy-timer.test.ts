import assert from 'node:assert/strict';
import { startTimer } from '../../../../src/engine/raft/adapters/lazy-timer.ts';

/** Node counts whole milliseconds from the start of a turn, so a timer may seem a little early. */
const EARLY_MS = 20;

function elapsedAfter(delayMs: number): Promise<number> {
  const startedAt = performance.now();
  return new Promise((resolve) => startTimer(delayMs, () => resolve(performance.now() - startedAt)));
}

describe('lazy timer', () => {
  it('runs short and long timers in their order, and none before its time', async () => {
    const delays = [1200, 5, 1000];
    const order: number[] = [];
    await Promise.all(
      delays.map(async (delayMs) => {
        assert.ok((await elapsedAfter(delayMs)) >= delayMs - EARLY_MS);
        order.push(delayMs);
      }),
    );
    assert.deepEqual(order, [5, 1000, 1200]);
  });

  it('does not run a timer that was cancelled before or after it was armed', async () => {
    const ran: string[] = [];
    startTimer(5, () => ran.push('short')).cancel();
    startTimer(1000, () => ran.push('unarmed')).cancel();
    const armed = startTimer(1000, () => ran.push('armed'));
    startTimer(200, () => armed.cancel());
    await elapsedAfter(1100);
    assert.deepEqual(ran, []);
  });
});
