import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { unpackCase } from '../helpers/corpus.ts';
import { ensureBuilt } from '../helpers/cli.ts';
import { dataOf, recover, unpackSurvivor } from '../helpers/plan-command.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

describe('recover plan refuses', function () {
  this.timeout(180_000);
  before(ensureBuilt);
  let work: string;
  beforeEach(() => {
    work = fs.realpathSync(temporaryDirectory('raft-inspector-plan-'));
  });
  afterEach(() => fs.rmSync(work, { recursive: true }));

  const survivor = (): void => unpackSurvivor(work);

  it('with its rule, and says what to do', () => {
    survivor();
    const certain = recover('plan', work, ['n1', '--seen-revision', '520', '--json']);
    assert.deepEqual([certain.code, dataOf(certain).error.rule], [4, 'certain-loss']);
    const accepted = recover('plan', work, ['n1', '--seen-revision', '520', '--override', 'certain-loss', '--json']);
    assert.deepEqual(
      [accepted.code, dataOf(accepted).data.overrides.map((override) => override.rule), dataOf(accepted).data.facts],
      [0, ['certain-loss'], ['--seen-revision', '520']],
    );
    assert.deepEqual(
      [recover('plan', work, ['n1', '--override', 'process-running']).code, recover('plan', work, []).code],
      [2, 2],
    );
    const dead = recover('plan', work, ['n1', '--dead', 'n2', '--json']);
    assert.deepEqual([dead.code, dataOf(dead).error.rule], [4, 'dead-mismatch']);
    // Two of three are there and whole.
    const trap = unpackCase('etcd/double-trap-3516');
    const quorum = recover('plan', trap, ['n1', 'n2', '--case', path.join(work, 'case-q')]);
    assert.equal(quorum.code, 4);
    assert.match(quorum.stderr, /quorum-present: n1 and n2 are intact, a majority of the 3 voters/);
    assert.match(quorum.stderr, /--override quorum-present/);
    // Nobody qualifies: without its log, nothing replaces the db.
    for (const part of ['snap/db', 'wal']) fs.rmSync(path.join(work, 'n1/member', part), { recursive: true });
    const none = recover('plan', work, ['n1', '--json']);
    assert.deepEqual([none.code, dataOf(none).error.code], [9, 'NO_CANDIDATE']);
  });

  it('a plan that was edited, cut short or no plan', () => {
    survivor();
    assert.equal(recover('plan', work, ['n1']).code, 0);
    const file = path.join(work, 'case-8c6d8b45/plan.json');
    const text = fs.readFileSync(file, 'utf8');
    fs.writeFileSync(file, text.replace('"keepTo": 555', '"keepTo": 554'));
    for (const verb of ['show', 'lint']) {
      const ran = recover(verb, work, ['--json']);
      assert.deepEqual([ran.code, dataOf(ran).error.rule], [4, 'plan-edited'], verb);
    }
    fs.writeFileSync(file, text.slice(0, 2000));
    const cut = recover('lint', work, ['--json']);
    assert.deepEqual([cut.code, dataOf(cut).error.code], [3, 'CORRUPT_DATA']);
    assert.equal(recover('show', work, ['n1']).code, 2, 'a directory is no plan');
  });
});
