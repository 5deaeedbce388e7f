import assert from 'node:assert/strict';
import { compareWithKeptLog } from '../../../src/engine/cluster/kept-log.ts';
import { disk } from '../workflows/recover/build.ts';

type Runs = [term: number, first: number, last: number][];

const KEPT = {
  ids: ['a', 'b', 'c'],
  lastIndex: 100,
  lastTerm: 4,
  terms: [
    { term: 2, first: 10, last: 17 },
    { term: 4, first: 18, last: 100 },
  ],
};

function compare(runs: Runs, { voters = KEPT.ids, memberId = 'a' } = {}) {
  const confState = { voters, learners: [], index: 3, pending: false, members: [] };
  return compareWithKeptLog(disk({ label: 'a', runs, report: { memberId, confState } }), KEPT);
}

describe('the comparison of a made-up disk with the log that a rebuild has kept', () => {
  it('finds nothing on a member that lagged', () => {
    assert.deepEqual(compare([[2, 1, 15]]), { from: 101, doubt: null });
  });

  it('finds the entries of a shorter history that the kept one has replaced', () => {
    assert.deepEqual(compare([[2, 1, 21]]), { from: 18, doubt: null });
  });

  it('finds the entries of a later term', () => {
    const runs: Runs = [
      [4, 18, 90],
      [5, 91, 95],
    ];
    assert.equal(compare(runs).from, 91);
  });

  it('proves nothing about a forced member, a stranger, or a log that does not overlap', () => {
    assert.match(compare([[4, 18, 30]], { voters: ['a'] }).doubt!, /cluster of its own/);
    assert.match(compare([[4, 18, 30]], { memberId: 'x' }).doubt!, /does not know its member/);
    assert.match(compare([[2, 1, 9]]).doubt!, /ends before/);
  });
});
