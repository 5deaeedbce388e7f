import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { failBeforeSwap, failInSwap } from '../failing-swap.ts';
import { actions, assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

describe('a host that fails while its data is changed, and an operator who goes on in another way', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  let keys: Record<string, string>;
  let confirmed: string[];

  before(async () => {
    keys = await writeKeys(bed(), 'before', 3);
    confirmed = ['--execute', '--confirm', (await recoverRun(bed())).data.confirm];
  });

  async function diagnose(): Promise<{ cause: string; next: string[] }> {
    const { data, next } = JSON.parse((await bed().cli(['doctor', ...bed().hostFlags(), '--json'])).stdout);
    return { cause: data.diagnosis.cause, next };
  }

  it('follows doctor after member replace', async () => {
    await bed().stopService(2);
    await failInSwap(bed(), 2, ['member', 'replace', 'etcd-2', 'etcd-2', ...bed().hostFlags(), ...confirmed]);
    const { cause, next } = await diagnose();
    assert.equal(cause, 'change-interrupted');
    assert.match(next[0]!, /^raft-inspector recover run /);
    await assertFullStrength(bed(), await previewAndExecute(bed(), 'replace'), keys);
  });

  it('keeps the newest copy on a host whose data an abandoned run had meant to set aside', async () => {
    await failBeforeSwap(bed(), 2, ['recover', 'run', '--replace', 'etcd-2', ...bed().hostFlags(), ...confirmed]);
    await bed().startService(2);
    await bed().waitHealthy();
    assert.deepEqual(actions(await recoverRun(bed())), ['keep', 'keep', 'keep']);

    await bed().stopService(3);
    Object.assign(keys, await writeKeys(bed(), 'later', 2));
    await bed().stopService(2);
    await bed().wipe(1);
    const result = await previewAndExecute(bed(), 'replace');
    await assertFullStrength(bed(), result, keys);
  });

  it('is led back to the interrupted undo of a finished run', async () => {
    await Promise.all([bed().wipe(1), bed().wipe(2)]);
    const { data } = await previewAndExecute(bed(), 'recover', ['--skip-rehearsal']);
    const inCase = ['--case', data.caseDir];
    const undo = ['recover', 'undo', ...inCase, '--override', 'data-moved-on', '--execute', '--confirm', data.confirm];
    await failInSwap(bed(), 2, undo);

    const refused = await recoverRun(bed());
    assert.deepEqual([refused.code, refused.next], [8, [`raft-inspector recover undo ${inCase.join(' ')}`]]);
    assert.equal((await bed().cli(['recover', 'status', ...inCase])).code, 8);
    const report = await bed().cli(['recover', 'report', ...inCase]);
    assert.match(report.stdout, /NOT RECOVERED[^]*The undo of the recovery is not finished/);
    const elsewhere = await recoverRun(bed(), ['--case', 'new']);
    assert.match(elsewhere.data.risks.join('\n'), /interrupted while it replaced the files on etcd-2/, elsewhere.said);

    await previewAndExecute(bed(), 'recover', ['--case', 'new', '--skip-rehearsal']);
    const late = await bed().cli(undo);
    assert.equal(late.code, 4, late.stdout + late.stderr);
    assert.match(late.stderr, /other-plan: another command has changed the data/);
    assert.deepEqual(await bed().readAll(3), keys);

    assert.equal((await bed().cli(undo.map((word) => (word === data.caseDir ? 'new' : word)))).code, 0);
    assert.equal((await bed().cli(undo)).code, 0);
    await assertFullStrength(bed(), await previewAndExecute(bed(), 'recover', ['--skip-rehearsal']), keys);
  });
});
