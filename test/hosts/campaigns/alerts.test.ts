// The shipped unit and the shipped rules, with a real Prometheus. Every period of the rules is cut to a third, while the
// servers and the shipper keep their real pace. A restart therefore has a third of the time that it has in production.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { issueMember } from '../../../src/engine/raft/adapters/certificates.ts';
import { ROOT } from '../../helpers/cli.ts';
import { pause } from '../../helpers/pause.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';
import { BackupHost, METRICS, WITH_BACKUP_HOST } from '../backup-host.ts';
import { useBed, waitFor } from '../bed/bed.ts';
import { callApi } from '../bed/products/hashicorp.ts';
import { type, typedFlags } from '../releases.ts';

const SECONDS = { s: 1, m: 60, h: 3600, d: 86_400 };
const PROMETHEUS = '127.0.0.1:9090';
const PROD = 'repository="/mnt/backups/prod"';

type Labels = Record<string, string>;

function scaleRules(): string {
  const rules = fs.readFileSync(path.join(ROOT, 'deploy/prometheus/backup-alerts.yml'), 'utf8');
  return rules.replace(/(?<=for: |\[)(\d+)([smhd])\b/g, (_, count, unit: 's') => `${(count * SECONDS[unit]) / 3}s`);
}

for (const product of ['etcd', 'consul', 'nomad', 'vault'] as const)
  describe(`the shipped alerts, on ${product}`, function () {
    this.timeout(400_000);
    this.bail(true);
    before(function () {
      skipWithout(this, programMissing('prometheus', '--version'));
    });
    const bed = useBed({ product, ...WITH_BACKUP_HOST });
    let host: BackupHost;

    async function ask(route: string, query = ''): Promise<any> {
      const curl = `curl -sSf -G --data-urlencode "query=$1" http://${PROMETHEUS}/api/v1/${route}`;
      return JSON.parse(await host.run(curl, query)).data;
    }

    async function query(text: string): Promise<{ metric: Labels; value: [number, string] }[]> {
      return (await ask('query', text)).result;
    }

    async function listFired(selector: string): Promise<string[]> {
      const fired = await query(`count by (alertname) (max_over_time(ALERTS{alertstate="firing",${selector}}[1h]))`);
      return fired.map(({ metric }) => metric['alertname']!).sort();
    }

    /** Returns its summary. */
    async function untilFiring(name: string, summary: RegExp): Promise<string> {
      const find = async (): Promise<string> => {
        const { alerts } = await ask('alerts');
        const found = alerts.find(
          ({ labels, state, annotations }: any) =>
            labels.alertname === name && state === 'firing' && summary.test(annotations.summary),
        );
        return found?.annotations.summary ?? assert.fail(JSON.stringify(alerts));
      };
      const found = await waitFor(name, find, 240_000, 3000);
      console.log(`      ${name}: ${found}`);
      return found;
    }

    /** A cluster of one on the backup host, with a certificate for ten days and a database of three quarters of its quota. */
    async function startSoloEtcd() {
      const names = { clusterId: 'staging', memberId: 'solo', hosts: ['127.0.0.1'] };
      const made = await issueMember(JSON.parse(bed().secret('authority')), names, { days: 10 });
      await host.write('/root/solo.crt', made.certificatePem);
      await host.write('/root/solo.key', made.privateKeyPem);
      const endpoint = 'https://127.0.0.1:2379';
      const flags = `--data-dir /var/tmp/solo --cert-file /root/solo.crt --key-file /root/solo.key --listen-client-urls ${endpoint} --advertise-client-urls ${endpoint} --listen-peer-urls http://127.0.0.1:2380`;
      const etcdctl = `etcdctl --endpoints ${endpoint} --cacert /etc/etcd/ca.crt`;
      const first = host.spawn(['etcd', ...flags.split(' ')]);
      await waitFor('a write', () => host.run(`head -c 1000000 /dev/zero | tr '\\0' x | ${etcdctl} put key`));
      await pause(1000);
      const [{ Status }] = JSON.parse(await host.run(`${etcdctl} endpoint status -w json`));
      await first.killGroup();
      const server = host.spawn([
        'etcd',
        ...flags.split(' '),
        `--quota-backend-bytes=${Math.round(Status.dbSize / 0.75)}`,
      ]);
      await host.protect('solo', { endpoint, cacert: '/etc/etcd/ca.crt' });
      return server;
    }
    let solo: Awaited<ReturnType<typeof startSoloEtcd>>;

    before(async () => {
      host = new BackupHost(bed());
      await host.setUp();
      await host.write('/root/token', bed().secret('token'));
      const cluster = { host: bed().members.map((n) => bed().name(n)) };
      await host.protect('prod', { ...cluster, ...(product !== 'etcd' && { 'token-file': '/root/token' }) });
      if (product === 'etcd') {
        solo = await startSoloEtcd();
        await host.addProfile('broken', { ...cluster, repo: '/usr/backups' });
        await host.run(
          'systemctl enable raft-protect@broken; ! systemctl start raft-protect@broken; systemctl stop raft-protect@broken',
        );
      }
      if (product === 'vault') {
        const policy = 'path "sys/storage/raft/snapshot" { capabilities = ["read"] }';
        await callApi(bed(), 1, 'sys/policies/acl/narrow', { policy });
        const { auth } = await callApi<any>(bed(), 1, 'auth/token/create', { policies: ['narrow'], period: '24h' });
        await host.write('/root/narrow', auth.client_token);
        await host.protect('narrow', { ...cluster, 'token-file': '/root/narrow' });
      }
      const pod = { app_kubernetes_io_name: 'raft-protect', app_kubernetes_io_instance: 'backup', namespace: 'vault' };
      const config = {
        global: { scrape_interval: '5s', evaluation_interval: '5s' },
        rule_files: ['/root/rules.yml'],
        scrape_configs: [
          { job_name: 'raft-backup', static_configs: [{ targets: [METRICS, '127.0.0.1:9480'] }] },
          // A stand-in for the discovery of a pod.
          { job_name: 'pods', static_configs: [{ targets: ['127.0.0.1:9481'], labels: pod }] },
        ],
      };
      await host.write('/root/rules.yml', scaleRules());
      await host.write('/root/prometheus.yml', JSON.stringify(config));
      const flags = `--config.file=/root/prometheus.yml --storage.tsdb.path=/var/tmp/tsdb --web.listen-address=${PROMETHEUS}`;
      host.spawn(['prometheus', ...flags.split(' ')]);
    });

    const untilHealthy = () =>
      waitFor(
        'three healthy voters',
        async () => (await query(`raft_inspector_healthy_voters{${PROD}} == 3`)).length === 1,
        90_000,
        2000,
      );

    it('stay silent through two rolling restarts', async () => {
      await untilHealthy();
      assert.equal((await query(`raft_inspector_certificate_expiry_timestamp_seconds{${PROD}} > time()`)).length, 1);
      const hosts = bed().hostFlags().join(' ');
      const { version } = (await type(bed(), `raft-inspector member list ${hosts}`)).data.members[0]!;
      for (const file of ['first.yaml', 'second.yaml']) {
        const planned = await type(bed(), `raft-inspector upgrade plan --to ${version} -o ${file} ${hosts}`);
        assert.equal(planned.code, 0, planned.said);
        const { code, said } = await type(bed(), `raft-inspector upgrade run ${file} ${typedFlags(bed())} --execute`);
        assert.equal(code, 0, said);
      }
      await pause(20_000);
      await untilHealthy();
      await waitFor('no pending alert', async () => (await query(`ALERTS{${PROD}}`)).length === 0, 60_000, 2000);
      const pending = await query(`max by (alertname) (count_over_time(ALERTS{${PROD}}[1h])) * 5`);
      const shown = pending.map(({ metric, value }) => `${metric['alertname']} ${value[1]} s`);
      console.log(`      pending in all: ${shown.join(', ') || 'none'}`);
      assert.deepEqual(await listFired(PROD), []);
    });

    it('fire for a voter that is down, and for the lost margin, with a command that shows it', async () => {
      await bed().stopService(3);
      // Autopilot takes the dead server off the list.
      const name = ['consul', 'nomad'].includes(product) ? 'RaftClusterVoterRemoved' : 'RaftClusterVoterDown';
      await untilFiring(name, /(?:-3 is down|now 2)\. Type: raft-inspector doctor --profile prod$/);
      const summary = await untilFiring('RaftClusterMarginLost', /--profile prod$/);
      const { stdout } = await host.attempt(summary.split('Type: ')[1]!);
      assert.match(stdout, new RegExp(bed().name(3)));
    });

    if (product === 'vault')
      it('fire for that server also with a token that may only take snapshots', async () => {
        await untilFiring('RaftClusterServerDown', /vault-3 does not serve.*--profile narrow$/);
        await untilFiring('RaftClusterHealthUnknown', /--profile narrow$/);
        assert.match(
          await host.run('journalctl -o cat -u raft-protect@narrow'),
          /cannot show the health.*configuration/,
        );
        assert.deepEqual(await query('raft_inspector_failures_tolerated{repository=~".*narrow"}'), []);
      });

    if (product !== 'etcd') return;

    it('fire for a certificate and a quota, and not for the margin of a cluster of one', async () => {
      await untilFiring('RaftClusterCertificateExpiring', /expires in 9d.*--profile solo$/);
      await untilFiring('RaftClusterDatabaseNearQuota', /at 7\d(?:\.\d+)?% of its quota.*--profile solo$/);
      assert.deepEqual(await listFired('repository="/mnt/backups/solo"'), [
        'RaftClusterCertificateExpiring',
        'RaftClusterDatabaseNearQuota',
      ]);
    });

    it('fire for shippers that have never started', async () => {
      await untilFiring('RaftBackupTargetDown', /127\.0\.0\.1:9480/);
      await untilFiring('RaftBackupPodDown', /kubectl logs --namespace vault deployment\/backup$/);
      const summary = await untilFiring('RaftBackupUnitDown', /raft-protect@broken/);
      assert.match((await host.attempt(summary.split('Type there: ')[1]!)).stdout, /\/usr\/backups/);
      assert.deepEqual(await listFired(`instance="${METRICS}"`), ['RaftBackupUnitDown']);
    });

    it('fire for a lost majority, for a cluster that does not answer, and for a shipper that has gone', async () => {
      await Promise.all([bed().powerOff(2), solo.killGroup()]);
      await untilFiring('RaftClusterNoLeader', /--profile prod$/);
      await host.run('systemctl stop raft-protect@prod');
      await untilFiring('RaftClusterServerDown', /127\.0\.0\.1:2379.*--profile solo$/);
      await untilFiring('RaftClusterHealthUnknown', /--profile solo$/);
      await untilFiring('RaftBackupShipperMissing', /doctor --repo \/mnt\/backups\/prod$/);
    });
  });
