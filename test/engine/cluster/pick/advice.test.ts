import assert from 'node:assert/strict';
import { checkDead } from '../../../../src/engine/cluster/pick/check-facts.ts';
import type { OperatorFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import {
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

const LOG = '2:1-20';
const [A, B] = [member('A', LOG), member('B', LOG)];
const ALARM: Stated = { alarms: ['CORRUPT'] };
const FIVE: Stated = { configurations: [[0, 'A', 'B', 'C', 'D', 'E']] };
const withHashes = (hashes: number[], stated: Stated) =>
  hashes.map((hash, n) => member('ABC'[n]!, LOG, { ...withState(20, 9, hash), ...stated }));
const withKey = (label: string, key: string) =>
  member(label, LOG, { reading: { keyring: { file: 'keyring', fingerprints: [key] } } });

describe('the advice about described members', () => {
  /** One pattern for each piece of advice, so that none may be missing or added. */
  const CASES: [title: string, disks: DescribedDisk[], advice: RegExp[], facts?: OperatorFacts][] = [
    ['a majority is intact', [A, B], [/^Start them/, /^Then replace C/]],
    [
      'one of them runs',
      [A, member('B', LOG, RUNNING), member('C', LOG)],
      [/^A running cluster needs no recovery/, /^Start them/],
    ],
    [
      'the only voter has no checksums',
      [member('A', LOG, { configurations: [[0, 'A']], checked: 'structure' })],
      [/^Start A/, /may go unnoticed/],
    ],
    [
      'one has other data',
      withHashes([1, 1, 2], {}),
      [/^Start them/, /^Do not start C: its data differs/, /^Then replace C/],
    ],
    [
      'one has other gossip keys',
      [withKey('A', 'k'), withKey('B', 'k'), withKey('C', 'x')],
      [/^Start them/, /^Do not start C with its gossip keys/, /^Then replace C/],
    ],
    [
      'an alarm is raised',
      [A, member('B', LOG, { alarms: ['NOSPACE'] })],
      [/^Start them/, /^The alarm NOSPACE/, /^Then replace C/],
    ],
    ['one of three was read', [A], [/one more, of B or C/, /--seen-revision/]],
    ['the others are gone, and a position was seen', [A], [], { dead: ['B', 'C'], seenCommit: 20 }],
    [
      'one of five was read, and runs',
      [member('A', LOG, { ...FIVE, ...RUNNING })],
      [/^Stop A/, /3 more, of B, C, D, E/, /--seen-commit/, /^A does not count/],
    ],
    [
      'half were read',
      [member('A', LOG, { configurations: [[0, 'A', 'B']] })],
      [/one more, of B/, /--seen-commit/, /--attest no-membership-change/],
    ],
    [
      'a disk does not say whose it is',
      [member('x', LOG, { ...HASHICORP, memberId: null })],
      [/--id x=/, /^The server ids are/, /^Read the dead/, /: --seen-commit/],
    ],
    [
      'the source cannot start, and nothing is lost',
      [member('A', LOG, STATE_LOST), member('B', '2:1-19'), member('X', '2:1-5')],
      [/^A cannot be started/, /^recover plan/],
      { restored: ['X'], allowRemoved: true },
    ],
    [
      'the corrupt member is known',
      withHashes([1, 1, 2], { ...FIVE, ...ALARM }),
      [/^Only C has to be replaced/, /one more, of D or E/],
    ],
    [
      'it is not among those that were read',
      withHashes([1, 1], { ...FIVE, ...ALARM }),
      [/corrupt data is on C, D or E/, /one more/, /--seen/],
    ],
    [
      'it is not known',
      [member('A', LOG, ALARM)],
      [/^The alarm CORRUPT is raised: read the other/, /one more/, /--seen/],
    ],
    [
      'there are two clusters',
      [A, member('B', LOG, { clusterId: 'c2' })],
      [/--cluster-id c1 \(A\) or --cluster-id c2 \(B\)/],
    ],
    [
      'there are two histories',
      [member('A', '2:1-21'), member('B', '2:1-20 3:21-21')],
      [/^Choose one history.*A; or B/, /^Keep the disks/],
    ],
    [
      'one entry has two contents',
      [member('A', '2:1-18 2:19-19x 2:20-20'), B],
      [/^Each could be the source/, /^Keep the other disks/],
    ],
    [
      'the best disk is damaged',
      [A, member('B', '2:1-25', UNSTARTABLE)],
      [/^Read the dead/, /^Without another disk/, /^B holds entry 25.*--seen-commit 25/],
    ],
    ['only a removed member is left', [member('X', LOG)], [/^Read the dead/, /--allow-removed/]],
    [
      'only a database is left',
      [member('A', LOG, { ...UNSTARTABLE, ...withState(20, 9) })],
      [/^Read the dead/, /intact up to revision 9.* is lost then/],
    ],
    [
      'that is damaged too',
      [member('A', LOG, { ...UNSTARTABLE, ...STATE_LOST })],
      [/^Read the dead/, /to salvage what is left/],
    ],
    [
      'only a snapshot file is left',
      [member('A', LOG, { ...UNSTARTABLE, store: 'native', snapshots: [snapshotAt(2, 10)] })],
      [/^Read the dead/, /is intact.*after entry 10 is lost/],
    ],
  ];
  for (const [title, disks, expected, facts] of CASES)
    it(`is complete if ${title}`, () => {
      const { advice } = pickFrom(disks, facts).report;
      assert.equal(advice.length, expected.length, advice.join('\n'));
      for (const [n, pattern] of expected.entries()) assert.match(advice[n]!, pattern);
    });
});

describe('described members whose gossip keys differ', () => {
  it('are not started as they are if the majority needs them', () => {
    const {
      report: { nothingToRecover },
      findings,
    } = pickFrom([withKey('A', 'k'), withKey('B', 'x')]);
    assert.deepEqual(
      findings.map(({ severity }) => severity),
      ['error', 'error'],
    );
    assert.match(nothingToRecover!.statement, /correct the gossip keys of A and B/);
  });
});

describe("the operator's facts about described members", () => {
  const damaged = member('B', LOG, UNSTARTABLE);
  const nameless = member('x', LOG, { ...HASHICORP, memberId: null });
  const CASES: [title: string, disks: DescribedDisk[], facts: OperatorFacts, rule?: string][] = [
    ['all voters that were not read are dead', [A], { dead: ['B', 'C'] }],
    ['a dead one has a damaged disk', [A, damaged], { dead: ['B', 'C'] }],
    ['a voter is neither read nor dead', [A], { dead: ['B'] }, 'dead-mismatch'],
    ['a dead one is not a member', [A], { dead: ['B', 'C', 'X'] }, 'dead-mismatch'],
    ['a dead one has an intact disk', [A, B], { dead: ['B', 'C'] }, 'dead-mismatch'],
    ['a dead one has only the disk of a restore', [A, member('B', LOG, { restored: true })], { dead: ['B', 'C'] }],
    ['the source is dead', [member('A', LOG, { health: 'damaged' })], { dead: ['A', 'B', 'C'] }, 'dead-mismatch'],
    ['a disk may be that of a dead one', [nameless], { dead: ['A', 'B', 'C'] }, 'dead-mismatch'],
    ['there is no source, and a dead one is a member', [damaged], { dead: ['A'] }],
    ['there is no source, and a dead one is not a member', [damaged], { dead: ['X'] }, 'dead-mismatch'],
    ['an id is that of the data', [A], { ids: { A: 'A' } }],
    ['an id contradicts the data', [A], { ids: { A: 'B' } }, 'id-not-used'],
    ['an id names a server', [nameless], { ids: { x: 'B' } }],
    ['an id names no server', [nameless], { ids: { x: 'Y' } }, 'id-unknown'],
    ['the number of voters is right', [A], { voters: 3 }],
    ['the number of voters is wrong', [A], { voters: 5 }, 'voters-not-used'],
  ];
  for (const [title, disks, facts, rule] of CASES)
    it(`get ${rule ?? 'no warning'} if ${title}`, () => {
      assert.deepEqual(listRules(pickFrom(disks, facts)), rule === undefined ? [] : [rule]);
    });

  it('are refused by a rule that scripts can match', () => {
    assert.throws(() => checkDead(['X'], [], [], null), { rule: 'dead-mismatch' });
  });

  it('are corrected with a flag that can be typed', () => {
    assert.match(pickFrom([A], { dead: ['B'] }).findings[0]!.fix!, /--dead B,C$/);
  });
});
