import assert from 'node:assert/strict';
import { useBed, waitFor } from '../bed/bed.ts';
import { assertFullStrength, previewAndExecute, recoverRun, writeKeys } from '../run-helpers.ts';

// The tests of this block continue one outage.
describe('recover run on etcd hosts that give trouble', function () {
  this.timeout(600_000);
  this.bail(true);
  const theBed = useBed({ product: 'etcd', supervisor: 'scripts', electionMs: 500 });
  let keys: Record<string, string>;
  let execute: string[];
  const withService = (stop: string, start: string) =>
    theBed().spawnCli([
      ...['recover', 'run', '--host', 'etcd-1,etcd-2,etcd-3', ...execute],
      ...['--service-stop', stop, '--service-start', start],
    ]);

  it('does not take the consent to a replacement for that to a recovery', async () => {
    const bed = theBed();
    keys = await writeKeys(bed, 'before', 3);
    await bed.stopService(1);
    await bed.wipe(1);
    const preview = await recoverRun(bed);
    assert.equal(preview.data.situation, 'replace', preview.said);
    await Promise.all([bed.stopService(2), bed.stopService(3)]);
    assert.equal((await recoverRun(bed, ['--replace', 'etcd-3'])).data.situation, 'conflict');
    await bed.wipe(2);
    execute = ['--execute', '--confirm', preview.data.confirm];
    const refused = await recoverRun(bed, execute);
    assert.equal(refused.code, 7, refused.said);
    const second = await recoverRun(bed);
    assert.equal(second.data.situation, 'recover', second.said);
  });

  it('names a host whose disk is full', async () => {
    const bed = theBed();
    const filler = '/var/lib/etcd/lost+found/filler';
    await bed.root(3, `mount -o remount,size=200m /var/lib/etcd; cat /dev/zero >${filler} || true`);
    const full = await recoverRun(bed, execute);
    assert.notEqual(full.code, 0, full.said);
    assert.match(full.error!.message, /etcd-3/);
    await bed.root(3, `rm ${filler}; mount -o remount,size=1g /var/lib/etcd`);
  });

  it('changes nothing while a host refuses sudo', async () => {
    const bed = theBed();
    await bed.startService(3);
    await bed.root(1, 'mv /etc/sudoers.d/ops /root');
    const refused = await recoverRun(bed, execute);
    assert.equal(refused.code, 6, refused.said);
    assert.match(refused.error!.message, /sudo.*etcd-1|etcd-1.*sudo/);
    await bed.root(3, 'etcd-service status');
    await bed.root(1, 'mv /root/ops /etc/sudoers.d');
  });

  it('names a host whose service does not stop', async () => {
    const { code, stdout, stderr } = await withService('echo busy >&2; exit 1', 'etcd-service start').ended;
    assert.equal(code, 8, stderr);
    assert.match(stdout + stderr, /etcd-3.*busy/s);
  });

  it('kills a server that hangs in its shutdown and says so, and names a host whose service does not start', async () => {
    // This command sends no signal, so it waits as it does for a server that hangs.
    const hanging = 'while etcd-service status; do sleep 1; done';
    const { code, stdout, stderr } = await withService(hanging, 'echo no such unit >&2; exit 1').ended;
    assert.equal(code, 8, stderr);
    const said = (stdout + stderr).replaceAll(/\s+/g, ' ');
    assert.match(said, /etcd on etcd-3 had not stopped after 90 s, and was killed/);
    assert.match(said, /etcd-3.*no such unit/);
  });

  it('continues once all that is repaired, and keeps a second operator out', async () => {
    const bed = theBed();
    const hold = '[ $(uname -n) != etcd-3 ] || touch /run/waiting; while [ -e /run/waiting ]; do sleep 0.1; done';
    const first = withService('etcd-service stop', `${hold}; etcd-service start`);
    await waitFor('the start', () => bed.root(3, 'test -e /run/waiting'));
    const second = await recoverRun(bed, [...execute, '--case', 'second']);
    assert.equal(second.code, 4, second.said);
    assert.match(second.error!.message, /hosts-locked/);
    await bed.root(3, 'rm /run/waiting');
    const { code, stdout, stderr } = await first.ended;
    assert.equal(code, 0, stdout + stderr);
    await bed.waitHealthy();
    assert.deepEqual(await bed.readAll(1), keys);
  });
});

describe('recover run on etcd after the old majority has come back with writes that the recovery lacks', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', supervisor: 'scripts', electionMs: 500 });

  it('names those writes, and asks for a decision, whether the old servers are stopped or serve', async () => {
    const bed = theBed();
    const keys = await writeKeys(bed, 'before', 3);
    await bed.stopService(3);
    await writeKeys(bed, 'lost', 1);
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const partial = await previewAndExecute(bed, 'recover', ['--skip-rehearsal']);
    assert.equal(partial.code, 8, partial.said);
    await Promise.all([1, 2].map((n) => bed.powerOn(n, { services: false })));
    const execute = ['--execute', '--confirm', partial.data.confirm];
    const refused = await recoverRun(bed, execute);
    assert.equal(refused.code, 4, refused.said);
    assert.match(refused.data.summary, /lacks 3 committed writes .* of etcd-1 and 3 committed writes .* of etcd-2/);

    // Old members that reach the recovered one learn that they were removed, and end.
    await bed.stopService(3);
    await Promise.all([bed.startService(1), bed.startService(2)]);
    await bed.readAll(1);
    const conflict = await recoverRun(bed, execute);
    assert.deepEqual([conflict.code, conflict.data.situation], [4, 'conflict'], conflict.said);

    const result = await previewAndExecute(bed, 'replace', ['--keep', 'etcd-3']);
    await assertFullStrength(bed, result, keys);
    assert.equal(result.data.loss.verdict, 'certain');
    assert.match(result.data.loss.lines.join(' '), /etcd-1 holds 3 committed writes/);
  });
});
