import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import {
  actions,
  assertFullStrength,
  assertSurvivesRestart,
  previewAndExecute,
  recoverRun,
  writeKeys,
} from '../run-helpers.ts';

describe('recover run on etcd hosts that give trouble', function () {
  this.timeout(600_000);
  const theBed = useBed({ product: 'etcd', spares: 1, supervisor: 'scripts', electionMs: 500 });
  let isUsed = false;
  let keys: Record<string, string>;
  beforeEach(async () => {
    if (isUsed) await theBed().reset();
    isUsed = true;
    keys = await writeKeys(theBed(), 'before', 3);
  });

  /** Leaves the third host as the only survivor, and returns the flags that execute the recovery. */
  async function loseTwo(): Promise<string[]> {
    const bed = theBed();
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    const preview = await recoverRun(bed);
    assert.equal(preview.data.situation, 'recover', preview.said);
    return ['--execute', '--confirm', preview.data.confirm];
  }

  it('lets a spare host take the place of one that is gone', async () => {
    const bed = theBed();
    await bed.powerOff(1);
    const result = await previewAndExecute(bed, 'replace', [], [2, 3, 4]);
    await assertFullStrength(bed, result, keys, [2, 3, 4]);
    // etcd may hang in a graceful stop while it has unsent data for a host that lost its power.
    await Promise.all([2, 3, 4].map((n) => bed.powerOff(n)));
    await Promise.all([2, 3, 4].map((n) => bed.powerOn(n)));
    // The service of a spare host is not started at boot.
    await bed.startService(4);
    await bed.waitHealthy([2, 3, 4]);
    assert.deepEqual(await bed.readAll(4), keys);
  });

  it('kills a server that hangs in its shutdown, and says so', async () => {
    const bed = theBed();
    const execute = await loseTwo();
    // The stop script sends no signal, so it waits as it does for a server that hangs.
    await bed.root(3, `sed -i '/^  kill "$pid"$/d' "$(command -v etcd-service)"`);
    const result = await recoverRun(bed, execute);
    await assertFullStrength(bed, result, keys);
    assert.match(JSON.stringify(result.data), /etcd on etcd-3 had not stopped after 90 s, and was killed/);
  });

  it('starts a stopped host whose majority runs on hosts that were not named', async () => {
    const bed = theBed();
    await bed.stopService(3);
    const later = await writeKeys(bed, 'later', 1);
    await assertFullStrength(bed, await previewAndExecute(bed, 'start', [], [3]), { ...keys, ...later });
  });

  it('does not take an empty cluster on reinstalled hosts for the real one', async () => {
    const bed = theBed();
    await bed.stopService(3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    await Promise.all([bed.startService(1), bed.startService(2)]);
    await bed.readAll(1);
    const result = await previewAndExecute(bed, 'recover');
    assert.deepEqual(actions(result), ['rejoin', 'rejoin', 'recover']);
    await assertFullStrength(bed, result, keys);
  });

  it('asks for a decision when the old majority comes back with writes that the recovery lacks', async () => {
    const bed = theBed();
    await bed.stopService(3);
    await writeKeys(bed, 'lost', 1);
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const partial = await previewAndExecute(bed, 'recover');
    assert.equal(partial.code, 8, partial.said);
    // Old members that reach the recovered one learn that they were removed, and end.
    await bed.stopService(3);
    await Promise.all([bed.powerOn(1), bed.powerOn(2)]);
    await Promise.all([bed.startService(1), bed.startService(2)]);
    await bed.readAll(1);

    const conflict = await recoverRun(bed, ['--execute', '--confirm', partial.data.confirm]);
    assert.deepEqual([conflict.code, conflict.data.situation], [4, 'conflict'], conflict.said);
    await assertFullStrength(bed, await previewAndExecute(bed, 'replace', ['--keep', 'etcd-3']), keys);
  });

  it('names the writes that only returning hosts hold', async () => {
    const bed = theBed();
    await bed.stopService(3);
    await writeKeys(bed, 'lost', 1);
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const partial = await previewAndExecute(bed, 'recover');
    await Promise.all([1, 2].map((n) => bed.powerOn(n, { services: false })));
    const execute = ['--execute', '--confirm', partial.data.confirm];
    const refused = await recoverRun(bed, execute);
    assert.equal(refused.code, 4, refused.said);
    assert.match(refused.data.summary, /lacks 3 committed writes .* of etcd-1 and 3 committed writes .* of etcd-2/);
    const result = await recoverRun(bed, [...execute, '--keep', 'etcd-3']);
    await assertFullStrength(bed, result, keys);
    assert.equal(result.data.loss.verdict, 'certain');
    assert.match(result.data.loss.lines.join(' '), /etcd-1 holds 3 committed writes/);
  });

  it('does not take the consent to a replacement for that to a recovery', async () => {
    const bed = theBed();
    await bed.stopService(1);
    await bed.wipe(1);
    const preview = await recoverRun(bed);
    assert.equal(preview.data.situation, 'replace', preview.said);
    await Promise.all([bed.stopService(2), bed.stopService(3)]);
    assert.equal((await recoverRun(bed, ['--replace', 'etcd-3'])).data.situation, 'conflict');
    await bed.wipe(2);
    const refused = await recoverRun(bed, ['--execute', '--confirm', preview.data.confirm]);
    assert.equal(refused.code, 7, refused.said);
    await assertFullStrength(bed, await previewAndExecute(bed, 'recover'), keys);
  });

  it('does not start a member beside a cluster that was founded again with the same ids', async () => {
    const bed = theBed();
    for (let round = 0; round < 4; round += 1) await assertSurvivesRestart(bed, keys);
    await bed.stopService(3);
    await Promise.all([bed.wipe(1), bed.wipe(2)]);
    await Promise.all([bed.startService(1), bed.startService(2)]);
    for (let round = 0; round < 15; round += 1) await writeKeys(bed, 'new', 1);
    const result = await recoverRun(bed, ['--execute']);
    assert.deepEqual([result.code, result.data.situation], [4, 'conflict'], result.said);
    assert.match(result.data.summary, /serves on etcd-1 and etcd-2 lacks \d+ committed writes .* of etcd-3/);
  });

  it('goes back to a snapshot when every host is to be replaced', async () => {
    const bed = theBed();
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'snapshot', 'save', 'backup.db']);
    await writeKeys(bed, 'unwanted', 1);
    const args = ['--snapshot', 'backup.db', '--replace', 'etcd-1,etcd-2,etcd-3'];
    await assertFullStrength(bed, await previewAndExecute(bed, 'restore', args), keys);
  });

  it('changes nothing while a host refuses the login or sudo', async () => {
    const bed = theBed();
    const execute = await loseTwo();
    await bed.root(1, 'mv /etc/sudoers.d /etc/sudoers.off; mkdir /etc/sudoers.d');
    const refused = await recoverRun(bed, execute);
    assert.equal(refused.code, 6, refused.said);
    assert.match(refused.error!.message, /sudo.*etcd-1|etcd-1.*sudo/);
    await bed.root(3, 'etcd-service status');
  });

  it('names a host whose service does not stop or start, and continues once it does', async () => {
    const bed = theBed();
    const execute = await loseTwo();
    const withService = (stop: string, start: string) =>
      bed.cli([
        'recover',
        'run',
        '--host',
        'etcd-1,etcd-2,etcd-3',
        '--service-stop',
        stop,
        '--service-start',
        start,
        ...execute,
      ]);
    const running = await withService('echo busy >&2; exit 1', 'etcd-service start');
    assert.equal(running.code, 8, running.stderr);
    assert.match(running.stdout + running.stderr, /etcd-3.*busy/s);
    const stopped = await withService('etcd-service stop', 'echo no such unit >&2; exit 1');
    assert.equal(stopped.code, 8, stopped.stderr);
    assert.match(stopped.stdout + stopped.stderr, /etcd-3.*no such unit/s);
    await assertFullStrength(bed, await recoverRun(bed, execute), keys);
  });

  it('names a host whose disk is full, and continues once there is room', async () => {
    const bed = theBed();
    const execute = await loseTwo();
    await bed.stopService(3);
    await bed.root(
      3,
      'mount -o remount,size=200m /var/lib/etcd; cat /dev/zero > /var/lib/etcd/lost+found/filler || true',
    );
    const full = await recoverRun(bed, execute);
    assert.notEqual(full.code, 0, full.said);
    assert.match(full.error!.message, /etcd-3/);
    await bed.root(3, 'rm /var/lib/etcd/lost+found/filler; mount -o remount,size=1g /var/lib/etcd');
    await assertFullStrength(bed, await recoverRun(bed, execute), keys);
  });

  it('keeps a second operator out', async () => {
    const bed = theBed();
    const execute = await loseTwo();
    const slow = ['--service-stop', 'etcd-service stop', '--service-start', 'sleep 5; etcd-service start'];
    const first = bed.spawnCli(['recover', 'run', '--host', 'etcd-1,etcd-2,etcd-3', ...slow, ...execute]);
    await first.waitForOutput(/backup/);
    const second = await recoverRun(bed, [...execute, '--case', 'second']);
    assert.equal(second.code, 4, second.said);
    assert.match(second.error!.message, /hosts-locked/);
    assert.equal((await first.ended).code, 0);
    assert.deepEqual(await bed.readAll(1), keys);
  });
});
