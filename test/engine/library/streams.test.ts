import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { SnapshotSource } from '../../../src/engine/library/index.ts';
import { MemoryMachine } from '../../../src/engine/raft/machines/memory/memory-machine.ts';
import { batchChunks, ChunkSource } from '../../../src/engine/raft/machines/memory/snapshot-streams.ts';
import { StorageDamagedError } from '../../../src/engine/raft/ports/damage.ts';
import { addLearner, CALL, EmbeddedMembers, LINEARIZABLE } from '../../helpers/embedded-members.ts';
import { until } from '../../helpers/lab.ts';
import { add, decode, encode, encodeRow, StreamTally, Tally } from './tallies.ts';

const ALL = encode({});
/** Version 1, no sessions, and one row. */
const CONTENT = Buffer.concat([Uint8Array.of(1, 0, 0, 0, 0), encodeRow({ key: 'a', sum: 7, isLocked: false })]);

describe('library: snapshots as streams', () => {
  it('leaves later writes out, restarts, and brings followers of both kinds up to date', async () => {
    const members = await EmbeddedMembers.create();
    try {
      const config = await members.founder({ limits: { compactionMargin: 0 } });
      const [machine, restarted, gate] = [new StreamTally(), new StreamTally(), new EventEmitter()];
      const first = await members.start(config, { machine });
      const client = await members.client('operator', [config], { exactlyOnce: true });
      const long = 'k'.repeat(1_200_000);
      await client.propose(add(long), CALL);
      await client.takeSnapshot(CALL);
      await client.propose(add('a'), CALL);
      machine.gate = once(gate, 'open');
      const taking = client.takeSnapshot(CALL);
      await until('the second stream', () => machine.calls.length === 3);
      for (let n = 0; n < 5; n++) await client.propose(add('a'), CALL);
      gate.emit('open');
      await taking;
      assert.deepEqual(machine.calls, ['open', 'close', 'open', 'close']);
      const { stateHash } = first.status();
      await members.stop(first);

      await members.start(config, { machine: restarted });
      assert.deepEqual(decode((await client.query(ALL, LINEARIZABLE)).result), { a: 6, [long]: 1 });
      assert.deepEqual(restarted.calls, ['restore']);
      for (const [id, follower] of Object.entries({ n2: new StreamTally(), n3: new Tally() })) {
        const joining = await members.config(id, { join: true });
        const member = await members.start(joining, { machine: follower });
        await addLearner(client, joining);
        await until('the same state hash', () => member.status().stateHash === stateHash);
        assert.deepEqual(follower.rows, machine.rows);
      }
      assert.deepEqual(members.failures, []);
    } finally {
      await members.end();
    }
  });

  for (const Kind of [Tally, StreamTally])
    it(`reads and writes the stored format with a ${Kind.name}`, async () => {
      const member = new MemoryMachine(new Kind());
      await member.restore(9, 'hash', Readable.from([...CONTENT].map((byte) => Uint8Array.of(byte))));
      assert.deepEqual(await buffer((await member.snapshot()).chunks()), CONTENT);
    });

  it('restores only after the open snapshot is closed, and answers no query from half a state', async () => {
    const machine = new StreamTally();
    const member = new MemoryMachine(machine);
    const view = await member.snapshot();
    const source = new Readable({ read: () => undefined });
    source.push(CONTENT);
    const restoring = member.restore(9, 'hash', source);
    await nextTurn();
    view.release();
    await nextTurn();
    assert.deepEqual(machine.calls, ['open', 'close', 'restore']);
    assert.throws(() => member.query(ALL), { rule: 'overloaded', outcome: 'failed' });
    source.push(null);
    await restoring;
    assert.deepEqual(decode(member.query(ALL)), { a: 7 });
  });

  for (const [what, restoreStream] of Object.entries({
    'swallows it': (source: SnapshotSource) => buffer(source).catch(() => undefined),
    'wraps it': (source: SnapshotSource) => buffer(source).catch(() => Promise.reject(new Error('cannot load'))),
    'stops at the last byte': (source: SnapshotSource) => source.read(CONTENT.length - 5),
  }))
    it(`reports damage at the end of a snapshot when the machine ${what}`, async () => {
      async function* damaged(): AsyncGenerator<Uint8Array> {
        yield CONTENT;
        throw new StorageDamagedError('snapshot-content', 'snapshot', 'wrong digest');
      }
      const member = new MemoryMachine(Object.assign(new StreamTally(), { restoreStream }));
      await assert.rejects(member.restore(9, 'hash', damaged()), StorageDamagedError);
      assert.equal(member.appliedIndex(), 0);
    });

  it('refuses views whose items are not bytes', async () => {
    for (const view of [Uint32Array.of(70_000), Float64Array.of(0.5), new DataView(new ArrayBuffer(4))])
      await assert.rejects(buffer(batchChunks([view as never])), new RegExp(`of type ${view.constructor.name}`));
  });

  it('reports a Readable that fails before it is read, and destroys one that is never read', async () => {
    const open = (chunks: Readable) =>
      new MemoryMachine(Object.assign(new StreamTally(), { snapshotStream: () => ({ chunks }) })).snapshot();
    const [failing, unread] = [Readable.from([CONTENT]), Readable.from([CONTENT])];
    const view = await open(failing);
    failing.destroy(new Error('no such file'));
    await nextTurn();
    await assert.rejects(buffer(view.chunks()), /no such file/);
    (await open(unread)).release();
    assert.ok(unread.destroyed);
  });

  it('reads no further ahead than it has to, and refuses text and wrong lengths', async () => {
    let made = 0;
    function* chunks(): Generator<Uint8Array> {
      while (made < 100) yield new Uint8Array(100_000).fill(++made);
    }
    const source = new ChunkSource(batchChunks(chunks()));
    assert.deepEqual([(await source.read(100_001)).slice(-2), made], [Uint8Array.of(1, 2), 2]);
    await assert.rejects(source.read(-1), RangeError);
    await assert.rejects(source.read(2 ** 40), /ends \d+ bytes early/);
    await assert.rejects(buffer(batchChunks(['text' as never])), /of type string/);
  });
});
