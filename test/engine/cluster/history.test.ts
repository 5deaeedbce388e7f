import assert from 'node:assert/strict';
import { holdsRange, readableSpans } from '../../../src/engine/cluster/disks/coverage.ts';
import { type ComparedDisk, compareHistories } from '../../../src/engine/cluster/history.ts';
import { damageAt, HASHICORP, member, snapshotAt, withState } from './described-disks.ts';

function compare(disk: ComparedDisk, survivor: ComparedDisk, reached?: number): string {
  const isHousekeeping = (command: Uint8Array): boolean => Buffer.from(command).toString().endsWith('h');
  const { unshared, isForked } = compareHistories(disk, survivor, isHousekeeping, reached);
  const fork = isForked ? ', forked' : '';
  if (!unshared.isKnown) return `unknown${fork}`;
  if (unshared.value === null) return `nothing${fork}`;
  const { from, to, count, isCommitted } = unshared.value;
  return `${count ?? 'some'} in ${from}-${to}${isCommitted ? ', committed' : ''}${fork}`;
}

describe('the writes that a described disk holds and the surviving history lacks', () => {
  const survivor = member('B', '2:1-20 3:21-30');
  const restored = { restored: true as const, snapshots: [snapshotAt(2, 20)] };
  const CASES: [title: string, disk: ComparedDisk, expected: string, other?: ComparedDisk][] = [
    ['its log is a prefix', member('A', '2:1-20 3:21-25'), 'nothing'],
    ['its log is equal', member('A', '2:1-20 3:21-30'), 'nothing'],
    ['it has one more entry', member('A', '2:1-20 3:21-31', { commit: 30 }), '1 in 31-31'],
    ['it knows that entry committed', member('A', '2:1-20 3:21-31'), '1 in 31-31, committed, forked'],
    ['it has the tail of a deposed leader', member('A', '2:1-23', { commit: 20 }), '3 in 21-23'],
    ['that tail is committed', member('A', '2:1-23', { commit: 21 }), '3 in 21-23, committed, forked'],
    ['an entry has another content', member('A', '2:1-20 3:21-24 3:25-26x', { commit: 20 }), '2 in 25-26, forked'],
    ["its tail is the server's own work", member('A', '2:1-20 2:21-23h', { commit: 20 }), 'nothing'],
    ['a write follows that work', member('A', '2:1-20 2:21-22h 2:23-23', { commit: 22 }), '1 in 23-23, forked'],
    ['its database is ahead of its log', member('A', '2:1-20 3:21-30', withState(31, 5)), 'some in 31-31'],
    ['it is of another cluster', member('A', '2:1-20', { clusterId: 'c2' }), '20 in 1-20, committed, forked'],
    ['its log cannot be read', { ...member('A', '2:1-20'), reading: null }, 'unknown'],
    ['the other log cannot be read', member('A', '2:1-20'), 'unknown', { ...survivor, reading: null }],
    ['its log is empty', member('A', ''), 'unknown'],
    ['damage hides the end of its log', member('A', '2:1-20', { damage: [damageAt(21, null)] }), 'unknown'],
    ['its log went on after damage', member('A', '2:1-20', { damage: [damageAt(21, 21, [3, 21])] }), 'unknown'],
    ['the other log is compacted beyond its end', member('A', '2:1-20'), 'unknown', member('B', '3:21-30')],
    ['the other log has skipped entries since', member('A', '2:1-20'), 'unknown', member('B', '2:1-20 3:25-30')],
    [
      'a snapshot has overtaken the other log',
      member('A', '2:1-20'),
      'unknown',
      member('B', '2:1-20', { snapshots: [snapshotAt(3, 21)] }),
    ],
    [
      'the other log has only a damaged entry',
      member('A', '2:1-20'),
      'nothing',
      member('B', '2:1-20 3:22-30', { damage: [damageAt(21, 21, [3, 30])] }),
    ],
    ['the other log skipped entries earlier', member('A', '2:1-20'), 'nothing', member('B', '2:1-5 2:10-30')],
    [
      'the other has an ordinary snapshot',
      member('A', '2:1-20'),
      'nothing',
      member('B', '2:1-30', { snapshots: [snapshotAt(2, 10)] }),
    ],
    [
      'the other was forced to be alone',
      member('A', '2:1-20'),
      '10 in 11-20, committed, forked',
      member('B', '2:25-30', { snapshots: [snapshotAt(2, 10, ['B'])] }),
    ],
    [
      'both were always alone',
      member('A', '2:1-20', { configurations: [[0, 'A']] }),
      'nothing',
      member('B', '2:1-30', { snapshots: [snapshotAt(2, 10, ['A'])] }),
    ],
    [
      'its term is higher than a later one of the other',
      member('A', '2:1-10 4:11-20'),
      '10 in 11-20, committed, forked',
      member('B', '3:25-30'),
    ],
    [
      'a recovery has given the other a new id',
      member('A', '2:1-20'),
      'unknown',
      member('B', '2:1-30', { clusterId: 'c2', restored: true }),
    ],
    ['only it was restored', member('A', '2:1-20', restored), 'unknown, forked'],
    ['both were restored', member('A', '2:1-20', restored), 'nothing', member('B', '2:1-30', restored)],
    ['it has followed the other since its restore', member('A', '2:1-20 3:21-21', restored), 'nothing'],
    [
      'its revision is beyond the other log',
      member('A', '2:1-20', withState(20, 16)),
      'unknown, forked',
      member('B', '2:1-30', withState(30, 15)),
    ],
    [
      'its revision is that of the other',
      member('A', '2:1-20', withState(20, 15)),
      'nothing',
      member('B', '2:1-30', withState(30, 15)),
    ],
    [
      'its store has no revisions that count',
      member('A', '2:1-20', { ...HASHICORP, ...restored }),
      'nothing',
      member('B', '2:1-30', HASHICORP),
    ],
  ];
  for (const [title, disk, expected, other = survivor] of CASES)
    it(`are ${expected} if ${title}`, () => assert.equal(compare(disk, other), expected));

  it('do not include entries without data', () => {
    for (const kind of ['noop', 'confChange', 'barrier'] as const)
      assert.equal(
        compare(member('A', '2:1-21', { commit: 20, entry: (index) => index > 20 && { kind } }), survivor),
        'nothing',
      );
  });

  it('are unknown if the copy of the other log ends before what that member has committed', () => {
    const longer = member('A', '2:1-20 3:21-31', { commit: 30 });
    assert.deepEqual(
      [30, 31].map((reached) => compare(longer, survivor, reached)),
      ['1 in 31-31', 'unknown'],
    );
  });
});

describe('the readable entries of a described log', () => {
  const reportOf = (log: string, ...damage: ReturnType<typeof damageAt>[]) =>
    member('A', log, { damage }).evidence.report;
  const spansOf = (...stated: Parameters<typeof reportOf>): string =>
    readableSpans(reportOf(...stated))
      .map(({ from, to }) => `${from}-${to}`)
      .join(' ');

  it('include those after damage only if both ends of them are known', () => {
    assert.equal(spansOf('2:1-10', damageAt(11, 12, [2, 13])), '1-10 13-13');
    assert.equal(spansOf('2:1-10', damageAt(null, 10, [2, 20])), '1-20');
    for (const damage of [damageAt(11, 12), damageAt(11, null, [2, 20]), damageAt(11, 12, [2, 12]), damageAt(5, null)])
      assert.equal(spansOf('2:1-10', damage), '1-10');
    assert.equal(spansOf(''), '');
  });

  it('leave out each damaged place', () => {
    assert.equal(spansOf('2:1-10', damageAt(15, 15, [2, 20]), damageAt(11, 12, [2, 20])), '1-10 13-14 16-20');
    const report = reportOf('2:3-10', damageAt(11, 11, [2, 20]));
    const held = [
      [3, 10],
      [12, 20],
      [2, 10],
      [3, 11],
      [10, 12],
      [12, 21],
    ].map(([from, to]) => holdsRange(report, from!, to!));
    assert.deepEqual(held, [true, true, false, false, false, false]);
  });
});
