import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { followJournal } from '../../../../src/engine/operations/change/journal.ts';
import { MemberJournal } from '../../../../src/engine/operations/members/step-journal.ts';
import { UpgradeJournal } from '../../../../src/engine/workflows/upgrade/upgrade-journal.ts';
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts';

/** Each letter is a line. No clock orders them, so all have the same time. */
const linesOf = (letters: string) => [...letters].map((event) => ({ at: '2027-01-01T00:00:00Z', event }));

describe('the journal of a change and its cache', () => {
  let root: string;
  beforeEach(() => (root = temporaryDirectory('journal-')));
  afterEach(() => fs.rmSync(root, { recursive: true }));

  for (const [title, cached, recorded, expected] of [
    ['fills an empty cache', '', 'abc', 'abc'],
    ['adds what a colleague has done', 'ab', 'abcd', 'abcd'],
    ['keeps lines that were not yet recorded', 'abc', 'ab', 'abc'],
    ['keeps them in their place once a colleague has gone on', 'abx', 'abcd', 'abxcd'],
    ['keeps an earlier run', 'xy', 'ab', 'xyab'],
    ['does not repeat a run that a colleague has put after an earlier one', 'ab', 'xyabc', 'xyabc'],
    ['counts lines that look alike', 'aa', 'aaa', 'aaa'],
    ['keeps the cache if nothing is recorded', 'ab', '', 'ab'],
  ])
    it(title, () => {
      const followed = followJournal(linesOf(cached), linesOf(recorded));
      assert.deepEqual(followed, linesOf(expected));
      assert.equal(followJournal(followed, linesOf(recorded)), followed);
    });

  it('keeps what only this machine knows, and the lines of other plans', () => {
    const file = path.join(root, 'plan.yaml');
    const earlier = UpgradeJournal.open(file, 'earlier');
    earlier.add({ event: 'done' });
    earlier.close();
    const journal = UpgradeJournal.open(file, 'plan');
    journal.add({ event: 'failed', member: 'n1', detail: 'the output of a hook' });
    const [{ detail, ...failed }] = journal.events;
    journal.replace(followJournal(journal.events, [failed, { ...failed, event: 'upgraded' }]));
    journal.add({ event: 'done' });
    journal.close();
    const read = (id: string) => UpgradeJournal.read(file, id).map((line) => line.detail ?? line.event);
    assert.deepEqual([read('plan'), read('earlier')], [[detail, 'upgraded', 'done'], ['done']]);
  });

  it("continues a change of the members in a colleague's file, and records none of its flags", () => {
    const first = new MemberJournal({ found: {} }, 'one');
    first.begin({ command: 'member replace n3 n4 --service-stop secret' });
    first.started({ id: 'add-learner n4' });
    assert.doesNotMatch(JSON.stringify(first.shared), /secret/);
    const records = { found: { member: { id: 'one', hosts: [], lines: first.shared } }, places: [] };
    const second = new MemberJournal(records, 'one');
    second.keepIn(path.join(root, 'journal'));
    second.begin({});
    assert.deepEqual(fs.readFileSync(path.join(root, 'journal'), 'utf8').match(/run|started/g), [
      'run',
      'started',
      'run',
    ]);
    assert.equal(second.shared.length, 3);
    assert.deepEqual(new MemberJournal(records, 'another').shared, []);
  });
});
