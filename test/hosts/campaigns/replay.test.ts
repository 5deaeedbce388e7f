import assert from 'node:assert/strict';
import { type Bed, useBed } from '../bed/bed.ts';
import { assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

const SNAPSHOT = ['--snapshot', 'night.db'];
const DIGESTS = 'cd /var/lib/etcd && sha256sum member/snap/db member/wal/*.wal';

async function fillFirstSegment(bed: Bed): Promise<void> {
  // Requests that change nothing fill the log, and leave the database small.
  const input = `value("absent") = "${'x'.repeat(1_400_000)}"\n\ndel absent\n\n\n`;
  for (let count = 0; count < 48; count++)
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'txn'], { input });
}

/** The first segment is removed, as etcd does in time, because a complete log needs no snapshot. */
async function breakDatabases(bed: Bed): Promise<void> {
  await Promise.all(bed.members.map((n) => bed.stopService(n)));
  for (const n of bed.members)
    await bed.root(n, 'cd /var/lib/etcd/member; truncate -s 5000 snap/db; rm wal/0000000000000000-*.wal');
}

/** Returns the keys from before and after the snapshot. */
async function breakAfterSnapshot(bed: Bed): Promise<Record<string, string>> {
  await fillFirstSegment(bed);
  const before = await writeKeys(bed, 'before', 1);
  await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'snapshot', 'save', 'night.db']);
  const keys = { ...before, ...(await writeKeys(bed, 'after', 1)) };
  await breakDatabases(bed);
  return keys;
}

describe('recover run with a replay, on three hosts with etcd', function () {
  this.timeout(400_000);
  this.bail(true);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  let keys: Record<string, string>;
  before(async () => (keys = await breakAfterSnapshot(theBed())));

  it('keeps the writes after the snapshot when all databases are broken, and can be continued and undone', async () => {
    const bed = theBed();
    const digests = await bed.root(1, DIGESTS);

    assert.equal((await recoverRun(bed, [...SNAPSHOT, '--repo', 'repo'])).code, 2);
    const back = await recoverRun(bed, [...SNAPSHOT, '--replace', 'etcd-1,etcd-2,etcd-3']);
    assert.equal(back.data.situation, 'restore', back.said);
    assert.doesNotMatch(back.data.summary, /replay/);

    const partial = await previewAndExecute(bed, 'restore', [...SNAPSHOT, '--target-members', '3'], [1, 2]);
    assert.equal(partial.code, 8, partial.said);
    assert.match(partial.data.summary, /replay of entries/);
    const result = await recoverRun(bed, [...SNAPSHOT, '--execute', '--confirm', partial.data.confirm]);
    await assertFullStrength(bed, result, keys);

    const undo = ['recover', 'undo', '--execute', '--confirm', result.data.confirm, '--override', 'data-moved-on'];
    const undone = await bed.cli(undo);
    assert.equal(undone.code, 0, undone.stdout + undone.stderr);
    assert.equal(await bed.root(1, DIGESTS), digests);
  });

  it('salvages those writes if this machine has no etcd, although no file has the address of the member', async () => {
    const bed = theBed();
    // The undo has left the broken databases.
    await bed.laptop('rm -r case-*');
    const result = await previewAndExecute(bed, 'recover', [...SNAPSHOT, '--binary', './missing', '--skip-rehearsal']);
    await assertFullStrength(bed, result, keys);
    assert.deepEqual([result.data.salvage?.result, result.data.oldVoters], ['exact', null]);
  });
});
