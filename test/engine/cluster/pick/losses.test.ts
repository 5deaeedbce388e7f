import assert from 'node:assert/strict';
import type { OperatorFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import { lossTimeWords } from '../../../../src/engine/cluster/pick/loss-time.ts';
import type { PickOutcome } from '../../../../src/engine/cluster/pick/pick-outcome.ts';
import { mayNeedSalvage } from '../../../../src/engine/cluster/pick/salvage.ts';
import { finding } from '../../../../src/engine/model/finding.ts';
import {
  damageAt,
  type DescribedDisk,
  HASHICORP,
  listRules,
  member,
  pickFrom,
  RUNNING,
  snapshotAt,
  type Stated,
  STATE_LOST,
  UNSTARTABLE,
  withState,
} from '../described-disks.ts';

/** The source, the proof, the entries that may be missing, and the members that only have to be started. */
function summarize({ report: { source, loss, nothingToRecover } }: PickOutcome): string {
  const missing = loss.missing === null ? '' : ` ${loss.missing.from}-${loss.missing.to ?? ''}`;
  const start = nothingToRecover === undefined ? '' : `, start ${nothingToRecover.start.join('')}`;
  return source === null ? 'no source' : `${source} ${loss.proof}${missing}${start}`;
}

const LOG = '2:1-20';
const [A, B] = [member('A', LOG), member('B', LOG)];
const ONLY: Stated = { configurations: [[0, 'A']] };
const FOUR: Stated = { configurations: [[0, 'A', 'B', 'C', 'D']] };
const TORN: Stated = { health: 'torn-tail' };
const GROWN: Stated['configurations'] = [
  [0, 'A', 'B', 'C'],
  [15, 'A', 'B', 'C', 'D'],
];
const SHRUNK: Stated['configurations'] = [
  [0, 'A', 'B', 'C', 'D'],
  [15, 'A', 'B', 'C'],
];

/** A damaged member of which the entries up to `index` can be kept. */
function keeping(term: number, index: number, committed: number): Stated {
  return {
    ...UNSTARTABLE,
    commit: committed,
    salvage: { from: 'log', baseIndex: 0, lastEntry: { term, index }, committed },
  };
}

function leftAlone(pending: boolean): Stated {
  const confState = { voters: ['A'], learners: [], index: 15, pending, members: [] };
  return {
    confState,
    configurations: [
      [0, 'A', 'B'],
      [15, 'A'],
    ],
  };
}

type Case = [title: string, disks: DescribedDisk[], expected: string, facts?: OperatorFacts];

function describeCases(title: string, cases: Case[]): void {
  describe(title, () => {
    for (const [given, disks, expected, facts] of cases)
      it(`is "${expected}" if ${given}`, () => {
        for (const order of [disks, disks.toReversed()]) assert.equal(summarize(pickFrom(order, facts)), expected);
      });
  });
}

describeCases('the proof for described members', [
  ['a majority is intact', [A, B], 'A proven, start AB'],
  ['one of three was read', [A], 'A best-effort 21-'],
  ['one is running', [A, B, member('C', LOG, RUNNING)], 'A best-effort 21-, start AB'],
  ['the second is torn', [A, member('B', LOG, TORN)], 'A proven-if-torn, start AB'],
  ['it is torn before a committed entry', [A, member('B', '2:1-19', TORN)], 'A best-effort 21-, start AB'],
  ['it has lost the end of its log', [A, member('B', '2:1-19', { commit: 20 })], 'A best-effort 21-'],
  [
    'damage hides where its log ended',
    [A, member('B', '2:1-10', { ...UNSTARTABLE, damage: [damageAt(11, null)] })],
    'A best-effort 21-',
  ],
  [
    'its damaged log ended with that of the source',
    [A, member('B', '2:1-10', { ...UNSTARTABLE, damage: [damageAt(11, 11, [2, 20])] })],
    'A proven',
  ],
  [
    'its damaged log went further',
    [member('A', LOG, { commit: 10 }), member('B', '2:1-10', { ...UNSTARTABLE, damage: [damageAt(11, 11, [2, 25])] })],
    'A bounded 21-25',
  ],
  [
    'it went further in another term',
    [
      member('A', LOG, { commit: 10 }),
      member('B', '2:1-14 3:15-16', { ...UNSTARTABLE, commit: 10, damage: [damageAt(17, 17, [3, 25])] }),
    ],
    'A bounded 15-25',
  ],
  [
    'an intact one that cannot be the source ends later',
    [
      member('A', '2:1-20', { commit: 10 }),
      member('B', '2:1-21', { commit: 10, confState: { ...B.evidence.report.confState!, voters: ['A', 'C'] } }),
    ],
    'A best-effort 21-',
  ],
  [
    'a torn one does',
    [
      member('A', '2:1-20', { commit: 10 }),
      member('B', '2:1-21', {
        ...TORN,
        commit: 10,
        confState: { ...B.evidence.report.confState!, voters: ['A', 'C'] },
      }),
    ],
    'A best-effort 21-',
  ],
  ['its server does not start', [A, member('B', LOG, { serverStarts: false })], 'A proven'],
  ['it is an old copy', [A, B], 'A best-effort 21-', { restored: ['B'] }],
  ['it was restored beside an older member', [A, member('B', LOG, { restored: true })], 'A best-effort 21-'],
  ['its revision shows such a restore', [A, member('B', LOG, withState(20, 22))], 'B best-effort 21-'],
  ['both are disks of one member', [A, member('A2', LOG, { memberId: 'A' })], 'A best-effort 21-'],
  ['it is not a voter', [A, member('X', LOG)], 'A best-effort 21-'],
  [
    'nothing shows that it is of the same cluster',
    [member('A', '2:15-20', HASHICORP), member('B', '2:1-10', HASHICORP)],
    'A best-effort 21-',
  ],
  ['half of the voters were read', ['A', 'B'].map((label) => member(label, LOG, FOUR)), 'A best-effort 21-'],
  [
    'the operator attests that they did not change',
    ['A', 'B'].map((label) => member(label, LOG, FOUR)),
    'A conditional',
    { noMembershipChange: true },
  ],
  ['that is attested for less than half', [member('A', LOG, FOUR)], 'A best-effort 21-', { noMembershipChange: true }],
  [
    'a larger configuration may be in force',
    ['A', 'B'].map((label) => member(label, LOG, { commit: 14, configurations: GROWN })),
    'A best-effort 21-',
    { noMembershipChange: true },
  ],
  [
    'the larger one may still be in force',
    ['A', 'B'].map((label) => member(label, LOG, { commit: 14, configurations: SHRUNK })),
    'A best-effort 21-, start AB',
  ],
  [
    'the smaller one is committed',
    ['A', 'B'].map((label) => member(label, LOG, { commit: 15, configurations: SHRUNK })),
    'A proven, start AB',
  ],
  ['no configuration can be read', [member('A', LOG, { configurations: [] })], 'no source'],
  [
    'the operator gives the number of voters',
    ['A', 'B'].map((label) => member(label, LOG, { configurations: [] })),
    'A proven',
    { voters: 3 },
  ],
  ['the operator says two voters', [member('A', LOG, { configurations: [] })], 'A best-effort 21-', { voters: 2 }],
  [
    'a place could not be opened',
    [
      A,
      B,
      member('C', '', { ...UNSTARTABLE, health: 'unreadable', findings: [finding('place-unreadable', 'error', 'no')] }),
    ],
    'A conditional, start AB',
  ],
  [
    'one has a change that may not be in force, which leaves it alone',
    [member('A', LOG, { commit: 14, ...leftAlone(true) })],
    'A best-effort 21-, start A',
  ],
  ['that change is in force', [member('A', LOG, { commit: 14, ...leftAlone(false) })], 'A proven, start A'],
  ['the only voter is intact', [member('A', LOG, ONLY)], 'A proven, start A'],
  ['its database cannot confirm its log', [member('A', LOG, { ...ONLY, ...STATE_LOST })], 'A conditional'],
  [
    'some writes are only in its database',
    [
      member('A', '2:1-10', {
        ...ONLY,
        ...withState(20, 9),
        lastEntry: { term: 2, index: 20 },
        damage: [damageAt(11, 11, [2, 20])],
      }),
    ],
    'A conditional',
  ],
  [
    'a recovery has left entries of another behind',
    [
      member('A', '2:1-10 3:11-12', { ...ONLY, commit: 9, snapshots: [snapshotAt(2, 10, ['A'])] }),
      member('B', '2:1-11', { commit: 9 }),
    ],
    'A best-effort 13-',
  ],
  [
    'two states differ',
    [member('A', LOG, withState(20, 9, 1)), member('B', LOG, withState(20, 9, 2))],
    'A best-effort',
  ],
  [
    'a third state decides',
    [1, 2, 2].map((hash, n) => member('ABC'[n]!, LOG, withState(20, 9, hash))),
    'B conditional, start BC',
  ],
  [
    'it decides, and the majority is torn',
    [1, 2, 2].map((hash, n) => member('ABC'[n]!, LOG, { ...withState(20, 9, hash), ...TORN })),
    'B conditional, start BC',
  ],
  ['a revision has fallen', [member('A', LOG, withState(20, 8)), member('B', LOG, withState(19, 9))], 'A best-effort'],
  [
    'a revision has grown faster than the log',
    [member('A', LOG, withState(20, 9)), member('B', LOG, withState(18, 6))],
    'A best-effort',
  ],
  [
    'a revision has grown with the log',
    [member('A', LOG, withState(20, 9)), member('B', LOG, withState(18, 7))],
    'A proven, start AB',
  ],
  [
    'the alarm CORRUPT is raised, and no states can be compared',
    [member('A', LOG, { alarms: ['CORRUPT'] }), B],
    'A best-effort',
  ],
]);

describeCases('a certain loss of described members', [
  ['a higher commit index was seen', [A, B], 'A certain-loss 21-21', { seenCommit: 21 }],
  ['its own was seen', [A, B], 'A proven, start AB', { seenCommit: 20 }],
  ['a later entry was acknowledged', [A, B], 'A certain-loss 21-22', { acked: [{ term: 2, index: 22 }] }],
  ['an entry of another term was acknowledged', [A, B], 'A certain-loss 18-18', { acked: [{ term: 3, index: 18 }] }],
  ['its last entry was acknowledged', [A, B], 'A proven, start AB', { acked: [{ term: 2, index: 20 }] }],
  ['a higher revision was seen', [member('A', LOG, withState(20, 9))], 'A certain-loss 21-', { seenRevision: 10 }],
  ['its own revision was seen', [member('A', LOG, withState(20, 9))], 'A best-effort 21-', { seenRevision: 9 }],
  ['a revision was seen, and it has none', [A], 'A best-effort 21-', { seenRevision: 9 }],
  [
    'another disk proves entries that none holds',
    [A, member('B', '2:1-10', { ...UNSTARTABLE, commit: 25 })],
    'A certain-loss 21-25',
  ],
  ['a disk that cannot be the source holds them', [A, member('B', '2:1-25', UNSTARTABLE)], 'no source'],
]);

describeCases('the last resort among described members', [
  ['only a damaged one is left', [member('A', LOG, keeping(2, 20, 18))], 'A best-effort 21-'],
  [
    'it keeps less than it knows committed',
    [member('A', LOG, { ...keeping(2, 15, 15), commit: 20 })],
    'A certain-loss 16-20',
  ],
  [
    'it proves more than an intact one holds',
    [member('A', '2:1-19'), member('B', '2:1-25', keeping(2, 25, 20))],
    'B best-effort 26-',
  ],
  ['it proves no more than that', [A, member('B', '2:1-25', keeping(2, 25, 20))], 'A bounded 21-25'],
  [
    'the other one is running',
    [member('A', '2:1-19', RUNNING), member('B', '2:1-25', keeping(2, 25, 20))],
    'no source',
  ],
  ['it is not a voter', [member('X', LOG, keeping(2, 20, 18))], 'no source'],
  ['that is allowed', [member('X', LOG, keeping(2, 20, 18))], 'X best-effort 21-', { allowRemoved: true }],
  [
    'two keep all committed entries',
    [member('A', LOG, keeping(2, 20, 18)), member('B', '2:1-21', keeping(2, 21, 10))],
    'B best-effort 22-',
  ],
  [
    'one has a later term, and the other the committed entries',
    [member('A', '2:1-10 3:11-12', keeping(3, 12, 10)), member('B', '2:15-20', keeping(2, 20, 20))],
    'B best-effort 21-',
  ],
  [
    'the longer one has left the committed history',
    [
      member('A', '2:1-10 4:11-30', keeping(4, 30, 10)),
      member('B', '2:1-10 3:11-20', { ...keeping(3, 15, 10), commit: 20 }),
    ],
    'B certain-loss 16-20',
  ],
  [
    'a later term has replaced its tail',
    [member('A', LOG, keeping(2, 20, 10)), member('B', '2:1-12 3:13-14', { ...UNSTARTABLE, commit: 13 })],
    'A certain-loss 13-13',
  ],
  [
    'only a snapshot is left',
    [member('A', LOG, { ...HASHICORP, ...UNSTARTABLE, snapshots: [snapshotAt(2, 10)] })],
    'A certain-loss 11-20',
  ],
  [
    'that snapshot is not verified',
    [member('A', LOG, { ...HASHICORP, ...UNSTARTABLE, snapshots: [{ ...snapshotAt(2, 10), status: 'unverifiable' }] })],
    'no source',
  ],
]);

describe('the entries that a described member cannot vouch for', () => {
  it('are cut from a last resort where a later term has committed others', () => {
    const beside = (commit: number) =>
      pickFrom([member('A', LOG, keeping(2, 20, 10)), member('B', '2:1-12 3:13-14', { ...UNSTARTABLE, commit })]).resort
        ?.last;
    assert.deepEqual(
      [beside(13), beside(12)],
      [
        { term: 2, index: 12 },
        { term: 2, index: 20 },
      ],
    );
  });

  it('are not cut for a damaged member that has an earlier term there', () => {
    const disks = [
      member('A', '2:1-12 3:13-20', keeping(3, 20, 10)),
      member('B', '2:1-14', { ...UNSTARTABLE, commit: 10 }),
    ];
    assert.deepEqual(pickFrom(disks).resort?.last, { term: 3, index: 20 });
  });

  it('include those of the old voters, if it was forced to be alone and has compacted its log since', () => {
    const forced = member('A', '3:31-35', { configurations: [[15, 'A']], snapshots: [snapshotAt(3, 30, ['A'])] });
    const beside = (index: number) =>
      summarize(pickFrom([forced, member('B', LOG, { commit: 10, configurations: [[index, 'A', 'B', 'C']] })]));
    assert.deepEqual([beside(15), beside(14)], ['A best-effort 36-', 'A proven, start A']);
  });
});

describe('the source among described members with the same last entry', () => {
  const odd = finding('odd', 'warn', 'something is odd');
  const CASES: [title: string, worse: Stated, better: Stated, reason: RegExp][] = [
    ['still has its state', STATE_LOST, { findings: [odd, odd] }, /^newest last entry/],
    ['has fewer findings', { findings: [odd] }, {}, /fewer findings/],
    ['has applied more', withState(19, 9), withState(20, 9), /has applied more/],
    ['has the higher revision', withState(20, 8), withState(20, 9), /the highest revision, 9/],
  ];
  for (const [title, worse, better, reason] of CASES)
    it(`is the one that ${title}`, () => {
      const disks = [member('A', LOG, worse), member('B', LOG, better)];
      for (const { report } of [pickFrom(disks), pickFrom(disks.toReversed())]) {
        assert.deepEqual([report.source, report.decidedBy], ['B', 'tie']);
        assert.match(report.ranking[0]!.reason, reason);
      }
    });

  it('is not called a tie if one log is longer', () => {
    assert.equal(pickFrom([A, member('B', '2:1-19')]).report.decidedBy, 'last-index');
  });

  it('counts a torn member among those that were read', () => {
    assert.deepEqual(pickFrom([A, member('B', LOG, TORN)]).report.quorum, {
      voters: 3,
      quorum: 2,
      surveyed: 2,
      needed: 0,
    });
  });
});

describe('the loss of a salvaged member', () => {
  const lossOf = (stated: Stated, result: string, ranges: object[] = [], index = 20): string => {
    const salvage = { result, lastEntry: { term: 2, index }, keys: [], ranges, losses: [] } as never;
    const outcome = pickFrom(
      [member('A', LOG, { ...UNSTARTABLE, ...stated })],
      {},
      { salvaged: { label: 'A', salvage } },
    );
    return `${outcome.report.loss.verdict}: ${summarize(outcome)}`;
  };

  it('is never none, and is conditional only for an exact salvage of the whole log of the only voter', () => {
    assert.equal(lossOf(ONLY, 'exact'), 'possible: A conditional');
    assert.equal(lossOf({}, 'exact'), 'unknown: A best-effort 21-');
    assert.equal(lossOf(ONLY, 'partial'), 'possible: A best-effort');
    assert.equal(lossOf({}, 'partial'), 'possible: A best-effort 21-');
  });

  it('is certain with a lost range of keys, or without a committed entry', () => {
    assert.equal(lossOf(ONLY, 'partial', [{ risk: 'missing' }]), 'certain: A certain-loss');
    for (const result of ['exact', 'partial'])
      assert.equal(lossOf(ONLY, result, [], 19), 'certain: A certain-loss 20-20');
  });

  it('is looked for only if a damaged member may hold more, and the members do not disagree', () => {
    const damaged = member('C', LOG, UNSTARTABLE);
    const isNeeded = (disks: DescribedDisk[], facts?: OperatorFacts): boolean => mayNeedSalvage(pickFrom(disks, facts));
    assert.deepEqual([isNeeded([damaged]), isNeeded([A, damaged], { seenCommit: 21 })], [true, true]);
    const rivals = ['2:1-10 3:11-20', '2:1-18 2:19-19x 2:20-20', '2:1-20x'].map((log) => [
      member('B', log, UNSTARTABLE),
      damaged,
    ]);
    for (const disks of [[A, damaged], [A, B, damaged], ...rivals]) assert.equal(isNeeded(disks), false);
    assert.equal(isNeeded([A], { seenCommit: 21 }), false);
  });
});

describe('the words about the loss of described members', () => {
  const statementOf = (...disks: DescribedDisk[]): string => pickFrom(disks).report.loss.statement;

  it('call only the committed entries safe, and name those in doubt', () => {
    assert.match(
      statementOf(member('A', LOG, { commit: 18 })),
      /^1-18 is safe; 19-20 .* may have been acknowledged; it is unknown what B and C/,
    );
    assert.match(statementOf(member('A', LOG, { commit: 0 })), /^No entry is known to be committed; 1-20 /);
    assert.match(
      statementOf(member('A', LOG, { ...HASHICORP, commit: 0 })),
      /^Every write that A has received is kept, up to entry 20; /,
    );
    assert.match(
      statementOf(member('A', LOG, { ...HASHICORP, commit: 18 })),
      /^Every write that A has received is kept/,
    );
    assert.match(statementOf(member('A', '2:1-21', { commit: 20 }), B), /21 .*may never have been acknowledged/);
  });

  it('say that no client data is in doubt only if every such entry is empty', () => {
    const from = (first: number) =>
      statementOf(member('A', LOG, { commit: 18, entry: (index) => index >= first && { kind: 'noop' } }));
    assert.deepEqual(
      [19, 20].map((first) => from(first).includes('no client data')),
      [true, false],
    );
  });

  it('do not vouch for the time before a member became the only voter', () => {
    assert.match(
      statementOf(
        member('A', LOG, {
          configurations: [
            [0, 'A', 'B'],
            [9, 'A'],
          ],
        }),
      ),
      /since A became the only voter/,
    );
  });

  it('give a later time only if there is a later entry', () => {
    const [early, late] = ['2026-01-01T10:00:00Z', '2026-01-01T11:00:00Z'];
    const words = [early, null, late].map((newestEntry) =>
      lossTimeWords('A', { safeBefore: early, newestEntry, lastWritten: null }),
    );
    assert.deepEqual(
      words.map((text) => text!.includes('newest entry')),
      [false, false, true],
    );
  });

  it('hide every key in the evidence, also those of transactions', () => {
    const nested = [{ op: 'put', key: '/secret/a', valueBytes: 1, detail: '' }];
    const decode = () => ({ op: 'txn', key: null, valueBytes: null, detail: '', nested }) as never;
    const { doubt } = member('A', LOG, { commit: 18, collect: { decode, showKey: () => 'hidden' } }).evidence;
    assert.deepEqual(
      doubt?.writes,
      [19, 20].map((index) => ({ index, op: 'put', key: 'hidden' })),
    );
    assert.doesNotMatch(JSON.stringify(doubt), /secret/);
  });

  it('come with a finding for a certain loss, and for whatever could not be checked', () => {
    assert.deepEqual(listRules(pickFrom([A], { seenCommit: 21 })), ['certain-loss']);
    assert.deepEqual(listRules(pickFrom([A], { seenRevision: 5 })), ['revision-unknown']);
    assert.deepEqual(listRules(pickFrom([member('A', LOG, RUNNING)])), ['member-running']);
    assert.deepEqual(listRules(pickFrom([member('A', LOG, withState(20, 9, null))])), ['state-not-read']);
    assert.deepEqual(listRules(pickFrom([member('A', '2:1-10', { ...withState(20, 9), health: 'damaged' })])), [
      'state-unchecked',
    ]);
    assert.deepEqual(listRules(pickFrom([A, member('B', LOG, { clusterId: 'c2' })])), ['cluster-conflict']);
  });
});
