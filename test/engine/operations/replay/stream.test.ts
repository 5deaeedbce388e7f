import assert from 'node:assert/strict';
import { EntryStream, type LogSource } from '../../../../src/engine/operations/replay/stream.ts';

/** Each character of `terms` is the term of one entry, from index 1 on. A dot is an entry that the log lacks. */
function log(terms: string, commitFloor: number, content = ''): LogSource {
  const all = terms
    .split('')
    .flatMap((term, at) =>
      term === '.' ? [] : [{ index: at + 1, term: Number(term), kind: 'command', data: Buffer.from(content) }],
    );
  const entries = ({ from = 0, to = Infinity }) => all.filter(({ index }) => from <= index && index <= to);
  return { label: terms, commitFloor, snapshots: [], ballot: null, marks: [], entries };
}

/** The terms up to the first gap, and how many of those entries are known to be committed. */
function merge(...logs: LogSource[]): [string, number] {
  const stream = new EntryStream(logs, 1);
  const terms = Array.from(stream.entries({ to: stream.reachFrom(0) }), ({ term }) => term);
  return [terms.join(''), stream.reachFrom(0, { isCommitted: true })];
}

describe('the stream of entries from several logs', () => {
  it('stops at a gap, unless another log fills it', () => {
    assert.deepEqual(merge(log('11..11', 6)), ['11', 2]);
    assert.deepEqual(merge(log('11..11', 6), log('.111', 2)), ['111111', 6]);
  });

  it('leaves out the longer tail of a deposed leader', () => {
    assert.deepEqual(merge(log('111111', 2), log('1122', 3)), ['1122', 3]);
    assert.deepEqual(merge(log('1122', 2), log('111111', 2)), ['1122', 2]);
  });

  it('does not join a later term to entries that may have been replaced', () => {
    assert.deepEqual(merge(log('1111', 2), log('....22', 6)), ['1111', 2]);
  });

  it('refuses logs that have committed different terms or content', () => {
    assert.throws(() => merge(log('111', 3), log('112', 3)), { rule: 'other-history' });
    assert.throws(() => merge(log('111', 3, 'a'), log('111', 3, 'b')), { rule: 'other-history' });
  });
});
