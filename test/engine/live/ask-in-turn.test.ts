import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { askInTurn } from '../../../src/engine/live/ask-in-turn.ts';

describe('asking endpoints in turn', () => {
  const DOWN = new Error('down');
  const rules = {
    timeoutMs: 300,
    mayTryNext: (failure: unknown) => failure === DOWN,
    chooseFailure: (failures: readonly unknown[]) => failures.at(-1),
  };

  it('sends a write to the next endpoint only after the first has failed', async () => {
    const events: string[] = [];
    await askInTurn(['a', 'b', 'c'], { ...rules, timeoutMs: 3000, isRead: false }, async (endpoint) => {
      events.push(endpoint);
      if (endpoint !== 'a') return;
      await setTimeout(1100);
      events.push('a failed');
      throw DOWN;
    });
    assert.deepEqual(events, ['a', 'a failed', 'b']);
  });

  it('neither cancels a write nor sends it again when the time is over', async () => {
    const signals: AbortSignal[] = [];
    const write = askInTurn(['a', 'b'], { ...rules, isRead: false }, async (_, { timeoutMs, signal }) => {
      signals.push(signal);
      await setTimeout(timeoutMs + 20);
      throw DOWN;
    });
    await assert.rejects(write, DOWN);
    assert.deepEqual(
      signals.map(({ aborted }) => aborted),
      [false],
    );
  });

  it('reports a late refusal, and not the read that it has cancelled', async () => {
    const [denied, second] = [new Error('denied'), new EventTarget()];
    const read = askInTurn(['a', 'b'], { ...rules, timeoutMs: 2000, isRead: true }, async (endpoint, { signal }) => {
      if (endpoint === 'a') throw await once(second, 'asked').then(() => denied);
      second.dispatchEvent(new Event('asked'));
      await once(signal, 'abort');
      throw new Error('cancelled');
    });
    await assert.rejects(read, denied);
  });
});
