import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { MINIO, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';
import { BACKUP_HOST, BackupHost, METRICS, WITH_BACKUP_HOST } from '../backup-host.ts';
import { useBed, waitFor } from '../bed/bed.ts';

const HOSTS = ['consul-1', 'consul-2', 'consul-3'];
const CLUSTER = { host: HOSTS, 'token-file': '/root/token' };

describe('the shipped unit, on a backup host beside Consul', function () {
  this.timeout(240_000);
  before(function () {
    skipWithout(this, minioMissing() ?? programMissing('promtool', '--version'));
  });
  const bed = useBed({
    product: 'consul',
    ...WITH_BACKUP_HOST,
    customize(disk, n) {
      WITH_BACKUP_HOST.customize!(disk, n);
      if (n === BACKUP_HOST) disk.share(MINIO, '/usr/local/bin/minio');
    },
  });
  let host: BackupHost;

  const shows = (pattern: RegExp): Promise<unknown> =>
    waitFor(`metrics with ${pattern}`, async () => assert.match(await host.scrape(), pattern) ?? true, 60_000, 1000);

  async function assertFails(name: string, reason: RegExp): Promise<void> {
    const startedAt = performance.now();
    const { code } = await host.attempt(`systemctl start raft-protect@${name}`);
    const [status, seconds] = [await host.status(name), Math.round((performance.now() - startedAt) / 1000)];
    await host.run(`systemctl stop raft-protect@${name}`);
    console.log(`      ${name}, after ${seconds} s: ${/Status: .*/.exec(status)?.[0]}`);
    assert.notEqual(code, 0, status);
    assert.match(/Status: "Cannot ship: .*/.exec(status)?.[0] ?? '', reason, status);
  }

  before(async () => {
    host = new BackupHost(bed());
    await host.setUp();
    await host.write('/root/token', bed().secret('token'));
  });

  it('has stored a backup when systemctl start returns', async () => {
    await host.protect('prod', CLUSTER);
    assert.match(await host.run('raft-inspector doctor --repo /mnt/backups/prod || :'), /^ +ok +backup/m);
    await shows(/^raft_inspector_failures_tolerated\{.*flags="--profile prod".*\} 1$/m);
  });

  it('protects a second cluster with one profile and one command, and serves both at one port', async () => {
    const server = '-server -bootstrap -bind 127.0.0.1 -datacenter second -data-dir /var/tmp/second';
    await host.write('/var/tmp/second.hcl', 'disable_update_check = true\n');
    host.spawn(['consul', 'agent', ...server.split(' '), '-config-file', '/var/tmp/second.hcl']);
    await host.protect('second-dc', { endpoint: '127.0.0.1:8500', 'cluster-kind': 'consul' });
    await shows(/^raft_inspector_voters\{.*unit="raft-protect@second-dc.service".*\} 1$/m);
    await shows(/^raft_inspector_voters\{.*unit="raft-protect@prod.service".*\} 3$/m);
    const checked = spawnSync('promtool', ['check', 'metrics'], { input: await host.scrape(), encoding: 'utf8' });
    assert.equal(checked.status, 0, checked.stderr);
  });

  it('hands the port over when its holder stops, and reports that unit', async () => {
    await host.run('systemctl stop raft-protect@prod');
    await shows(/^raft_backup_unit_active\{unit="raft-protect@prod.service"\} 0$/m);
    assert.doesNotMatch(await host.scrape(), /backups\/prod/);
    // The command of the alert for a target that is down.
    assert.match((await host.attempt('systemctl status --all "raft-protect@*"')).stdout, /raft-protect@prod\.service/);
    await host.run('systemctl start raft-protect@prod');
    await shows(/^raft_backup_active\{.*backups\/prod.*\} 1$/m);
  });

  it('runs with the environment file of a release that had no profiles', async () => {
    const options = `--host ${HOSTS.join(',')} --token-file /root/token \\\n --repo /mnt/backups/old --metrics 127.0.0.1:9480`;
    await host.write('/etc/raft-inspector/old.env', `OPTIONS=${options}\n`);
    await host.run('systemctl start raft-protect@old');
    assert.match(await host.run('curl -sSf http://127.0.0.1:9480/metrics'), /^raft_backup_active\{.*backups\/old/m);
    assert.doesNotMatch(await host.scrape(), /backups\/old/);
    await host.run('systemctl stop raft-protect@old');
  });

  it('fails to start with a wrong token', async () => {
    await host.write('/root/wrong', '11111111-2222-3333-4444-555555555555');
    await host.addProfile('token', { ...CLUSTER, 'token-file': '/root/wrong' });
    await assertFails('token', /token|ACL|denied/i);
  });

  it('fails to start with a cluster that does not answer', async () => {
    await host.addProfile('closed', { endpoint: '127.0.0.1:8599', 'cluster-kind': 'consul' });
    await assertFails('closed', /127\.0\.0\.1:8599/);
  });

  it('fails to start with a repository that it cannot write to', async () => {
    await host.addProfile('read-only', { ...CLUSTER, repo: '/usr/backups' });
    await assertFails('read-only', /\/usr\/backups/);
  });

  it('fails to start without a log too, although the repository has a recent snapshot', async () => {
    await host.run('systemctl restart raft-protect@second-dc; systemctl stop raft-protect@second-dc');
    const directory = '/etc/systemd/system/raft-protect@second-dc.service.d';
    await host.run(`mkdir ${directory}`);
    await host.write(`${directory}/read-only.conf`, '[Service]\nReadOnlyPaths=/mnt/backups\n');
    await host.run('systemctl daemon-reload');
    await assertFails('second-dc', /EROFS/);
  });

  it('fails to start with a port that another program has', async () => {
    await host.addProfile('port', { ...CLUSTER, metrics: '127.0.0.1:8500' });
    await assertFails('port', /cannot listen on 127\.0\.0\.1:8500/);
  });

  it('fails to start with the repository of another cluster, and without a profile', async () => {
    await host.addProfile('foreign', { ...CLUSTER, repo: '/mnt/backups/second-dc' });
    await assertFails('foreign', /other-cluster/);
    await assertFails('misspelt', /misspelt/);
  });

  it('fails to start without a decision on encryption', async () => {
    await host.run('mkdir -p /var/tmp/minio/backups');
    const env = {
      MINIO_ROOT_USER: 'tester',
      MINIO_ROOT_PASSWORD: 'password',
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
    };
    host.spawn(['minio', 'server', '--address', '127.0.0.1:9000', '/var/tmp/minio'], env);
    await waitFor('MinIO', () => host.run('curl -sf http://127.0.0.1:9000/minio/health/cluster && echo up'));
    const variables = 'AWS_ENDPOINT_URL=http://127.0.0.1:9000\nAWS_REGION=us-east-1\n';
    await host.write(
      '/etc/raft-inspector/bucket.env',
      `${variables}AWS_ACCESS_KEY_ID=tester\nAWS_SECRET_ACCESS_KEY=password\n`,
    );
    await host.addProfile('bucket', { ...CLUSTER, repo: 's3://backups/consul' });
    await assertFails('bucket', /--recipient/);
  });

  it('keeps running through an outage, and keeps trying after a boot during one', async () => {
    await host.run('systemctl disable --now raft-protect@second-dc');
    const pid = await host.property('prod', 'MainPID');
    await Promise.all(bed().members.map((n) => bed().stopService(n)));
    await shows(/^raft_inspector_health_known\{.*\} 0$/m);
    await pause(25_000);
    assert.equal(await host.property('prod', 'MainPID'), pid);
    assert.doesNotMatch(await host.scrape(), /^raft_inspector_(?:healthy_voters|member_up|server_up)\{.*\} [1-9]/m);

    await bed().powerOff(BACKUP_HOST);
    await bed().powerOn(BACKUP_HOST);
    await waitFor('a second attempt', async () => (await host.property('prod', 'NRestarts')) !== '0', 90_000, 1000);
    await Promise.all(bed().members.map((n) => bed().startService(n)));
    await waitFor('the start', async () => (await host.property('prod', 'ActiveState')) === 'active', 90_000, 1000);
    assert.match(await host.run(`curl -sSf http://${METRICS}/metrics`), /^raft_backup_active\{.*\} 1$/m);
  });
});
