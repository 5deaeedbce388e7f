import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import type { Clock } from '../../../../src/engine/raft/ports/clock.ts';
import { paced } from '../../../../src/engine/raft/runtime/pacer.ts';

const PIECE_MS = 0.125;
const PIECES = Array.from({ length: 1000 }, () => randomBytes(10));

/** Consumes the pieces in virtual time, in an event loop whose other work takes `turnMs` in each turn. */
async function consume(pieces: readonly Uint8Array[], turnMs: number, isUrgent: boolean) {
  let [nowMs, sliceMs, longestMs] = [0, 0, 0];
  const after: Clock['after'] = (ms, run) => {
    nowMs += Math.max(ms, turnMs);
    sliceMs = 0;
    run();
    return { cancel: () => undefined };
  };
  const clock: Clock = { nowMs: () => nowMs, wallClockMs: () => 0, after, soon: (run) => void after(0, run) };
  const taken: Uint8Array[] = [];
  for await (const piece of paced(Readable.from(pieces), clock, () => isUrgent)) {
    taken.push(piece);
    nowMs += PIECE_MS;
    longestMs = Math.max(longestMs, (sliceMs += PIECE_MS));
  }
  assert.ok(Buffer.concat(taken).equals(Buffer.concat(pieces)));
  return { longestMs, share: (PIECE_MS * taken.length) / nowMs, pieces: taken.length };
}

describe('paced content', () => {
  it('comes in short slices, and leaves most of the time to writes', async () => {
    const { longestMs, share } = await consume(PIECES, 0, false);
    assert.ok(longestMs <= 0.5 && share < 0.2, `${longestMs} ms, share ${share}`);
  });

  it('keeps its share of a full event loop, and gets more when it is urgent', async () => {
    assert.ok((await consume(PIECES, 8, false)).share > 0.13);
    assert.ok((await consume(PIECES, 8, true)).share > 0.45);
  });

  it('does not wait on an idle member', async () => assert.equal((await consume(PIECES, 0, true)).share, 1));

  it('does not answer a stall with another', async () =>
    assert.equal((await consume(PIECES, 5000, true)).longestMs, 8));

  it('cuts up a state that comes in one piece', async () =>
    assert.equal((await consume([randomBytes(1024 * 1024 + 1)], 0, false)).pieces, 5));
});
