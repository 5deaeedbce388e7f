import assert from 'node:assert/strict';
import { conformance, PracticeCluster } from '../../../src/engine/library/testing.ts';
import { MemoryMachine } from '../../../src/engine/raft/machines/memory/memory-machine.ts';
import { encodeSessionCall } from '../../../src/engine/raft/native/session-call.ts';

/** Answers with its own buffer, and throws at a query that is not empty. */
class Counter {
  readonly name = 'counter';
  readonly count = Uint8Array.of(0);

  apply(): Uint8Array {
    this.count[0]! += 1;
    return this.count;
  }

  query(request: Uint8Array): Uint8Array {
    if (request.length > 0) throw new Error('unknown question');
    return this.count;
  }

  snapshot = (): Uint8Array => this.count.slice();
  restore = (snapshot: Uint8Array): void => this.count.set(snapshot);
}

const NOTHING = new Uint8Array(0);

describe('library: a state machine of a service', () => {
  it('keeps the first result for a retry, though the machine writes to that buffer again', async () => {
    const member = new MemoryMachine(new Counter());
    const call = (index: number, sequence: number) => ({ generation: 1, index, sequence, lowestOpen: 1 });
    const commands = [call(0, 0), call(1, 1), call(1, 2)].map((sent, at) => ({
      ...{ index: at + 1, term: 1, wallClockMs: 0, kind: 'session' as const },
      payload: encodeSessionCall(sent, NOTHING),
    }));
    await member.apply(commands, 3);
    assert.deepEqual(member.earlier(call(1, 1)), { kind: 'done', result: Uint8Array.of(1), revision: 2 });
  });

  it('fails a query that throws, and serves on', async () => {
    const cluster = await PracticeCluster.start({ machine: () => new Counter(), members: 1 });
    const read = { level: { kind: 'linearizable' }, timeoutMs: 60_000 } as const;
    try {
      await assert.rejects(cluster.client.query(Uint8Array.of(1), read), { rule: 'bad-request' });
      assert.deepEqual((await cluster.client.query(NOTHING, read)).result, Uint8Array.of(0));
    } finally {
      await cluster.end();
    }
  });

  for (const [what, read, caughtBy] of [
    ['reads the clock in hours', () => String(Math.floor(Date.now() / 3_600_000)), /equal results/],
    ['reads the date', () => new Date().toDateString(), /equal results/],
    ['answers with more than a session keeps', () => 'x'.repeat(70_000), /sends it again/],
  ] as const)
    it(`fails the conformance suite when it ${what}`, () => {
      const create = () => Object.assign(new Counter(), { apply: () => Buffer.from(read()) });
      const tests = conformance({ create, commands: [NOTHING, NOTHING], queries: [NOTHING] });
      assert.throws(tests.find(({ name }) => caughtBy.test(name))!.run, assert.AssertionError);
    });
});
