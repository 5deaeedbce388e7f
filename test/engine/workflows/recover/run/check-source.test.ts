import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { answerUnproven } from '../../../../../src/cli/recover/source-check.ts';
import { command, formatCommand } from '../../../../../src/engine/model/command.ts';
import type { Gate } from '../../../../../src/engine/operations/change/gate.ts';
import { productNamed } from '../../../../../src/engine/products/index.ts';
import { setDataAside } from '../../../../../src/engine/sites/data.ts';
import { beginSourceCheck, describeOpenCheck } from '../../../../../src/engine/workflows/recover/run/check-source.ts';
import type { JournalEntry } from '../../../../../src/engine/workflows/recover/run/journal.ts';
import type { RunOptions } from '../../../../../src/engine/workflows/recover/run/options.ts';
import { RunCase } from '../../../../../src/engine/workflows/recover/run/run-case.ts';
import { Steps } from '../../../../../src/engine/workflows/recover/run/steps.ts';
import type { Survey } from '../../../../../src/engine/workflows/recover/run/survey.ts';
import { layLoggedMember, noisePut, overwriteIn } from '../../../../helpers/etcd-logged-member.ts';
import { dataOn } from '../../../../helpers/host-data.ts';
import { sampleRun } from '../../../../helpers/sample-run.ts';
import { HOST_SCRIPTS, onlyOnLinux } from '../../../../helpers/linux-only.ts';
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts';

describe('the check of the kept originals in a continued run', function () {
  onlyOnLinux(HOST_SCRIPTS);
  this.timeout(60_000);
  let [root, kept] = ['', ''];
  let runCase: RunCase;
  let survey: Survey;

  beforeEach(async () => {
    root = temporaryDirectory('raft-inspector-source-');
    const puts = [{ key: 'limit', value: Buffer.from('LIMIT=1000') }, noisePut('filler', 600_000)];
    const data = dataOn(layLoggedMember(path.join(root, 'data'), [], puts));
    kept = (await setDataAside(data, 'run-1')).keptIn!;
    survey = { hosts: [{ name: 'db-1', server: { data, product: productNamed('etcd') } }] } as unknown as Survey;
    runCase = new RunCase(path.join(root, 'case'));
    runCase.open();
    const rebuild = { host: 'db-1', changeId: 'run-1', from: { plan: 'plan.json' } };
    for (const entry of [
      { event: 'confirmed', runId: 'run' },
      { event: 'rebuild', rebuild },
    ])
      runCase.journal.note(entry as JournalEntry);
  });

  afterEach(() => {
    runCase.close();
    fs.rmSync(root, { recursive: true, force: true });
  });

  function check(...overrides: string[]) {
    const gate = { confirmLock: () => Promise.resolve() } as Gate;
    const steps = new Steps(runCase, { overrides } as unknown as RunOptions, gate, undefined, () => Promise.resolve());
    return beginSourceCheck(steps, survey).finish(true);
  }

  it('is owed until it has passed, says what nothing can check, and leaves no copy', async () => {
    assert.match(describeOpenCheck(runCase.journal, survey).owedCheck ?? '', /has not ended/);
    const { sourceCheck, notes } = await check();
    assert.equal(sourceCheck, undefined);
    assert.match(notes.join(), /Nothing can check the values that are older than the log/);
    assert.deepEqual(describeOpenCheck(runCase.journal, survey), {});
    assert.deepEqual(
      fs.readdirSync(runCase.directory).filter((name) => name.includes('partial')),
      [],
    );
  });

  it('names a damaged key each time, and is overridden only after it has failed', async () => {
    overwriteIn(path.join(kept, 'member/snap/db'), 'LIMIT=1', 'LIMIT=9');
    for (const { sourceCheck } of [await check('source-unproven'), await check()])
      assert.deepEqual([sourceCheck?.verdict, sourceCheck?.keys], ['repairable', ['limit']]);
    assert.equal((await check('source-unproven')).sourceCheck, undefined);
  });

  it('ends with exit 11 if the original files are gone', async () => {
    fs.rmSync(kept, { recursive: true });
    const { sourceCheck } = await check();
    assert.ok(sourceCheck);
    assert.match(sourceCheck.reason, /no longer has the original files/);
    const again = command('recover run', [], { execute: true });
    const { exits, next = [] } = answerUnproven(sampleRun(root), sourceCheck, { shown: again, again }, []);
    assert.deepEqual(
      [exits, next.map((each) => formatCommand(each))],
      [[11], ['raft-inspector recover run --execute']],
    );
  });
});
