// A repository as it ages, in real MinIO with versioning. See docs/benchmark.md for the method. It needs GNU time, and
// 2 million free inodes in --scratch, which should be a tmpfs. Usage: npm run bench:repository -- [--scratch DIR] [--rounds 3]
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { freePorts } from '../../src/engine/system/free-ports.ts';
import { S3Store } from '../../src/engine/workflows/repository/s3/store.ts';
import { RunningCli } from '../helpers/cli-process.ts';
import { BIN } from '../helpers/cli.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { until } from '../helpers/lab.ts';
import { Minio } from '../helpers/minio.ts';
import { pause } from '../helpers/pause.ts';
import { ETCD, etcdStore } from '../live/data/stores.ts';
import { addDeleteMarkers, generateRepository } from './aged-repository.ts';
import { type Measured, measureOnce } from './gnu-time.ts';

const LAG_SECONDS = 300;

const { values } = parseArgs({
  options: { scratch: { type: 'string', default: os.tmpdir() }, rounds: { type: 'string', default: '3' } },
});
const place = fs.mkdtempSync(path.join(values.scratch, 'raft-inspector-bench-'));
const at = (name: string): string => path.join(place, name);
const minio = await Minio.start({ MINIO_SCANNER_SPEED: 'slowest' }, at('minio'));
const trio = await EtcdTrio.start('3.5', [], ['n1']);
Object.assign(process.env, minio.env, { ETCD_BINARY: ETCD });
const identity = await generateX25519Identity();
fs.writeFileSync(at('key'), identity);

const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!;
const repoOf = (name: string): string[] => ['--repo', `s3://backups/${name}`];

async function generate(name: string, days: number, encryption: 'none' | 'whole' | 'each'): Promise<void> {
  const store = new S3Store(`s3://backups/${name}`, minio.env);
  const recipients = encryption === 'none' ? [] : [await identityToRecipient(identity)];
  const aging = { days, recipients, encryptsEach: encryption === 'each', scratch: at('snapshot') };
  const log = await generateRepository(store, aging);
  console.log(`${name}: ${await addDeleteMarkers(store, at(`minio/data/backups/${name}`), { ...log, days })} markers`);
}

function restore(name: string, ...more: string[]): Measured {
  fs.rmSync(at('restored'), { recursive: true, force: true });
  const flags = ['--identity', at('key'), '--into', at('restored'), '--address', 'http://127.0.0.1:2380', ...more];
  return measureOnce([process.execPath, BIN, 'snapshot', 'restore', ...repoOf(name), ...flags], place);
}

/** Starts a shipper with the guide's settings, and waits until it is ready. */
async function follow(name: string, ...more: string[]) {
  const metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = ['--snapshot-every', '24h', '--keep-within', '7d', '--metrics', metrics, '--timeout', '20m', ...more];
  const startedAt = performance.now();
  const shipper = new RunningCli([
    'snapshot',
    'follow',
    path.join(trio.root, 'n1'),
    ...trio.words,
    ...repoOf(name),
    ...flags,
  ]);
  const isReady = () =>
    fetch(`http://${metrics}/ready`).then(
      ({ ok }) => ok,
      () => false,
    );
  while (!(await isReady())) {
    if (shipper.child.exitCode !== null) throw new Error(shipper.stdout + shipper.stderr);
    await pause(10);
  }
  return { shipper, metrics, seconds: (performance.now() - startedAt) / 1000 };
}

/** Prints the medians of rounds in which the repositories take turns, and their ratios to the first. */
async function compare(title: string, names: readonly string[], measure: (name: string) => Promise<number> | number) {
  const times = names.map((): number[] => []);
  for (let round = 0; round < Number(values.rounds); round++)
    for (const [n, name] of names.entries()) times[n]!.push(await measure(name));
  const medians = times.map(median);
  const cells = medians.map((each, n) => `${names[n]}: ${each.toFixed(2)} s, ${(each / medians[0]!).toFixed(2)}`);
  console.log(`| ${title} | ${cells.join(' | ')} |`);
}

async function measureLag(name: string): Promise<void> {
  const { shipper, metrics } = await follow(name);
  const lags: number[] = [];
  for (const endsAt = performance.now() + LAG_SECONDS * 1000; performance.now() < endsAt; await pause(100)) {
    await etcdStore(trio).put(`app/${lags.length}`, 'v'.repeat(200));
    const text = await (await fetch(`http://${metrics}/metrics`)).text();
    lags.push(Number(/^raft_backup_lag_seconds\S* (\S+)/m.exec(text)![1]));
  }
  await shipper.interrupt();
  const p99 = lags.toSorted((a, b) => a - b)[Math.floor(0.99 * lags.length)]!;
  console.log(`| lag at 14 days | median ${median(lags).toFixed(2)} s | p99 ${p99.toFixed(2)} s |`);
}

try {
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await minio.ask('PUT', '/backups?versioning', versioning);
  await generate('plain', 1, 'none');
  await generate('day', 1, 'whole');
  await generate('each', 1, 'each');
  await generate('fortnight', 14, 'whole');
  console.log(`${os.cpus().length} × ${os.cpus()[0]?.model}, load ${os.loadavg()[0]?.toFixed(1)}`);

  const megabytes = new Map<string, number>();
  await compare('restore of a day', ['plain', 'day', 'each'], (name) => {
    const run = restore(name, '--execute');
    megabytes.set(name, Math.max(Math.round(run.megabytes), megabytes.get(name) ?? 0));
    return run.seconds;
  });
  console.log(`| its peak memory | ${Array.from(megabytes, ([name, peak]) => `${name}: ${peak} MB`).join(' | ')} |`);
  const ages = ['day', 'fortnight'];
  await compare('preview of a restore', ages, (name) => restore(name).seconds);
  await compare('doctor --repo', ages, async (name) => {
    const startedAt = performance.now();
    const doctor = new RunningCli(['doctor', ...repoOf(name), '--json']);
    await doctor.ended;
    if (JSON.parse(doctor.stdout).data.protection.completeAt === null) throw new Error(doctor.stdout);
    return (performance.now() - startedAt) / 1000;
  });

  // No real server has the generated log, so the cluster begins a new timeline, which the measured starts continue.
  for (const name of ages) {
    const { shipper } = await follow(name, '--override', 'other-cluster', '--verbose');
    await etcdStore(trio).put(name, 'x');
    await until('a segment', async () => shipper.stdout.includes('"shipped"'), 60_000);
    await shipper.interrupt();
  }
  await compare('start of a shipper', ages, async (name) => {
    const { shipper, seconds } = await follow(name);
    await shipper.interrupt();
    return seconds;
  });
  await measureLag('fortnight');
} finally {
  await Promise.all([minio.end(), trio.end()]);
  fs.rmSync(place, { recursive: true, force: true });
}
