import assert from 'node:assert/strict';
import { comparePair } from '../../../../src/engine/cluster/pick/divergence.ts';
import {
  type DescribedDisk,
  HASHICORP,
  listRules,
  member,
  pickFrom,
  snapshotAt,
  type Stated,
} from '../described-disks.ts';

const byDigests = (a: DescribedDisk, b: DescribedDisk) => comparePair(a.evidence, b.evidence);
const byEntries = (a: DescribedDisk, b: DescribedDisk) =>
  comparePair(a.evidence, b.evidence, { a: a.reading, b: b.reading });
const changeAt = (at: number, text = 'abc'): Stated => ({
  entry: (index) => index === at && { kind: 'confChange', data: Buffer.from(text) },
});

describe('the comparison of two described logs', () => {
  for (const [name, compare] of Object.entries({ entries: byEntries, digests: byDigests }))
    describe(`by their ${name}`, () => {
      it('finds where their terms part, and what only each of them has', () => {
        const { common, commonPrefixEnd, divergesAt, splitsAt, aTerm, bTerm, onlyInA, onlyInB, conflict } = compare(
          member('A', '2:5-25'),
          member('B', '2:1-20 3:21-30'),
        );
        assert.deepEqual(
          [common, commonPrefixEnd, divergesAt, splitsAt, aTerm, bTerm, conflict],
          [21, 20, 21, 21, 2, 3, null],
        );
        assert.deepEqual(
          [onlyInA, onlyInB],
          [
            { from: 21, to: 25 },
            { from: 21, to: 30 },
          ],
        );
      });

      it('finds no conflict in a block that one log holds only in part', () => {
        for (const log of ['2:1-300', '2:5-301', '2:1-100 2:102-301']) {
          const { conflict, divergesAt } = compare(member('A', log), member('B', '2:1-301'));
          assert.deepEqual([conflict, divergesAt], [null, null]);
        }
        assert.deepEqual(compare(member('A', '2:1-301'), member('B', '2:1-300')).onlyInA, { from: 301, to: 301 });
      });

      it('finds an entry with another content, and whether the later ones differ too', () => {
        const conflictWith = (log: string) => compare(member('A', log), member('B', '2:1-30')).conflict;
        assert.deepEqual(conflictWith('2:1-25 2:26-27x 2:28-28'), { index: 26, upTo: 26, term: 2, goesOn: false });
        assert.deepEqual(conflictWith('2:1-25 2:26-30x'), { index: 26, upTo: 26, term: 2, goesOn: true });
      });

      it('finds a membership change where the other has a command or other servers', () => {
        const changed = (voters: string): DescribedDisk =>
          member('A', '2:1-30', { ...changeAt(9, voters), configurations: [[9, ...voters.split('')]] });
        for (const other of [member('B', '2:1-30'), changed('ABD')])
          assert.deepEqual(
            [compare(changed('ABC'), other).conflict?.index, compare(other, changed('ABC')).conflict?.index],
            [9, 9],
          );
        const { conflict, splitsAt, reordered } = compare(changed('ABC'), changed('CBA'));
        assert.deepEqual([conflict, splitsAt, reordered], [null, null, [{ index: 9, term: 2 }]]);
      });

      it('calls them unrelated only if several entries differ from the beginning', () => {
        const kinshipOf = (a: string, b: string, stated?: Stated) =>
          compare(member('A', a, stated), member('B', b, stated)).kinship;
        assert.equal(kinshipOf('2:1-30x', '2:1-30'), 'refuted');
        assert.equal(kinshipOf('2:1-2 2:3-30x', '2:1-30'), 'shown');
        assert.equal(kinshipOf('2:1-2x', '2:1-2'), 'open');
        assert.equal(kinshipOf('2:5-30x', '2:1-30'), 'open');
        assert.equal(kinshipOf('2:5-30', '2:1-30'), 'shown');
        assert.deepEqual(
          [2, 1].map((commit) => kinshipOf('2:1-30', '3:1-30', { commit })),
          ['refuted', 'open'],
        );
        assert.equal(kinshipOf('2:5-30x', '2:1-30', { generation: 1 }), 'refuted');
      });

      it('does not take equal membership changes and first entries of a term for a common history', () => {
        const founded = (log: string) =>
          member('A', log, {
            entry: (index) => index <= 3 && { kind: index < 3 ? 'confChange' : 'noop', data: Buffer.alloc(0) },
          });
        assert.equal(compare(founded('1:1-2 2:3-30x'), founded('1:1-2 2:3-30')).kinship, 'refuted');
      });
    });

  it('goes by the times of the entries only if both have them', () => {
    const timed = (log: string, appendedAt?: string) =>
      member('A', log, { entry: () => appendedAt !== undefined && { appendedAt } });
    const kinships = [['1', '2'], ['1', '1'], ['1'], [undefined, '1']].map(
      ([a, b]) => byEntries(timed('2:1-30', a), timed('2:1-30', b)).kinship,
    );
    assert.deepEqual(kinships, ['refuted', 'shown', 'shown', 'shown']);
  });

  it('does not call two generations of a cluster unrelated', () => {
    const [old, next] = [member('A', '2:1-30x', { generation: 1 }), member('B', '2:1-30', { generation: 2 })];
    assert.equal(byEntries(old, next).kinship, 'open');
  });

  it('compares no entry of which one side has no digest', () => {
    const [holed, whole] = [member('A', '2:1-30'), member('B', '2:1-30')];
    const { tail } = holed.evidence.log;
    holed.evidence.log.tail = { ...tail!, digests: tail!.digests.slice(0, 20 * tail!.width) };
    assert.deepEqual([byDigests(holed, whole).conflict, byDigests(whole, holed).conflict], [null, null]);
  });

  it('names a block if the entry that differs is too old to have a digest of its own', () => {
    const [a, b] = [member('A', '2:1-299 2:300-300x 2:301-1600'), member('B', '2:1-1600')];
    assert.deepEqual(byDigests(a, b).conflict, { index: 256, upTo: 511, term: 2, goesOn: false });
    assert.equal(byEntries(a, b).conflict?.index, 300);
  });

  it('compares encrypted logs by their chain, from the first entry at which it was equal', () => {
    const locked = (differsFrom: number) =>
      member('A', '2:1-30', {
        encryption: { missing: ['k1'] } as never,
        entry: (index) => ({ lockedBy: 'k1', extensions: Buffer.from([index, Number(index >= differsFrom)]) }),
      });
    assert.deepEqual(
      [1, 12, 31].map((from) => byEntries(locked(from), locked(99)).conflict?.index),
      [undefined, 12, undefined],
    );
  });

  it('tells two clusters of one generation apart by the addresses of their committed members', () => {
    const at = (log: string, index: number, ...addresses: string[]) =>
      member('A', log, {
        generation: 1,
        confState: {
          voters: ['A'],
          learners: [],
          index,
          pending: false,
          members: [{ id: 'A', name: 'A', role: 'voter', addresses }],
        },
      });
    const others = [
      at('2:20-30', 10, 'y:1'),
      at('2:20-30', 10, 'y:1', 'x:1'),
      at('2:20-30', 11, 'y:1'),
      at('2:20-30', 10),
    ];
    assert.deepEqual(
      others.map((other) => byDigests(at('2:1-10', 1, 'x:1'), other).kinship),
      ['refuted', 'open', 'open', 'open'],
    );
  });
});

describe('two committed histories of described members', () => {
  const historiesOf = (...disks: DescribedDisk[]): string[] => {
    const outcome = pickFrom(disks);
    if (outcome.histories.length > 0)
      assert.deepEqual([outcome.report.source, listRules(outcome).includes('two-histories')], [null, true]);
    return outcome.histories.map(({ members, from, to }) => `${members.join('')} ${from}-${to}`);
  };

  it('begin at the first entry that differs', () => {
    const found = historiesOf(
      member('A', '2:1-15 5:16-30'),
      member('B', '2:1-10 3:11-20'),
      member('C', '2:1-10 3:11-25'),
    );
    assert.deepEqual(found, ['A 11-30', 'BC 11-25']);
    assert.deepEqual(historiesOf(member('A', '2:1-10 2:11-30x'), member('B', '2:1-20')), ['A 11-30', 'B 11-20']);
  });

  it('need both sides to know that entry committed', () => {
    const beside = (commit: number) => historiesOf(member('A', '2:1-15', { commit }), member('B', '2:1-10 3:11-20'));
    assert.deepEqual([beside(10), beside(11)], [[], ['A 11-15', 'B 11-20']]);
  });

  it('are found after compaction, by a term that falls', () => {
    const early = member('A', '2:1-10 4:11-15');
    for (const late of [
      member('B', '3:20-30'),
      member('B', '3:21-30', { commit: 20, snapshots: [snapshotAt(3, 20)] }),
    ]) {
      assert.deepEqual(historiesOf(early, late), ['A 11-15', 'B 11-30']);
      assert.equal(historiesOf(late, early).length, 2);
    }
    assert.deepEqual(
      [historiesOf(early, member('B', '4:20-30')), historiesOf(early, member('B', '3:20-30', { commit: 19 }))],
      [[], []],
    );
  });

  it('count an entry that a majority holds as committed, where no commit index is stored', () => {
    const alone = member('A', '2:1-10 3:11-20', { ...HASHICORP, commit: 0, configurations: [[11, 'A']] });
    const old = (label: string) => member(label, '2:1-15', { ...HASHICORP, commit: 0 });
    assert.deepEqual(
      [historiesOf(alone, old('B'), old('C')), historiesOf(alone, old('B'))],
      [['A 11-20', 'BC 11-15'], []],
    );
  });
});
