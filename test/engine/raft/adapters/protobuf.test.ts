import assert from 'node:assert/strict';
import { Entry, Position } from '../../../../src/engine/raft/adapters/generated/raft_inspector/v1/peer.ts';
import { decodeMessage, encodeMessage } from '../../../../src/engine/raft/adapters/grpc/protobuf.ts';

describe('the shorter way through protobuf', () => {
  it('gives the bytes of the library for numbers of every length, and reads them back', () => {
    for (let bits = 0; bits < 53; bits++) {
      const position = { term: 2 ** bits, index: 2 ** (bits + 1) - 1 };
      const bytes = encodeMessage(Position, position);
      assert.deepEqual(bytes, Buffer.from(Position.encode(position).finish()));
      assert.deepEqual(decodeMessage(Position, bytes), position);
    }
  });

  it('refuses a number that is cut off or too large', () => {
    assert.throws(() => decodeMessage(Position, Uint8Array.of(8, 0x80, 0x80)));
    assert.throws(() => decodeMessage(Position, Uint8Array.of(8, ...Buffer.alloc(8, 0xff), 1)));
  });

  it('keeps each message apart from the next, and from one that failed', () => {
    const entry = (fill: number) => ({ index: 1, term: 1, kind: 1, wallClockMs: 0, payload: Buffer.alloc(300, fill) });
    const first = encodeMessage(Entry, entry(1));
    assert.throws(() => encodeMessage(Position, { term: 1, index: -1 }));
    const second = encodeMessage(Entry, entry(2));
    assert.deepEqual(
      [first, second],
      [1, 2].map((fill) => Buffer.from(Entry.encode(entry(fill)).finish())),
    );
  });
});
