import assert from 'node:assert/strict';
import { noop, put, writeOf } from './check-bench.ts';
import { type CheckCase, DONE, itCatches, led, positionAt } from './check-cases.ts';

const cases: readonly CheckCase[] = [
  { name: 'I1: a second leader in a term', rule: 'I1', run: (bench) => bench.elect('n3', 2, ['n2', 'n3']) },
  {
    name: 'I1: two votes in a term',
    rule: 'I1',
    run: (bench) =>
      bench.send({ kind: 'vote-reply', from: 'n2', to: 'n3', term: 2, phase: 'vote', campaign: 1, isGranted: true }),
  },
  {
    name: 'I1: a stored vote that is taken back',
    rule: 'I1',
    run: (bench) => bench.store('n2', { hardState: { term: 2, vote: '', commit: 1 } }),
  },
  {
    name: 'I2: a leader that truncates',
    rule: 'I2',
    run: (bench) =>
      bench.step(
        'n1',
        { role: 'leader', term: 2, commit: 1 },
        { role: 'leader', term: 2, commit: 1 },
        { write: writeOf({ truncateFrom: 2 }) },
      ),
  },
  {
    name: 'I3: another entry of the same index and term',
    rule: 'I3',
    run: (bench) => bench.step('n3', { term: 2 }, { term: 2 }, { write: writeOf({ entries: [put(2, 2, 'other')] }) }),
  },
  { name: 'I4: a leader without a committed entry', rule: 'I4', run: (bench) => bench.elect('n3', 3, ['n3', 'n2']) },
  {
    name: 'I5: an entry applied twice',
    rule: 'I5',
    run: (bench) => [1, 2, 2].forEach((index) => bench.board.applied(bench.member('n1'), noop(index, index), null)),
  },
  {
    name: 'I5: another result than the command means',
    rule: 'I5',
    run: (bench) => {
      bench.append('n1', [put(3, 2, 'a')], ['n1', 'n2']);
      bench.step('n1', { role: 'leader', term: 2, commit: 2 }, { role: 'leader', term: 2, commit: 3 });
      bench.board.applies.startsAt(bench.member('n1'), 2);
      bench.board.applied(bench.member('n1'), put(3, 2, 'a'), DONE); // revision 2 instead of 3
    },
  },
  {
    name: 'I5: two digests of the state at one index',
    rule: 'I5',
    run: (bench) => {
      bench.board.applies.stateAt(bench.member('n1'), 2, 'aa');
      bench.board.applies.stateAt(bench.member('n2'), 2, 'bb');
    },
  },
  {
    name: 'I6: a commit that one disk of three holds',
    rule: 'I6',
    run: (bench) => {
      bench.append('n1', [noop(3, 2)], ['n1']);
      bench.step('n1', { role: 'leader', term: 2, commit: 2 }, { role: 'leader', term: 2, commit: 3 });
    },
  },
  {
    name: 'I6: a commit that a learner was counted for',
    rule: 'I6',
    run: (bench) => {
      bench.step('l1', { term: 2 }, { term: 2 }, { write: writeOf({ entries: [noop(2, 2)] }) });
      bench.store('l1', { entries: [noop(2, 2)], hardState: { term: 2, vote: '', commit: 1 } });
      bench.append('n1', [noop(3, 2)], ['n1', 'l1']);
      bench.step('n1', { role: 'leader', term: 2, commit: 2 }, { role: 'leader', term: 2, commit: 3 });
    },
  },
  {
    name: 'I6: an entry of an older term committed by counting',
    rule: 'I6',
    run: (bench) => {
      bench.append('n1', [put(3, 2, 'a')], ['n1', 'n2']);
      bench.elect('n2', 3, ['n2', 'n3']);
      bench.step('n2', { role: 'leader', term: 3, commit: 2 }, { role: 'leader', term: 3, commit: 3 });
    },
  },
  {
    name: 'I7: a commit index that falls',
    rule: 'I7',
    run: (bench) => bench.step('n1', { role: 'leader', term: 2, commit: 2 }, { role: 'leader', term: 2, commit: 1 }),
  },
  {
    name: 'I7: applied beyond committed',
    rule: 'I7',
    run: (bench) => bench.step('n2', { term: 2 }, { term: 2, commit: 1, lastApplied: 2 }),
  },
  {
    name: 'I7: a stored commit index beyond the stored log',
    rule: 'I7',
    run: (bench) => bench.store('n3', { hardState: { term: 2, vote: '', commit: 2 } }),
  },
  {
    name: 'I8: a follower that takes what is not committed for committed',
    rule: 'I8',
    run: (bench) => {
      bench.append('n1', [noop(3, 2)], ['n1', 'n2']);
      bench.receive(
        'n2',
        {
          kind: 'heartbeat',
          from: 'n1',
          to: 'n2',
          term: 2,
          commit: 3,
          round: 1,
          newest: 0,
          doubtMs: 0,
          hasAmnesia: false,
        },
        { term: 2, commit: 1 },
        { term: 2, commit: 3 },
      );
    },
  },
  {
    name: 'I8: a follower that goes beyond what the message proves',
    rule: 'I8',
    run: (bench) =>
      bench.receive(
        'n2',
        {
          kind: 'append',
          from: 'n1',
          to: 'n2',
          term: 2,
          number: 1,
          prev: { index: 1, term: 1 },
          entries: [],
          commit: 2,
        },
        { term: 2, commit: 1 },
        { term: 2, commit: 2 },
      ),
  },
  {
    name: 'I9: a truncation below the commit index',
    rule: 'I9',
    run: (bench) =>
      bench.step(
        'n2',
        { term: 3, commit: 2 },
        { term: 3, commit: 2 },
        { write: writeOf({ truncateFrom: 2, entries: [noop(2, 3)] }) },
      ),
  },
  {
    name: 'I10: an acknowledged write that is not committed',
    rule: 'I10',
    run: (bench) => bench.clients.wrote('n1', 'c1:1', 3, 2),
  },
  {
    name: 'I10: a write that takes effect twice',
    rule: 'I10',
    run: (bench) => {
      bench.truth.effects.set('c1:1', [3, 4]);
      bench.clients.finish();
    },
  },
  {
    name: 'I10: a failed write that takes effect',
    rule: 'I10',
    run: (bench) => {
      bench.clients.failed('c1:1');
      bench.truth.effects.set('c1:1', [3]);
      bench.clients.finish();
    },
  },
  {
    name: 'I3: a suffix kept behind a snapshot it does not fit',
    rule: 'I3',
    run: (bench) =>
      bench.step(
        'n3',
        { term: 2 },
        { term: 2, commit: 2, snapshot: { index: 2, term: 2 } },
        { write: writeOf({ install: { snapshot: positionAt(2, 2), keepSuffix: true } }) },
      ),
  },
];

describe('checkers of the simulator, I1 to I10', () => {
  it('say nothing of a run that is right', () => {
    const bench = led();
    assert.deepEqual(bench.world.violations, []);
  });

  itCatches(cases);
});
