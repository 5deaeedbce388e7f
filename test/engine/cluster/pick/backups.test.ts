import assert from 'node:assert/strict';
import { type Backup, withBackups } from '../../../../src/engine/cluster/pick/backups.ts';
import type { OperatorFacts } from '../../../../src/engine/cluster/pick/facts.ts';
import type { SnapshotFileReport } from '../../../../src/engine/model/snapshot-file.ts';
import { storeNamed } from '../../../../src/engine/products/index.ts';
import { type DescribedDisk, member, pickFrom, UNSTARTABLE, withState } from '../described-disks.ts';

const [format] = Object.keys(storeNamed('etcd').snapshots!.formats);

function backup(index: number | null, more: Partial<SnapshotFileReport> = {}, label = 'night'): Backup {
  const confState = { voters: ['A', 'B', 'C'], learners: [] };
  const report = {
    path: label,
    format,
    verdict: 'verified',
    term: 2,
    index,
    checks: [],
    confState,
    state: null,
    takenAt: null,
    ...more,
  };
  return { label, report: report as SnapshotFileReport };
}

const atRevision = (revision: number) => ({ state: { revision, keys: 1, hash: 1 } });
const replayedTo = (index: number, base: Backup): Backup => ({
  ...base,
  replay: { labels: ['A'], term: 2, index } as never,
});
const STRANGER = { confState: { voters: ['X'], learners: [] } };

const pick = (disks: DescribedDisk[], backups: Backup[], facts: OperatorFacts = {}) =>
  withBackups(pickFrom(disks, facts), backups, facts);

describe('a described backup among the members', () => {
  const alone = [member('A', '2:1-20', { commit: 15 })];
  const counted = [member('A', '2:1-20', withState(20, 9))];
  const majority = [member('A', '2:1-20'), member('B', '2:1-20')];
  const CASES: [title: string, disks: DescribedDisk[], backups: Backup[], source: string | null][] = [
    ['it ends where the member does', alone, [backup(20)], 'A'],
    ['it has one more entry', alone, [backup(21)], 'night'],
    ['it has a later term after what the member knows committed', alone, [backup(16, { term: 3 })], 'night'],
    ['it has a later term before that', alone, [backup(15, { term: 3 })], 'A'],
    ['it has a higher revision and a lower index', counted, [backup(5, atRevision(10))], 'night'],
    ['it has a lower revision and a higher index', counted, [backup(30, atRevision(8))], 'A'],
    ['it has the same revision and a higher index', counted, [backup(30, atRevision(9))], 'night'],
    ['only it has a revision', alone, [backup(5, atRevision(10))], 'A'],
    ['it is damaged', alone, [backup(30, { verdict: 'bad' })], 'A'],
    ['it is of another cluster', alone, [backup(30, STRANGER)], 'A'],
    ['it names no servers', alone, [backup(30, { confState: null })], 'A'],
    ['a replay takes it further', alone, [replayedTo(21, backup(10))], 'night'],
    ['a replay takes it only as far', alone, [replayedTo(20, backup(10))], 'A'],
    ['a majority proves that nothing is lost', majority, [replayedTo(21, backup(10))], 'A'],
    ['no member can be the source', [member('A', '2:1-20', UNSTARTABLE)], [backup(5, { confState: null })], 'night'],
    ['the members contradict each other', [member('A', '2:1-21'), member('B', '2:1-20 3:21-21')], [backup(30)], null],
    ['it cannot be read', [], [backup(null)], null],
    ['there is a newer one', [], [backup(5), backup(6, {}, 'noon'), backup(7, { verdict: 'bad' }, 'bad')], 'noon'],
    ['another has a higher revision', [], [backup(9, atRevision(5)), backup(3, atRevision(6), 'noon')], 'noon'],
    ['an equal one is verified', [], [backup(5, { verdict: 'unverifiable' }), backup(5, {}, 'noon')], 'noon'],
    ['the backups are of two clusters', [], [backup(5), backup(6, STRANGER, 'noon')], null],
  ];
  for (const [title, disks, backups, source] of CASES)
    it(`makes ${source ?? 'none'} the source if ${title}`, () => assert.equal(pick(disks, backups).source, source));

  it('never proves that nothing is lost, and overrules the advice to start the members', () => {
    const { loss, nothingToRecover, ranking } = pick(majority, [backup(21)]);
    assert.deepEqual([loss.verdict, loss.safeTo, nothingToRecover], ['unknown', 21, undefined]);
    assert.deepEqual(
      ranking.map(({ rank, label }) => `${rank} ${label}`),
      ['1 night', '2 A', '3 B'],
    );
    const replayed = pick(alone, [replayedTo(25, backup(10))]).loss;
    assert.deepEqual([replayed.safeTo, replayed.inDoubt], [15, { from: 16, to: 25, entries: 10 }]);
  });

  it('certainly loses what a member knows committed, or the operator has seen', () => {
    const lossOf = (base: Backup, facts?: OperatorFacts) => {
      const { verdict, missing, safeTo } = pick([member('A', '2:1-20', UNSTARTABLE)], [base], facts).loss;
      return [verdict, safeTo, missing];
    };
    assert.deepEqual(
      [lossOf(backup(19)), lossOf(backup(20))],
      [
        ['certain', 19, { from: 20, to: 20 }],
        ['unknown', 20, null],
      ],
    );
    const replayed = replayedTo(20, backup(18, atRevision(7)));
    assert.deepEqual(lossOf(replayed, { seenRevision: 10 }), ['certain', 20, { from: 21, to: null }]);
    assert.deepEqual(lossOf(replayed, { seenRevision: 9 }), ['unknown', 20, null]);
  });

  it('says why its log is not replayed, and asks for the logs of other members', () => {
    const obstacle = 'The log has a gap';
    for (const each of [backup(10), backup(30), replayedTo(30, backup(10))]) {
      const { advice } = pick(alone, [{ ...each, obstacle }]);
      assert.ok(advice.includes(obstacle));
      assert.match(advice.join(), /disks|every member/);
    }
    assert.deepEqual(pick(majority, [{ ...backup(10), obstacle }]).advice, pickFrom(majority).report.advice);
    assert.deepEqual(pick(alone, [backup(10)]).advice, pickFrom(alone).report.advice);
  });
});
