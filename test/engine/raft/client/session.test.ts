import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { ClientSession } from '../../../../src/engine/raft/client/session.ts';
import { realTiming } from '../../../../src/engine/raft/client/timing.ts';
import type { NodeStatus } from '../../../../src/engine/raft/ports/node-api.ts';
import { MAX_OPEN_CALLS } from '../../../../src/engine/raft/ports/session.ts';

describe('the session of a client', () => {
  it('runs no further ahead of a slow call than the cluster keeps answers for', async () => {
    let answerFirst = (): void => undefined;
    let highest = 0;
    const status = async () => ({ featureLevel: 2, generation: 1 }) as NodeStatus;
    const session = new ClientSession(realTiming, status, async (result, { sequence, lowestOpen }) => {
      assert.ok(sequence - lowestOpen < MAX_OPEN_CALLS);
      highest = sequence;
      if (sequence === 1) await new Promise<void>((resolve) => (answerFirst = resolve));
      return { index: 5, term: 1, result };
    });
    const calls = Promise.all(Array.from({ length: 500 }, () => session.propose(new Uint8Array(0), 60_000)));
    await setImmediate();
    assert.equal(highest, MAX_OPEN_CALLS);
    answerFirst();
    await calls;
    assert.equal(highest, 500);
  });
});
