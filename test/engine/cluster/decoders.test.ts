import assert from 'node:assert/strict';
import { commandDecoder, decoderFor, decodeValue } from '../../../src/engine/cluster/disks/decoders.ts';
import type { LogEntry } from '../../../src/engine/model/reading.ts';

const entryOf = (text: string, more = {}) =>
  ({ kind: 'command', index: 5, term: 2, data: Buffer.from(text), ...more }) as unknown as LogEntry;

// `cat` prints the entry, which therefore is the answer of the decoder.
describe('a program that decodes entries', () => {
  it('is used in place of the built-in decoder, except for an encrypted entry', async () => {
    const decode = await decoderFor({ store: 'etcd', software: null }, 'cat');
    const answer = { op: 'put', key: 'k', valueBytes: 3, detail: 'd' };
    assert.deepEqual(decode(entryOf(JSON.stringify(answer))), answer);
    assert.deepEqual(decode(entryOf('{"op":"put","key":1,"valueBytes":1.5}')), {
      op: 'put',
      key: null,
      valueBytes: null,
      detail: '',
    });
    assert.equal(decode(entryOf(JSON.stringify(answer), { lockedBy: 'k1' })).op, 'encrypted');
  });

  it('leaves an entry undecodable if it fails or names no operation', () => {
    for (const text of ['not JSON', 'null', '{"op":1}'])
      assert.equal(commandDecoder('cat')(entryOf(text)).undecodable, true);
    assert.equal(commandDecoder('false')(entryOf('')).undecodable, true);
  });

  it('has to exist, and to succeed for a value', () => {
    assert.equal(decodeValue('cat', Buffer.from('v')).toString(), 'v');
    assert.throws(() => decodeValue('false', Buffer.alloc(0)), /false failed/);
    assert.throws(() => commandDecoder('/nonexistent/decoder')(entryOf('')), /there is no program/);
    assert.throws(() => commandDecoder(' '), /needs a name/);
  });
});
