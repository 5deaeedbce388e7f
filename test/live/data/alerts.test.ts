import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { ensureBuilt, ROOT } from '../../helpers/cli.ts';
import { etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio, minioMissing } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { startPrometheus } from '../../helpers/prometheus.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';
import { TcpProxy } from '../../helpers/tcp-proxy.ts';
import { RunningShipper } from './shipper.ts';
import { etcdStore } from './stores.ts';

const LIMIT_MS = 300_000;
const FAULTY = ['hanging', 'restarting', 'without-data'];

describe('live: the alerts for backups, in a real Prometheus and in real time', function () {
  this.timeout(2 * LIMIT_MS);
  const cleanups: (() => unknown)[] = [];
  after(async () => {
    for (const cleanUp of cleanups.toReversed()) await cleanUp();
  });

  it('fire for a hanging store, a restarting shipper and a shipper without data', async function () {
    skipWithout(this, etcdBinariesMissing() ?? minioMissing() ?? programMissing('prometheus', '--version'));
    ensureBuilt();
    const [trio, minio] = await Promise.all([EtcdTrio.start('3.5', [], ['n1']), Minio.start()]);
    const proxy = await TcpProxy.open(() => Number(new URL(minio.env['AWS_ENDPOINT_URL_S3']!).port));
    cleanups.push(() => Promise.all([trio.end(), minio.end(), proxy.close()]));
    const store = etcdStore(trio);
    const link = path.join(trio.root, 'link');
    fs.symlinkSync('n1', link);
    const names = ['healthy', ...FAULTY];
    const addresses = (await freePorts(names.length)).map((port) => `127.0.0.1:${port}`);
    const start = (name: string): RunningShipper => {
      const isProxied = name === 'hanging' || name === 'restarting';
      const env = { ...minio.env, ...(isProxied && { AWS_ENDPOINT_URL_S3: `http://${proxy.address}` }) };
      const words = ['--standby', '--no-encryption', '--metrics', addresses[names.indexOf(name)]!];
      const member = { ...store, ...(name === 'without-data' && { directories: [link] }) };
      const shipper = new RunningShipper(member, `s3://backups/${name}`, { words, env });
      cleanups.push(() => shipper.end());
      return shipper;
    };
    const shippers = names.map(start);
    const rules = path.join(ROOT, 'deploy/prometheus/backup-alerts.yml');
    const prometheus = await startPrometheus(trio.root, addresses, rules);
    cleanups.push(prometheus.end);
    await until(
      'fresh backups',
      async () => (await prometheus.query('raft_backup_lag_seconds < 10')).length === 4,
      120_000,
    );

    proxy.hold();
    fs.rmSync(link);
    const faultAt = performance.now();
    const fired = new Map<string, string>();
    for (let [round, restarting] = [0, shippers[2]!]; fired.size < FAULTY.length; round++) {
      assert.ok(performance.now() - faultAt < LIMIT_MS, `only these have fired: ${[...fired.keys()].join(', ')}`);
      // It runs for 20 s, and its service starts it again 5 s later.
      if (round % 5 === 0) await restarting.end();
      if (round % 5 === 1) restarting = start('restarting');
      await pause(5000);
      for (const { metric } of await prometheus.query('ALERTS{alertstate="firing"}')) {
        const name = path.basename(metric['repository'] ?? '');
        const seconds = Math.round((performance.now() - faultAt) / 1000);
        if (!fired.has(name)) fired.set(name, `${name}: ${metric['alertname']} after ${seconds} s`);
      }
    }
    console.log(`      ${[...fired.values()].join('; ')}`);
    assert.deepEqual([...fired.keys()].sort(), FAULTY);
  });
});
