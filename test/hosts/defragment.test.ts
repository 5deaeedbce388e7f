import assert from 'node:assert/strict';
import { useBed } from './bed/bed.ts';

describe('doctor --execute on etcd hosts with small disks', function () {
  this.timeout(400_000);
  const bed = useBed({ product: 'etcd' });

  it('begins nothing that does not fit, names a leftover copy, and goes on when there is room', async () => {
    const hosts = bed().hostFlags(bed().members);
    const etcdctl = (words: string) => bed().laptop(`etcdctl --endpoints ${bed().endpoint(1)} ${words}`);
    const resize = async (spareBytes: number): Promise<void> => {
      const used = Number(await bed().root(2, 'df -B1 --output=used /var/lib/etcd | tail -n 1'));
      await bed().root(2, `mount -o remount,size=${used + spareBytes} /var/lib/etcd`);
    };
    for (const n of bed().members) {
      await bed().root(n, 'echo ETCD_QUOTA_BACKEND_BYTES=8000000 >> /etc/default/etcd');
      await bed().restart(n);
      await bed().waitHealthy();
    }
    const put = `etcdctl --endpoints ${bed().endpoint(1)} put large <value`;
    await bed().laptop(`head -c 90000 /dev/urandom | base64 >value; while ${put}; do :; done`);

    await resize(12e6);
    const seen = await bed().cli(['doctor', ...hosts]);
    assert.match(seen.stdout, /FAIL +defragment-room +the disk of etcd-2 has/);
    assert.match(seen.stdout, /FAIL +disks +the disk is nearly full on etcd-2/);
    assert.doesNotMatch(seen.stdout + seen.stderr, /--execute/);
    const short = await bed().cli(['doctor', ...hosts, '--execute']);
    assert.match(short.stderr, /REFUSED +no-space: the disk of etcd-2 has .* free, and the copy .* needs up to/);
    assert.match(short.stderr, /without their history: raft-inspector doctor .*--execute --override no-space\n/);
    assert.doesNotMatch(short.stderr, /Next:/);
    assert.equal((await etcdctl('get large --rev 3 --keys-only')).code, 0, 'the history is still there');

    const blind = await bed().cli(['doctor', '--endpoint', bed().endpoint(1), '--execute']);
    assert.match(blind.stderr, /REFUSED +room-unknown[^]*^Next: raft-inspector doctor --execute --host \S+$/m);

    await resize(200e6);
    await bed().root(3, 'head -c 1000000 /dev/urandom >"$(dirname "$(find /var/lib/etcd -name db)")/db.tmp.123"');
    const left = await bed().cli(['doctor', ...hosts, '--execute', '--json']);
    const { error } = JSON.parse(left.stdout) as { error: { message: string; hint: string } };
    assert.match(error.message, /has left \S+\/db\.tmp\.123 .* on etcd-3/);
    assert.equal((await bed().laptop(error.hint.slice(error.hint.indexOf('ssh ')))).code, 0, error.hint);

    const done = await bed().cli(['doctor', ...hosts, '--execute']);
    assert.equal((await etcdctl('put a b')).code, 0, done.stdout + done.stderr);
  });
});
