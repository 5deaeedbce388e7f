import assert from 'node:assert/strict';
import fs from 'node:fs';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { until } from '../../helpers/lab.ts';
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

/** The hosts have no Node, so the shipper reads a mirror of the first one's files on the laptop. */
async function mirror(bed: Bed): Promise<void> {
  const { code, stderr } = await bed.laptop(
    'mkdir -p mirror && ssh etcd-1 sudo tar cf - -C /var/lib/etcd member | tar xf - --overwrite -C mirror',
  );
  assert.equal(code, 0, stderr);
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
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  let isUsed = false;
  beforeEach(async () => {
    if (isUsed) await theBed().reset();
    isUsed = true;
  });

  it('keeps the writes after the snapshot when all databases are broken, and can be continued and undone', async () => {
    const bed = theBed();
    const keys = await breakAfterSnapshot(bed);
    const digests = await bed.root(1, DIGESTS);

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
    const keys = await breakAfterSnapshot(bed);
    const result = await previewAndExecute(bed, 'recover', [...SNAPSHOT, '--binary', './missing', '--skip-rehearsal']);
    await assertFullStrength(bed, result, keys);
    assert.deepEqual([result.data.salvage?.result, result.data.oldVoters], ['exact', null]);
  });

  it('brings back a cluster that has lost all disks from an encrypted repository', async () => {
    const bed = theBed();
    const identity = await generateIdentity();
    fs.writeFileSync(bed.laptopPath('key.txt'), `${identity}\n`);
    const readShipped = async (): Promise<number> => {
      const { stdout } = await bed.cli(['snapshot', 'list', '--repo', 'repo', '--json']);
      return (
        (JSON.parse(stdout) as { data: { ranges: { lastIndex: number }[] } | null }).data?.ranges[0]?.lastIndex ?? 0
      );
    };
    const before = await writeKeys(bed, 'before', 1);
    await mirror(bed);
    const follow = ['snapshot', 'follow', 'mirror', '--repo', 'repo', '--endpoint', bed.endpoint(1)];
    const shipper = bed.spawnCli([...follow, '--recipient', await identityToRecipient(identity)]);
    const first = await until('a snapshot', async () => (await readShipped()) || null);
    const keys = { ...before, ...(await writeKeys(bed, 'after', 1)) };
    await mirror(bed);
    await until('the log', async () => (await readShipped()) >= first + 3);
    await shipper.kill();
    await Promise.all(bed.members.map((n) => bed.wipe(n)));

    const args = ['--repo', 'repo', '--identity', 'key.txt'];
    assert.equal((await recoverRun(bed, [...args, ...SNAPSHOT])).code, 2);
    const result = await previewAndExecute(bed, 'restore', args);
    await assertFullStrength(bed, result, keys);
    assert.match(result.data.loss.lines[0] ?? '', /shipped at/);
    assert.equal((await recoverRun(bed, args)).data.situation, 'healthy');
  });
});
