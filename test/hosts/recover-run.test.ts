import assert from 'node:assert/strict';
import fs from 'node:fs';
import { useBed } from './bed/bed.ts';
import {
  actions,
  assertFullStrength,
  assertSurvivesRestart,
  previewAndExecute,
  recoverRun,
  writeKeys,
} from './run-helpers.ts';

/** Freezes etcd until 4 s after a client has connected to it. */
const PAUSE_WHEN_ASKED = `pid=$(systemctl show --value -p MainPID etcd)
kill -STOP "$pid"
for _ in $(seq 600); do ss -Hltn 'sport = 2379' | grep -q '^LISTEN *[1-9]' && break; sleep 0.2; done
sleep 4
kill -CONT "$pid"`;

// Each test leaves a healthy cluster to the next one.
describe('recover run on three hosts with etcd', function () {
  this.timeout(300_000);
  const theBed = useBed({ product: 'etcd' });
  this.bail(true);
  let keys: Record<string, string>;
  before(async () => (keys = await writeKeys(theBed(), 'before', 3)));

  it('leaves a healthy cluster alone, and starts servers that are only stopped', async () => {
    const bed = theBed();
    const healthy = await recoverRun(bed, ['--execute']);
    assert.equal(healthy.data.situation, 'healthy', healthy.said);
    await assertFullStrength(bed, healthy, keys);
    assert.equal(fs.existsSync(bed.laptopPath(healthy.data.caseDir)), false);
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(1), 'snapshot', 'save', 'backup.db']);
    const unneeded = await recoverRun(bed, ['--snapshot', 'backup.db']);
    assert.equal(unneeded.data.situation, 'healthy', unneeded.said);

    // The first question to etcd-2 times out, as on a busy host.
    const [, slow] = await Promise.all([bed.root(2, PAUSE_WHEN_ASKED), recoverRun(bed)]);
    assert.equal(slow.data.situation, 'healthy', slow.said);

    await Promise.all([1, 2, 3].map((n) => bed.stopService(n)));
    const started = await recoverRun(bed, ['--execute']);
    assert.equal(started.data.situation, 'start', started.said);
    await assertFullStrength(bed, started, keys);
  });

  it('starts a stopped host whose majority runs on hosts that were not named', async () => {
    const bed = theBed();
    await bed.stopService(3);
    Object.assign(keys, await writeKeys(bed, 'meanwhile', 1));
    await assertFullStrength(bed, await previewAndExecute(bed, 'start', ['--case', 'one-host'], [3]), keys);
  });

  it('replaces a member whose data is damaged while the majority serves, and keeps that data', async () => {
    const bed = theBed();
    await bed.stopService(2);
    await bed.root(2, 'rm /var/lib/etcd/member/wal/*.wal; echo mine > /var/lib/etcd/member/note');
    const unconfirmed = await recoverRun(bed, ['--execute']);
    assert.equal(unconfirmed.code, 2, unconfirmed.said);

    const result = await previewAndExecute(bed, 'replace');
    assert.deepEqual(actions(result), ['keep', 'rejoin', 'keep']);
    await assertFullStrength(bed, result, keys);
    assert.equal((await bed.root(2, 'find /var/lib/etcd -name note | xargs cat')).trim(), 'mine');
  });

  it('stops at a host of another cluster, until it is told which cluster to keep', async () => {
    const bed = theBed();
    await bed.wipe(3);
    await bed.root(3, `sed -i 's/^\\(ETCD_INITIAL_CLUSTER=.\\?\\)etcd-1=.*,etcd-3=/\\1etcd-3=/' /etc/default/etcd`);
    await bed.startService(3);
    await bed.put('foreign', 'value', 3);

    const conflict = await recoverRun(bed, ['--execute', '--confirm', 'whatever']);
    assert.deepEqual([conflict.code, conflict.data.situation], [4, 'conflict'], conflict.said);
    assert.deepEqual(await bed.readAll(3), { foreign: 'value' });
    await bed.stopService(3);
    assert.match((await recoverRun(bed)).data.summary, /etcd-3 holds data of another cluster/i);
    await Promise.all([bed.stopService(1), bed.stopService(2)]);
    assert.match((await recoverRun(bed)).data.summary, /different clusters/);

    await assertFullStrength(bed, await previewAndExecute(bed, 'replace', ['--keep', 'etcd-1']), keys);
  });

  it('finishes without hosts that are off, and adds them when they are back with the old cluster', async () => {
    const bed = theBed();
    await Promise.all([bed.powerOff(1), bed.powerOff(2)]);
    const partial = await previewAndExecute(bed, 'recover');
    assert.equal(partial.code, 8, partial.said);
    assert.deepEqual(actions(partial), ['missing', 'missing', 'recover']);
    assert.match(partial.data.risks.join(' '), /etcd-1 and etcd-2 cannot be reached, and may still be running/);
    const later = await writeKeys(bed, 'later', 3);

    await Promise.all([bed.powerOn(1), bed.powerOn(2)]);
    const result = await recoverRun(bed, ['--execute', '--confirm', partial.data.confirm]);
    await assertFullStrength(bed, result, { ...keys, ...later });
    assert.equal(result.data.situation, 'recover');
    await assertSurvivesRestart(bed, { ...keys, ...later });
  });
});
