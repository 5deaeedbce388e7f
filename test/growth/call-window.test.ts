import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { CallWindow } from '../../src/engine/live/call-window.ts';
import { RateLimitedError } from '../../src/engine/live/failures.ts';

/** A link on virtual time, which answers all waiting calls after each round trip. */
function makeLink(roundTripMs: number) {
  let nowMs = 0;
  const waiting: (() => void)[] = [];
  const window = new CallWindow(256, () => nowMs);
  async function run(count: number, { bytes = 0, tripMs = roundTripMs, failsAt = -1 } = {}) {
    const seen = { trips: 0, most: 0, begun: 0, results: [] as number[], error: null as unknown };
    const call = async (n: number): Promise<number> => {
      seen.begun++;
      await new Promise<void>((resolve) => waiting.push(resolve));
      if (n === failsAt) throw new RateLimitedError('too many requests', '');
      return n;
    };
    const results = window.each(
      Array.from({ length: count }).keys(),
      (n) => window.time(() => call(n)),
      () => bytes,
    );
    const done = (async () => {
      for await (const n of results) seen.results.push(n);
    })().catch((error: unknown) => (seen.error = error));
    for (await setImmediate(); waiting.length > 0; await setImmediate()) {
      [nowMs, seen.trips, seen.most] = [nowMs + tripMs, seen.trips + 1, Math.max(seen.most, waiting.length)];
      for (const answer of waiting.splice(0)) answer();
    }
    await done;
    return seen;
  }
  return { window, run };
}

describe('the calls for single keys', () => {
  for (const count of [500, 5000])
    it(`take a round trip for every 240 of ${count} keys at 80 ms, and keep their order`, async () => {
      const { trips, most, results } = await makeLink(80).run(count);
      assert.ok(trips <= count / 240 + 5 && most <= 240, `${trips} round trips of up to ${most} calls`);
      assert.deepEqual(results, [...results.keys()]);
      assert.equal(results.length, count);
    });

  it('stay at 16 for a near server and for large values, and within the limit of the product', async () => {
    const runs = [makeLink(1).run(300), makeLink(80).run(300, { bytes: 100_000 }), makeLink(300).run(1000)];
    assert.deepEqual(
      (await Promise.all(runs)).map(({ most }) => most),
      [16, 16, 256],
    );
  });

  it('become fewer if they have to wait', async () => {
    const { window, run } = makeLink(80);
    await run(500);
    assert.equal(window.width, 240);
    await run(500, { tripMs: 3000 });
    assert.equal(window.width, 16);
  });

  it('end at a rejection, and stay at 16 after it', async () => {
    const { run } = makeLink(80);
    const { error, begun } = await run(5000, { failsAt: 50 });
    assert.ok(error instanceof RateLimitedError);
    assert.ok(begun <= 16 + 32 + 64, String(begun));
    assert.equal((await run(500)).most, 16);
  });
});
