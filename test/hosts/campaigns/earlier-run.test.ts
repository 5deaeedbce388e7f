import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { actions, assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

describe('recover run beside the case of an unfinished run', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });

  it('starts the old majority in a new case when the rebuilt cluster is gone', async () => {
    const bed = theBed();
    const keys = await writeKeys(bed, 'before', 3);
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const partial = await previewAndExecute(bed, 'recover', ['--skip-rehearsal']);
    assert.equal(partial.code, 8, partial.said);

    const onlyVoter = await recoverRun(bed, ['--replace', 'etcd-3']);
    assert.equal(onlyVoter.data.situation, 'conflict', onlyVoter.said);

    await bed.wipe(3);
    await Promise.all([bed.powerOn(1), bed.powerOn(2)]);
    await writeKeys(bed, 'before', 1);
    const named = await recoverRun(bed, ['--case', partial.data.caseDir]);
    assert.equal(named.code, 2, named.said);
    assert.match(named.error!.message, /no longer on etcd-3/);

    const result = await previewAndExecute(bed, 'replace');
    assert.notEqual(result.data.caseDir, partial.data.caseDir);
    assert.deepEqual(actions(result), ['keep', 'keep', 'join']);
    await assertFullStrength(bed, result, keys);
  });
});
