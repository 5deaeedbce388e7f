// What restore drills and a real restore leave for an auditor, from real runs.
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import fs from 'node:fs';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import { readEvents, startClient } from '../backup-helpers.ts';
import { type Bed, useBed, waitFor } from '../bed/bed.ts';
import { previewAndExecute } from '../run-helpers.ts';

const SPARES = [2];
const VALUE = 'only-production-has-this';
const KEPT = [
  'backups',
  'drills',
  '2027-q1',
  'wrong-key',
  'failed-check',
  'history.html',
  'again.html',
  'case/report.html',
];

describe('the evidence of restores', function () {
  this.timeout(420_000);
  this.bail(true);
  const theBed = useBed({ product: 'etcd', hosts: 1, spares: 1 });
  let bed: Bed;
  let passed: DrillRecord;

  async function type(line: string, code: number, ...more: string[]): Promise<any> {
    const { stdout, stderr, code: found } = await bed.cli([...line.split(' '), ...more, '--json']);
    assert.equal(found, code, `${line}\n${stderr}\n${stdout}`);
    return JSON.parse(stdout).data;
  }
  const read = (file: string): string => fs.readFileSync(bed.laptopPath(file), 'utf8');
  const assertClean = async (): Promise<void> =>
    assert.equal(await bed.root(2, 'ls -A -I lost+found "$1"; nft list ruleset', bed.installer.dataDir), '');

  afterEach(() => {
    // For the picture in the guide, and for the fixture.
    const kept = process.env['RAFT_INSPECTOR_KEEP_EVIDENCE'];
    if (kept === undefined) return;
    for (const name of KEPT.filter((each) => fs.existsSync(bed.laptopPath(each))))
      fs.cpSync(bed.laptopPath(name), `${kept}/${name}`, { recursive: true });
  });

  it('records drills that pass, fail and are killed', async () => {
    bed = theBed();
    const { generateX25519Identity, identityToRecipient } = await import('age-encryption');
    const [identity, other] = [await generateX25519Identity(), await generateX25519Identity()];
    const script = `#!/bin/sh\netcdctl get secret | grep -q ${VALUE}`;
    const setUp = 'echo "$1" >key.txt; echo "$2" >other.txt; echo "$3" >application-works.sh; chmod +x *.sh';
    await bed.client(['sh', '-c', setUp, 'sh', identity, other, script]);
    await bed.put('secret', VALUE);
    const follow = ['snapshot', 'follow', ...bed.hostFlags(), '--repo', 'backups', '--format', 'ndjson'];
    const shipper = bed.spawnCli([...follow, '--recipient', await identityToRecipient(identity)]);
    await waitFor('the shipper', async () => readEvents(shipper).length > 1, 60_000);
    await startClient(bed, 'write', { count: 30 }).ended;

    const drill = `drill run restore --repo backups ${bed.hostFlags(SPARES).join(' ')} --rto 30m`;
    const run = `${drill} --execute --confirm ${(await type(`${drill} --identity key.txt`, 0)).confirm}`;
    await type(`${run} --identity other.txt --output wrong-key`, 3);
    await assertClean();
    const failed: DrillRecord = await type(
      `${run} --identity key.txt --output failed-check`,
      3,
      '--check',
      `etcdctl get secret; exit 1 # ${VALUE}`,
    );
    assert.deepEqual([failed.rtoMs, failed.restore?.cleanUp.isDone], [null, true]);
    await assertClean();
    const waiting = ['--identity', 'key.txt', '--check', 'touch checking && sleep 60'];
    const killed = bed.spawnCli([...run.split(' '), ...waiting]);
    await waitFor('the check', async () => fs.existsSync(bed.laptopPath('checking')), 180_000);
    killed.kill('SIGKILL');
    await killed.ended;
    passed = await type(`${run} --identity key.txt --check ./application-works.sh --output 2027-q1`, 0);
    assert.notEqual((await type('doctor --repo backups', 0)).protection.provenAt, null);
    shipper.kill('SIGTERM');
    await shipper.ended;

    const { runs } = await type('drill history --repo backups -o history.html', 0);
    assert.deepEqual(
      runs.map(({ verdict }: DrillRecord) => verdict),
      ['fail', 'fail', 'could-not-run', 'pass'],
    );
    assert.match(read('history.html'), /wrong-key.*own check 1: etcdctl.*was killed/s);
    for (const name of fs.readdirSync(bed.laptopPath('backups/history/drill')))
      assert.doesNotMatch(read(`backups/history/drill/${name}`), new RegExp(`${VALUE}|get secret|--identity`));
  });

  it('makes the report of a drill again from the repository', async () => {
    const { path, sha256 } = passed.restore!.snapshot!;
    assert.equal(
      sha256,
      hash('sha256', fs.readFileSync(bed.laptopPath(`backups/snapshots/${path.split('/').at(-1)}`))),
    );
    const kept: DrillRecord = await type(
      `drill report ${passed.drillId} --repo backups --history none -o again.html`,
      0,
    );
    assert.deepEqual([kept.objectives, kept.restore?.reached], [passed.objectives, passed.restore?.reached]);
    for (const file of ['again.html', '2027-q1/report.html']) assert.ok(read(file).includes(sha256), file);
  });

  it('gives the digest, the keys and the checks in the report of recover run', async () => {
    await Promise.all(bed.members.map((n) => bed.stopService(n)));
    const flags = ['--repo', 'backups', '--identity', 'key.txt', '--case', 'case'];
    const { code, data, said } = await previewAndExecute(bed, 'restore', flags, SPARES);
    assert.equal(code, 0, said);
    assert.deepEqual([data.restored?.sha256, data.restored?.keys], [passed.restore?.snapshot?.sha256, 31]);
    assert.match(read('case/report.html'), /31 keys.*old when the recovery began.*verify: leader.*rehearsal: /s);
  });
});
