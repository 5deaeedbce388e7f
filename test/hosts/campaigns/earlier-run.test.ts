import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { Incident } from '../interruptions.ts';
import { ownFlags } from '../recover-product.ts';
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

describe('recover run with the wrong snapshot or a later cluster', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  let settings: string[] = [];
  const save = (file: string) =>
    theBed().client(['etcdctl', '--endpoints', theBed().endpoint(1), 'snapshot', 'save', file]);

  /** The hidden journals stay on the hosts, and the cluster gets the ids of the first one. */
  async function foundAgain(): Promise<void> {
    const bed = theBed();
    await Promise.all(bed.members.map((n) => bed.stopService(n)));
    for (const n of bed.members)
      await bed.root(n, `rm -rf /var/lib/etcd/*; echo ${settings[n - 1]} | base64 -d >/etc/default/etcd`);
    await Promise.all(bed.members.map((n) => bed.startService(n)));
    await bed.waitHealthy(bed.members);
    await writeKeys(bed, 'later', 1);
  }

  beforeEach(async () => {
    await theBed().reset();
    settings = await Promise.all(theBed().members.map((n) => theBed().root(n, 'base64 -w0 /etc/default/etcd')));
  });

  it('rehearses a restore, and then refuses another snapshot and that of another cluster', async () => {
    const bed = theBed();
    await writeKeys(bed, 'before', 1);
    await save('first.db');
    await writeKeys(bed, 'more', 1);
    await save('second.db');
    await Promise.all(bed.members.map((n) => bed.wipe(n)));
    const partial = await previewAndExecute(bed, 'restore', ['--snapshot', 'first.db', '--target-members', '3'], [1]);
    assert.equal(partial.code, 8, partial.said);
    assert.deepEqual(
      [partial.data.events[0]?.step, partial.data.events[0]?.status],
      ['rehearse', 'done'],
      partial.said,
    );
    assert.match(
      partial.data.risks.join(' '),
      /The old voters 10\.77\.0\.1[23] and 10\.77\.0\.1[23] are unaccounted for/,
    );
    assert.doesNotMatch(partial.data.risks.join(' '), /force-new-cluster/, 'the run starts the server itself');

    const other = await recoverRun(bed, ['--snapshot', 'second.db']);
    assert.equal(other.code, 2, other.said);
    assert.match(other.next.join(), /recover undo/);
    await writeKeys(bed, 'restored', 1);
    await save('foreign.db');
    await bed.stopService(1);
    const same = await recoverRun(bed, ['--snapshot', 'first.db']);
    assert.deepEqual([same.data.situation, same.data.caseDir], ['replace', partial.data.caseDir], same.said);

    await foundAgain();
    const serving = await recoverRun(bed, ['--snapshot', 'foreign.db']);
    assert.match(serving.data.summary, /another cluster/, serving.said);
    await Promise.all([bed.wipe(2), bed.wipe(3), bed.stopService(1)]);
    const survivor = await recoverRun(bed, ['--snapshot', 'foreign.db']);
    assert.match(survivor.data.summary, /another cluster/, survivor.said);
    const forced = await recoverRun(bed, ['--snapshot', 'foreign.db', '--replace', 'etcd-1,etcd-2,etcd-3']);
    assert.equal(forced.data.situation, 'restore', forced.said);
  });

  it('does not apply a restore that was only decided', async () => {
    const incident = await Incident.begin(theBed(), 'restore');
    assert.ok(await incident.interrupt('kill', { moment: 'before', step: 'restore', number: 1 }));
    await foundAgain();
    await Promise.all(theBed().members.map((n) => theBed().stopService(n)));
    const result = await recoverRun(theBed());
    assert.equal(result.data.situation, 'start', result.said);
  });

  it('continues a recovery that was never started, but not on a cluster that was founded again', async () => {
    const incident = await Incident.begin(theBed(), 'recover');
    assert.ok(await incident.interrupt('kill', { moment: 'before', step: 'start', number: 1 }));
    const same = await recoverRun(theBed());
    assert.match(same.data.summary, /continues it/, same.said);
    await foundAgain();
    const later = await recoverRun(theBed());
    assert.equal(later.data.situation, 'healthy', later.said);
  });
});

for (const product of ['etcd', 'consul', 'nomad', 'vault', 'native'] as const)
  describe(`an unfinished recovery of ${product}`, function () {
    this.timeout(600_000);
    const theBed = useBed({ product });

    it('is recognised by its server and by its disk', async () => {
      const bed = theBed();
      await Promise.all([bed.wipe(1), bed.wipe(2), bed.stopService(3)]);
      const flags = [...ownFlags(bed), '--skip-rehearsal', '--case', 'case-own'];
      const partial = await previewAndExecute(bed, 'recover', flags, [3]);
      assert.equal(partial.code, 8, partial.said);
      const serving = await recoverRun(bed, flags);
      assert.equal(serving.code, 0, serving.said);
      await bed.stopService(3);
      const stopped = await recoverRun(bed, flags);
      assert.equal(stopped.code, 0, stopped.said);
    });
  });
