import assert from 'node:assert/strict';
import fs from 'node:fs';
import { PAGE_BYTES, readUsed, walkTree } from '../../salvage/bolt-pages.ts';
import { type Bed, useBed } from '../bed/bed.ts';
import { actions, assertFullStrength, previewAndExecute, recoverRun } from '../run-helpers.ts';

const DB = '/var/lib/etcd/member/snap/db';

describe('hosts: recover run salvages an etcd whose members are all damaged or lost', function () {
  this.timeout(300_000);
  const theBed = useBed({ product: 'etcd', electionMs: 500 });
  const keys = Object.fromEntries(
    Array.from({ length: 24 }, (_, n) => [`key-${n + 10}`, `value ${n + 10};`.repeat(90)]),
  );

  /** Zeroes every page that holds the value of this key. */
  function lose(bed: Bed, n: number, key: string): void {
    const file = bed.path(n, DB);
    const db = fs.readFileSync(file);
    const value = keys[key] ?? '';
    for (let at = db.indexOf(value); at >= 0; at = db.indexOf(value)) {
      const start = at - (at % PAGE_BYTES);
      db.fill(0, start, start + PAGE_BYTES);
    }
    fs.writeFileSync(file, db);
    assert.ok(walkTree(readUsed(file)).broken.length > 0);
  }

  // The log of a restored cluster lacks its first writes, as that of an old one does.
  before(async () => {
    const bed = theBed();
    for (const [key, value] of Object.entries(keys)) await bed.put(key, value, 1);
    assert.equal((await bed.cli(['snapshot', 'save', '-o', 'backup.db', ...bed.hostFlags()])).code, 0);
    await Promise.all(bed.members.map((n) => bed.wipe(n)));
    await assertFullStrength(bed, await previewAndExecute(bed, 'restore', ['--snapshot', 'backup.db']), keys);
  });

  it('repairs one damaged member from another without a flag, and adds the others', async () => {
    const bed = theBed();
    await Promise.all([bed.wipe(1), bed.stopService(2), bed.stopService(3)]);
    lose(bed, 2, 'key-14');
    lose(bed, 3, 'key-26');
    const result = await previewAndExecute(bed, 'recover');
    assert.equal(result.data.salvage?.result, 'exact', result.said);
    assert.equal(result.data.loss.verdict, 'possible');
    assert.equal(result.data.events.find(({ step }) => step === 'rehearse')?.status, 'done', result.said);
    await assertFullStrength(bed, result, keys);
  });

  it('prints the command that salvages the last copy in part, and undoes that', async () => {
    const bed = theBed();
    await Promise.all([bed.wipe(1), bed.wipe(2), bed.stopService(3)]);
    lose(bed, 3, 'key-20');
    const digest = await bed.root(3, `sha256sum ${DB}`);
    await bed.laptop('rm -r case-*');
    const refused = await recoverRun(bed, ['--execute']);
    assert.equal(refused.code, 9, refused.said);

    const preview = await bed.laptop(refused.next[0] ?? '');
    assert.match(preview.stdout, /Doubts +A key that was last changed in revisions \d+-\d+ may be missing/);
    const next = /^Next: (.*)$/m.exec(preview.stdout + preview.stderr)?.[1] ?? '';
    assert.match(next, /--salvage .*--confirm/);
    const done = await bed.laptop(`${next} --json`);
    assert.equal(done.code, 0, done.stdout + done.stderr);
    const result = JSON.parse(done.stdout);
    assert.deepEqual([actions(result), result.data.loss.verdict], [['join', 'join', 'recover'], 'certain']);
    for (const n of bed.members) {
      const left = await bed.readAll(n);
      assert.ok(Object.keys(left).length >= 16 && !('key-20' in left), Object.keys(left).join());
      for (const [key, value] of Object.entries(left)) assert.equal(value, keys[key]);
    }

    let undone = await bed.cli(['recover', 'undo', '--execute', '--json']);
    if (undone.code !== 0) undone = await bed.laptop((JSON.parse(undone.stdout) as { next: string[] }).next[0]!);
    assert.equal(await bed.root(3, `sha256sum ${DB}`), digest, undone.stdout + undone.stderr);
  });
});
