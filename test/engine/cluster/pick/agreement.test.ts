import assert from 'node:assert/strict';
import { areInOneGroup } from '../../../../src/engine/cluster/disks/groups.ts';
import { voteFindings } from '../../../../src/engine/cluster/disks/votes.ts';
import { checkAgreement, withAgreement } from '../../../../src/engine/cluster/pick/agreement.ts';
import { compareMembers } from '../../../../src/engine/cluster/pick/invariants.ts';
import { compareDisks } from '../../../../src/engine/cluster/pick/open-survey.ts';
import {
  damageAt,
  type DescribedDisk,
  HASHICORP,
  listRules,
  member,
  pickFrom,
  snapshotAt,
  type Stated,
  voted,
  withState,
} from '../described-disks.ts';

/** What `recover compare` and `inspect fsck` find. */
function check(...disks: DescribedDisk[]) {
  const [evidences, pairs] = [disks.map(({ evidence }) => evidence), compareDisks(disks)];
  const agreement = checkAgreement(evidences, pairs);
  const { invariants } = withAgreement(compareMembers(evidences, pairs, agreement.groups), agreement, pairs);
  const named = (value: boolean | null): string[] =>
    invariants.filter(({ holds }) => holds === value).map(({ name }) => name);
  const rules = listRules({ findings: [...agreement.strangers, ...agreement.conflicts] });
  return { ...agreement, rules, broken: named(false), open: named(null) };
}

const LOG = '2:1-20';
const sound = member('B', LOG);
const inTerm = (currentTerm: number, commit: number): Stated => ({
  commit,
  hardState: { currentTerm, votedFor: null, commitIndex: commit },
});

describe('the agreement of described members', () => {
  const CASES: [title: string, disks: DescribedDisk[], broken: string[], rules: string[]][] = [
    ['they are equal', [member('A', LOG), sound], [], []],
    [
      'one has the tail of a deposed leader',
      [member('A', '2:1-25', { commit: 20 }), member('B', '2:1-20 3:21-30')],
      [],
      [],
    ],
    [
      'one entry has two contents',
      [member('A', '2:1-18 2:19-19x 2:20-20'), sound],
      ['log-matching', 'committed-entries-agree'],
      ['same-position-other-content'],
    ],
    [
      'both have committed other entries',
      [member('A', '2:1-21'), member('B', '2:1-20 3:21-21')],
      ['committed-entries-agree', 'leader-completeness'],
      ['two-histories'],
    ],
    [
      'a later leader lacked a committed entry',
      [member('A', '2:1-21'), member('B', '2:1-20 3:21-25', { commit: 20 })],
      ['leader-completeness'],
      ['logs-conflict'],
    ],
    [
      'an entry was committed after that leader',
      [member('A', '2:1-21', inTerm(4, 21)), member('B', '2:1-20 3:21-25', { commit: 20 })],
      [],
      [],
    ],
    [
      'a log has damaged entries',
      [member('A', LOG, { damage: [damageAt(21, 21, [2, 25])] }), sound],
      ['contiguous'],
      [],
    ],
    ['damage hides no entry', [member('A', LOG, { damage: [damageAt(null, null, [2, 20])] }), sound], [], []],
    ['a term falls', [member('A', '2:1-20 1:21-21', { commit: 20 }), sound], ['terms-never-fall'], []],
    ['a log ends before its commit index', [member('A', LOG, { commit: 21 }), sound], ['commit-within-log'], []],
    [
      'two copies of a member voted differently',
      [member('A', LOG, voted(3, 'A')), member('A2', LOG, { ...voted(3, 'B'), memberId: 'A' })],
      ['one-vote-per-term'],
      ['two-votes-in-term', 'duplicate-member'],
    ],
    [
      'two copies voted in different terms',
      [member('A', LOG, voted(3, 'A')), member('A2', LOG, { ...voted(4, 'B'), memberId: 'A' })],
      [],
      ['duplicate-member'],
    ],
    [
      'two copies voted alike',
      [member('A', LOG, voted(3, 'A')), member('A2', LOG, { ...voted(3, 'A'), memberId: 'A' })],
      [],
      ['duplicate-member'],
    ],
    ['two members voted differently', [member('A', LOG, voted(3, 'A')), member('B', LOG, voted(3, 'B'))], [], []],
    [
      'their states differ',
      [member('A', LOG, withState(20, 9, 1)), member('B', LOG, withState(20, 9, 2))],
      ['states-equal'],
      ['states-differ'],
    ],
    [
      'one is of another cluster',
      [member('A', '2:1-20x', { clusterId: 'c2' }), sound, member('C', LOG)],
      ['one-cluster'],
      ['foreign-cluster'],
    ],
    ['they have one id and no common entry', [member('A', '2:1-20x'), sound], ['one-cluster'], ['cluster-conflict']],
    [
      'they are of two lineages',
      ['l1', 'l2'].map((id) => member(id, LOG, { generation: 2, lineage: { id, formerIds: [] } as never })),
      ['one-cluster'],
      ['lineage-conflict'],
    ],
  ];
  for (const [title, disks, broken, rules] of CASES)
    it(`breaks ${broken.join(' and ') || 'nothing'} if ${title}`, () => {
      for (const order of [disks, disks.toReversed()]) {
        const found = check(...order);
        assert.deepEqual([found.broken, found.rules], [broken, rules]);
      }
    });

  it('leaves open what it could not compare, and nothing else', () => {
    const apart = check(member('A', '2:1-10'), member('B', '2:15-20'));
    assert.deepEqual(apart.open, ['log-matching', 'committed-entries-agree', 'states-equal', 'leader-completeness']);
    assert.equal(apart.notChecked.length, 1);
    const equal = check(member('A', LOG, withState(20, 9)), member('B', LOG, withState(20, 9)));
    assert.deepEqual([equal.open, equal.notChecked], [[], []]);
    assert.ok(check(member('A', LOG, HASHICORP), member('B', LOG, HASHICORP)).open.includes('one-cluster'));
  });

  it('does not excuse a broken invariant because the logs have no entry in common', () => {
    const found = check(member('A', '2:15-20'), member('B', '3:1-10', { commit: 0 }));
    assert.deepEqual([found.broken, found.rules], [['leader-completeness'], ['logs-conflict']]);
  });

  it('counts the completeness of a leader as checked only if a log of its term reaches the committed entry', () => {
    const isOpen = (log: string): boolean =>
      check(member('A', '2:1-20', inTerm(3, 20)), member('B', log, { commit: 0 })).open.includes('leader-completeness');
    assert.deepEqual(['2:1-20 3:21-21', '2:1-20'].map(isOpen), [false, true]);
  });

  it('says which states were not read, or are at no common entry', () => {
    const notChecked = (own: Stated) =>
      check(member('A', LOG, own), member('B', LOG, withState(20, 9)), member('C', LOG, withState(20, 9))).notChecked;
    assert.match(notChecked(withState(20, 9, null)).join(), /^the state of A was not read$/);
    assert.match(notChecked(withState(19, 8)).join(), /^the state of A was not compared[^,]*$/);
  });

  it('ignores the entries that hashicorp/raft has left before a snapshot of its leader', () => {
    const stale = member('A', '2:1-15', {
      ...HASHICORP,
      commit: 20,
      snapshots: [snapshotAt(3, 20)],
      lastEntry: { term: 3, index: 20 },
    });
    assert.deepEqual(check(stale, member('B', '2:1-10 3:11-30', HASHICORP)).broken, []);
  });

  it('compares the members of a replaced generation with each other', () => {
    const old = [1, 2].map((hash) => member('AB'[hash - 1]!, LOG, { generation: 1, ...withState(20, 9, hash) }));
    const { groups, rules } = check(...old, member('C', LOG, { generation: 2 }));
    assert.deepEqual(
      [groups, rules],
      [
        [['C'], ['A', 'B']],
        ['older-generation', 'older-generation', 'states-differ'],
      ],
    );
  });

  it('tells clusters without an id apart by their servers', () => {
    const other = member('X', LOG, { ...HASHICORP, configurations: [[0, 'X', 'Y']] });
    assert.deepEqual(check(member('A', LOG, HASHICORP), member('B', LOG, HASHICORP), other).rules, ['foreign-cluster']);
  });

  it('compares a member that names no cluster with all others', () => {
    const found = [
      ['A', 'X'],
      ['X', 'A'],
      ['A', 'B'],
      ['A', 'C'],
    ].map(([a, b]) => areInOneGroup([['A', 'B'], ['C']], a!, b!));
    assert.deepEqual(found, [true, true, true, false]);
  });
});

describe('two winners of one term', () => {
  /** A and B have voted for A, and C and D for C, each under a configuration of three. */
  const ballots = (ofD: Stated = {}): DescribedDisk[] =>
    ['A', 'B', 'C', 'D'].map((label, n) =>
      member(label, LOG, { ...voted(13, n < 2 ? 'A' : 'C', 20), ...(n === 3 && ofD) }),
    );
  const find = (ofD?: Stated) => voteFindings(ballots(ofD).map(({ evidence }) => evidence.report));

  it('are reported, and leave nothing proven', () => {
    assert.deepEqual(
      find().map(({ rule, severity, message }) => [rule, severity, message]),
      [['two-leaders-in-term', 'error', 'term 13 has two winners: A, C']],
    );
    const { report } = pickFrom(ballots());
    assert.deepEqual([report.loss.verdict, report.nothingToRecover], ['unknown', undefined]);
    assert.deepEqual(check(...ballots()).broken, ['one-history']);
  });

  it('need a majority of different members each, in one term of one generation', () => {
    for (const ofD of [
      voted(14, 'C'),
      voted(13, 'D'),
      { memberId: 'C' },
      { memberId: 'C', confState: null },
      { generation: 2 },
      { clusterId: 'c2' },
    ])
      assert.deepEqual(find(ofD), []);
  });
});
