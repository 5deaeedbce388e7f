import assert from 'node:assert/strict';
import type { DoubtSummary } from '../../../../src/engine/model/evidence.ts';
import { describeEntries, describeDoubt, isOnlyNoops } from '../../../../src/engine/cluster/pick/loss.ts';

const PUTS: DoubtSummary = {
  from: 830,
  to: 831,
  entries: 2,
  bytes: 400,
  ops: [{ op: 'put', entries: 2 }],
  prefixes: [{ prefix: '/app/', entries: 2 }],
  single: null,
  revisions: { before: 820, after: 822, exact: true },
};
const asIs = (key: string): string => key;

/** Another disk may prove a part of what one disk has in doubt: what is counted then has to be what is left. */
describe('what is in doubt, in words', () => {
  it('counts the entries of the range that it names', () => {
    assert.equal(describeDoubt(PUTS, { from: 830, to: 831 }, asIs), '830-831 (2 puts under /app/)');
    assert.equal(describeDoubt(PUTS, { from: 831, to: 831 }, asIs), '831 (1 put under /app/)');
  });

  it('counts nothing where the summary does not tell which entries are left', () => {
    const mixed: DoubtSummary = {
      ...PUTS,
      ops: [
        { op: 'put', entries: 1 },
        { op: 'txn', entries: 1 },
      ],
    };
    assert.equal(describeDoubt(mixed, { from: 831, to: 831 }, asIs), '831');
    assert.equal(describeDoubt(PUTS, { from: 831, to: 840 }, asIs), '831-840');
  });

  it('names a lone write only where it is in the range', () => {
    const single = { index: 830, op: 'put', key: '/app/x', valueBytes: 9, detail: '' };
    const lone: DoubtSummary = { ...PUTS, ops: [{ op: 'noop', entries: 1 }], single };
    assert.equal(describeDoubt(lone, { from: 831, to: 831 }, asIs), '831');
    assert.equal(describeDoubt(lone, { from: 830, to: 830 }, asIs), '830 (put /app/x, 9 B)');
  });

  it('tells empty entries of leaders from what clients wrote', () => {
    const empty: DoubtSummary = { ...PUTS, ops: [{ op: 'noop', entries: 2 }], prefixes: [] };
    const both = { from: 830, to: 831 };
    assert.deepEqual(
      [isOnlyNoops(empty, both), isOnlyNoops(PUTS, both), isOnlyNoops(null, both)],
      [true, false, false],
    );
  });

  it('adds up to the number of entries, however many operations there are', () => {
    const ops = ['put', 'txn', 'lease-grant', 'delete-range', 'compaction'].map((op, at) => ({ op, entries: 9 - at }));
    const many = { ...PUTS, entries: 35, ops, prefixes: [] };
    assert.equal(describeEntries(many, asIs), '9 puts, 8 txns, 7 lease-grants, 11 others');
  });
});
