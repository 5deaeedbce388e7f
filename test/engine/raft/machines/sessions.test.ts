import assert from 'node:assert/strict';
import { decodeKvResult, encodeKvCommand, KV_MAX_VALUE_BYTES } from '../../../../src/engine/raft/native/kv-messages.ts';
import { decodeSessionAnswer, encodeSessionCall } from '../../../../src/engine/raft/native/session-call.ts';
import type { SessionAnswer, SessionCall } from '../../../../src/engine/raft/ports/state-machine.ts';
import { JOBS } from '../../../../src/engine/raft/machines/jobs/jobs-program.ts';
import { type Json, JsonBench } from '../../../helpers/json-bench.ts';
import { Bench, bytes, put } from '../../../helpers/kv-bench.ts';

/** A bench whose commands come from client sessions. */
class SessionBench extends Bench {
  async session(): Promise<number> {
    assert.equal((await this.call({ index: 0, sequence: 0, lowestOpen: 0 }, new Uint8Array(0))).kind, 'done');
    return this.index;
  }

  /** Adds `tail` to `key`, which shows how often it was done. */
  append(index: number, sequence: number, lowestOpen: number, key: string, tail: string): Promise<SessionAnswer> {
    const command = encodeKvCommand({ op: 'append', key: bytes(key), value: bytes(tail) });
    return this.call({ index, sequence, lowestOpen }, command);
  }

  async call(call: Omit<SessionCall, 'generation'>, command: Uint8Array): Promise<SessionAnswer> {
    const payload = encodeSessionCall({ generation: 1, ...call }, command);
    const entry = { index: ++this.index, term: 1, wallClockMs: 0, kind: 'session' as const, payload };
    const [answer = new Uint8Array(0)] = await this.machine.apply([entry], this.index);
    return decodeSessionAnswer(answer);
  }

  /** The same state by way of a snapshot. */
  async copy(): Promise<SessionBench> {
    const view = await this.machine.snapshot();
    const other = new SessionBench();
    await other.machine.open();
    await other.machine.restore(view.index, view.stateHash, view.chunks());
    view.release();
    other.index = this.index;
    return other;
  }
}

const OWNER = 'ab'.repeat(16);
const OPTIONS = { flushCommands: 1 };

describe('client sessions in the state', () => {
  it('do a call once, and give its result again', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const session = await bench.session();
    const first = await bench.append(session, 1, 1, 'k', 'x');
    assert.deepEqual(await bench.append(session, 1, 1, 'k', 'x'), first);
    assert.deepEqual(await bench.append(session, 2, 1, 'k', 'y'), await bench.append(session, 2, 1, 'k', 'y'));
    assert.equal(bench.get('k'), 'xy@4');
    assert.equal(first.kind === 'done' && decodeKvResult(first.result).status, 'ok');
    assert.deepEqual(bench.machine.earlier({ generation: 1, index: session, sequence: 1, lowestOpen: 1 }), {
      ...first,
      revision: 2,
    });
  });

  for (const [level, owner, kind] of [
    [5, OWNER, 'done'],
    [4, undefined, 'expired'],
  ] as const)
    it(`with small answers are ${kind === 'done' ? 'kept' : 'ended'} at level ${level} when others fill the table`, async () => {
      let bench = new SessionBench();
      const call = (index: number, sequence: number, command: Uint8Array) =>
        bench.call({ index, sequence, lowestOpen: 1, owner }, command);
      const open = () => call(0, 0, bytes('')).then(() => bench.index);
      const [key, small, large] = [bytes('k'), await open(), [] as number[]];
      const write = encodeKvCommand({ op: 'put', key, value: new Uint8Array(65_500) });
      const conflict = encodeKvCommand({ op: 'cas', key, expected: { kind: 'absent' }, value: key });
      await call(small, 1, write);
      while (large.length < 17) {
        const session = await open();
        large.push(session);
        for (let sequence = 1; sequence <= 64; sequence++) await call(session, sequence, conflict);
        // The size of a session has to be the same on a member that got it from a snapshot.
        if (large.length === 1) bench = await bench.copy();
      }
      const repeats = [];
      for (const session of [small, large[0], large[16]]) repeats.push((await call(session ?? 0, 1, conflict)).kind);
      assert.deepEqual(repeats, [kind, 'expired', 'done']);
    });

  it("store no text of Node's JSON parser, except below level 5, where older members store it too", async () => {
    const messageFor = async (command: Uint8Array, owner?: string): Promise<unknown> => {
      const bench = new SessionBench();
      bench.machine = new JsonBench(JOBS).machine;
      await bench.call({ index: 0, sequence: 0, lowestOpen: 0, owner }, bytes(''));
      const answer = await bench.call({ index: 1, sequence: 1, lowestOpen: 1, owner }, command);
      assert.equal(answer.kind, 'done');
      return (JSON.parse(Buffer.from(answer.result).toString()) as Json)['message'];
    };
    for (const command of [bytes("{'op': 1}"), bytes(''), bytes('['.repeat(100_000)), Uint8Array.of(0xff)]) {
      assert.equal(await messageFor(command, OWNER), 'command is not JSON');
      const old = await messageFor(command);
      assert.throws(
        () => JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(command)),
        ({ message }: Error) => old === `command is not JSON: ${message}`,
      );
    }
  });

  it('are of one generation: the same index of another one is nobody', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const session = await bench.session();
    const payload = encodeSessionCall({ generation: 2, index: session, sequence: 1, lowestOpen: 1 }, bytes('x'));
    const [answer = bytes('')] = await bench.machine.apply(
      [{ index: 2, term: 1, wallClockMs: 0, kind: 'session', payload }],
      2,
    );
    assert.deepEqual(decodeSessionAnswer(answer), { kind: 'expired' });
  });

  it('forget what the client has, and never do it again', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const session = await bench.session();
    await bench.append(session, 1, 1, 'k', 'x');
    await bench.append(session, 2, 2, 'k', 'y');
    assert.deepEqual(await bench.append(session, 1, 1, 'k', 'x'), { kind: 'forgotten' });
    assert.equal(bench.get('k'), 'xy@3');
  });

  it('hold 64 answers, and refuse one more call without doing it', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const session = await bench.session();
    for (let sequence = 1; sequence <= 64; sequence++)
      assert.equal((await bench.append(session, sequence, 1, 'k', 'x')).kind, 'done');
    const before = bench.get('k');
    assert.deepEqual(await bench.append(session, 65, 1, 'k', 'x'), { kind: 'crowded' });
    assert.equal(bench.get('k'), before);
    assert.equal((await bench.append(session, 65, 2, 'k', 'x')).kind, 'done');
  });

  it('end by the log: of 4,097 the one that was used longest ago', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const [first, second] = [await bench.session(), await bench.session()];
    for (let more = 0; more < 4094; more++) await bench.session();
    await bench.append(first, 1, 1, 'k', 'x');
    await bench.session();
    assert.equal((await bench.append(first, 2, 2, 'k', 'y')).kind, 'done');
    assert.deepEqual(await bench.append(second, 1, 1, 'k', 'z'), { kind: 'expired' });
    assert.match(bench.get('k') ?? '', /^xy@/);
  }).timeout(20_000);

  it('say that an answer was too long to keep, and do not do the call again', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const session = await bench.session();
    await bench.run({ op: 'put', key: bytes('long'), value: new Uint8Array(KV_MAX_VALUE_BYTES) });
    const cas = encodeKvCommand({ op: 'cas', key: bytes('long'), expected: { kind: 'absent' }, value: bytes('x') });
    const call = { index: session, sequence: 1, lowestOpen: 1 };
    assert.equal((await bench.call(call, cas)).kind, 'done');
    assert.deepEqual((await bench.call(call, cas)).kind, 'unkept');
  });

  it('pass over bytes that are no call', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const [answer = bytes('')] = await bench.machine.apply(
      [{ index: 1, term: 1, wallClockMs: 0, kind: 'session', payload: bytes('x') }],
      1,
    );
    assert.deepEqual(decodeSessionAnswer(answer), { kind: 'bad' });
  });

  it('are the same after a restart and after a snapshot: answers, order of use, and digest', async () => {
    const bench = new SessionBench(undefined, OPTIONS);
    const [first, second] = [await bench.session(), await bench.session()];
    await bench.append(second, 1, 1, 'k', 'a');
    await bench.append(first, 1, 1, 'k', 'b');
    await bench.append(first, 2, 2, 'k', 'c');
    await bench.run(put('plain', '1'));
    const copy = await bench.copy();
    const hash = bench.machine.stateHash();
    assert.equal(copy.machine.stateHash(), hash);
    await bench.machine.close();
    assert.equal(await bench.restart(), bench.index);
    assert.equal(bench.machine.stateHash(), hash);
    for (const each of [bench, copy]) {
      assert.deepEqual(await each.append(first, 1, 1, 'k', 'b'), { kind: 'forgotten' });
      assert.equal((await each.append(second, 1, 1, 'k', 'a')).kind, 'done');
      assert.equal((await each.append(first, 2, 2, 'k', 'c')).kind, 'done');
      assert.equal(each.get('k'), 'abc@5');
      // Of the two, `second` was used longer ago, and so ends first.
      for (let more = 0; more < 4095; more++) await each.session();
      assert.deepEqual(await each.append(second, 2, 2, 'k', 'd'), { kind: 'expired' });
      assert.equal((await each.append(first, 3, 3, 'k', 'e')).kind, 'done');
    }
    assert.equal(copy.machine.stateHash(), bench.machine.stateHash());
  }).timeout(30_000);
});
