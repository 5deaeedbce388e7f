import assert from 'node:assert/strict';
import { type Bed, LAPTOP, useBed, waitFor } from '../bed/bed.ts';
import { assertFullStrength, recoverRun, writeKeys } from '../run-helpers.ts';

async function assertRefusedUnchanged(bed: Bed, code: number, reason: RegExp, flags: string[] = []): Promise<void> {
  const pid = (): Promise<string> => bed.root(3, 'systemctl show -p MainPID etcd');
  const before = await pid();
  const preview = await recoverRun(bed, flags);
  assert.equal(preview.code, code, preview.said);
  assert.match(preview.error?.message ?? preview.data.summary, reason);
  const run = await recoverRun(bed, [...flags, '--execute', '--confirm', preview.data.confirm]);
  assert.equal(run.code, code, run.said);
  assert.equal(await pid(), before);
}

// The tests of this block continue one outage.
describe('recover run: obstacles are found before a server is stopped', function () {
  this.timeout(600_000);
  this.bail(true);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const restarts = async (): Promise<number> => Number(await bed().root(3, 'systemctl show -P NRestarts client'));
  let keys: Record<string, string>;
  before(async () => {
    keys = await writeKeys(bed(), 'key', 3);
    await bed().client(['etcdctl', '--endpoints', bed().endpoint(3), 'snapshot', 'save', 'night.db']);
    await Promise.all([1, 2].map((n) => bed().wipe(n)));
  });

  it('finds a masked unit on the survivor', async () => {
    await bed().root(3, 'systemctl mask etcd');
    await assertRefusedUnchanged(bed(), 4, /etcd\.service on etcd-3 is masked/);
    await bed().root(3, 'systemctl unmask etcd');
  });

  it('needs forwarding or a direct way, and has only the direct way from now on', async () => {
    for (const n of bed().members)
      await bed().root(n, 'echo "AllowTcpForwarding no" >>/etc/ssh/sshd_config; systemctl restart ssh');
    await bed().root(LAPTOP, 'ip rule add dport 2379 blackhole');
    await assertRefusedUnchanged(bed(), 6, /does not allow a connection to be forwarded/);
    await bed().root(LAPTOP, 'ip rule del dport 2379 blackhole');
  });

  it('recovers beside a failing client and a dependent service, and says which servers are stopped if a step fails', async () => {
    const units = {
      client:
        'Wants=etcd.service\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/false\nRestart=always\nRestartSec=0.5',
      api: 'Requires=etcd.service\n[Service]\nExecStart=/bin/sleep 9999\nRestart=always',
    };
    for (const [name, text] of Object.entries(units))
      await bed().root(3, 'printf "[Unit]\\n%s\\n" "$2" >"/etc/systemd/system/$1.service"', name, text);
    await bed().root(3, 'systemctl daemon-reload; systemctl start --no-block client api');
    await waitFor('a restart of the client', async () => (await restarts()) > 0);
    const dropIn = '/etc/systemd/system/etcd.service.d';
    await bed().root(
      1,
      `mkdir -p ${dropIn}; printf '[Service]\\nExecStartPre=/bin/false\\nRestart=no\\n' >${dropIn}/fail.conf; systemctl daemon-reload`,
    );
    const { data } = await recoverRun(bed());
    assert.match(data.risks.join('\n'), /client\.service/);
    assert.match(data.risks.join('\n'), /api\.service/);
    const flags = ['--execute', '--confirm', data.confirm];
    const { code, stderr } = await bed().cli(['recover', 'run', ...bed().hostFlags(), ...flags]);
    assert.notEqual(code, 0);
    assert.match(
      stderr.replaceAll(/\s+/g, ' '),
      /The server is stopped on etcd-1 and etcd-2\. The server is running on etcd-3\./,
    );

    await bed().root(1, `rm ${dropIn}/fail.conf; systemctl daemon-reload`);
    assert.deepEqual((await recoverRun(bed())).data.loss, data.loss, 'the loss of the recovery stays the same');
    await assertFullStrength(bed(), await recoverRun(bed(), flags), keys);
    assert.equal((await bed().root(3, 'systemctl is-active api')).trim(), 'active');
    const soFar = await restarts();
    await waitFor('a further restart of the client', async () => (await restarts()) > soFar);
  });

  it('asks for a snapshot when no host has data, and says if its restore cannot be rehearsed', async () => {
    await Promise.all(bed().members.map((n) => bed().wipe(n)));
    const without = await recoverRun(bed());
    assert.deepEqual([without.code, without.data.situation], [9, 'conflict'], without.said);
    const unrehearsed = await bed().cli(['recover', 'run', ...bed().hostFlags(), '--snapshot', 'night.db'], {
      env: { ETCD_BINARY: '/no/etcd' },
    });
    assert.match(unrehearsed.stdout.replaceAll(/\s+/g, ' '), /The rehearsal will be skipped/);
  });
});

describe('recover run on an etcd with authentication', function () {
  this.timeout(600_000);
  const bed = useBed({ product: 'etcd', electionMs: 500 });
  const etcdctl = (n: number, words: string): Promise<string> =>
    bed().client(['sh', '-c', `etcdctl --endpoints ${bed().endpoint(n)} ${words}`]);
  const as = (user: string, ...flags: string[]) =>
    bed().cli(['recover', 'run', ...bed().hostFlags(), '--json', ...flags], {
      env: { ETCDCTL_USER: `${user}:secret` },
    });

  it('asks for a user with the root role, and recovers with one', async () => {
    await bed().put('key', 'value', 3);
    for (const words of ['user add root:secret', 'user add reader:secret', 'auth enable']) await etcdctl(3, words);
    await etcdctl(3, '--user root:secret get key');
    await Promise.all([1, 2].map((n) => bed().wipe(n)));
    const anonymous = await recoverRun(bed());
    assert.equal(anonymous.code, 4, anonymous.said);
    assert.match(anonymous.said, /not-authorized[^]*ETCDCTL_USER/);
    await bed().stopService(3);
    await assertRefusedUnchanged(bed(), 4, /authentication is on in the data, and no user is given/);
    assert.match((await as('reader')).stdout, /reader is not a user with the root role/);
    const { confirm } = JSON.parse((await as('root')).stdout).data;
    const { code, stdout, stderr } = await as('root', '--execute', '--confirm', confirm);
    assert.equal(code, 0, stdout + stderr);
    for (const n of bed().members) assert.equal(await etcdctl(n, '--user root:secret get key'), 'key\nvalue\n');
    await assert.rejects(etcdctl(1, 'get key'), /permission denied/);

    await bed().wipe(2);
    assert.match((await as('reader')).stdout, /"rule": "not-authorized"/);
  });
});
