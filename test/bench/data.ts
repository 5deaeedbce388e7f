// Measures `inspect keys`, a replay and `snapshot follow`. It needs GNU time and scripts/etcd-binaries.sh.
// Usage: npm run bench:data [-- --only keys|replay|follow --size 1000 --entries 1000000 --rate 1000 --seconds 60]
import { spawnSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import readline from 'node:readline';
import { parseArgs } from 'node:util';
import { openEtcdCluster } from '../../src/engine/products/etcd/live/etcd-cluster.ts';
import { RunningCli } from '../helpers/cli-process.ts';
import { BIN } from '../helpers/cli.ts';
import { etcdBinaries } from '../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../helpers/etcd-trio.ts';
import { pause } from '../helpers/pause.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { until } from '../helpers/until.ts';
import { EtcdApi } from '../live/data/etcd-api.ts';
import { writeEtcdSnapshot } from './inputs.ts';

const option = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: {
    only: option(''),
    runs: option('3'),
    size: option('1000'),
    entries: option('1000000'),
    rate: option('1000'),
    seconds: option('60'),
  },
});
const WRITERS = 256;
const place = temporaryDirectory('raft-inspector-bench-');
process.on('exit', () => fs.rmSync(place, { recursive: true, force: true }));
const at = (name: string): string => path.join(place, name);

const quantile = (numbers: number[], share: number): number =>
  numbers.toSorted((a, b) => a - b)[Math.floor(share * numbers.length)] ?? NaN;

/** The median time of the runs, and the highest memory of any process in them. */
function measure(...words: string[]): { seconds: number; text: string } {
  const runs = Array.from({ length: Number(values.runs) }, () => {
    fs.rmSync(at('restored'), { recursive: true, force: true });
    const ran = spawnSync('/usr/bin/time', ['-f', '%e %M', process.execPath, BIN, ...words], { encoding: 'utf8' });
    if (ran.status !== 0) throw new Error(`${words.join(' ')} ended with ${ran.status}: ${ran.stderr}`);
    return ran.stderr.trim().split('\n').at(-1)!.split(' ').map(Number) as [number, number];
  });
  const seconds = quantile(
    runs.map(([elapsed]) => elapsed),
    0.5,
  );
  return { seconds, text: `${seconds} s, ${Math.round(Math.max(...runs.map(([, kib]) => kib)) * 0.001024)} MB` };
}

/** Three members, and a client that writes 256 random bytes to one of 10,000 keys and returns the revision. */
async function withCluster(work: (trio: EtcdTrio, put: () => Promise<number>) => Promise<void>): Promise<void> {
  const trio = await EtcdTrio.start('3.5', ['--max-wals=0', '--quota-backend-bytes=-1', '--election-timeout=5000']);
  const cluster = await openEtcdCluster({ endpoints: trio.endpoints, clusterId: null, tls: null });
  const kv = cluster.kv();
  const put = () =>
    kv.put(Buffer.from(`/bench/${crypto.randomInt(10_000)}`), crypto.randomBytes(256), { timeoutMs: 60_000 });
  try {
    await put();
    await work(trio, async () => (await put()).revision);
  } finally {
    await cluster.close();
    await trio.end();
  }
}

function keys(): void {
  writeEtcdSnapshot(at('large.db'), Math.ceil((Number(values.size) * 1e6) / 1710), 1024);
  const [verify, listing] = [measure('snapshot', 'verify', at('large.db')), measure('inspect', 'keys', at('large.db'))];
  console.log(
    `${Math.round(fs.statSync(at('large.db')).size / 1e6)} MB: snapshot verify ${verify.text}; inspect keys ${listing.text}`,
  );
  console.log(`  ratio ${(listing.seconds / verify.seconds).toFixed(2)} (target: at most 1.5)`);
  fs.rmSync(at('large.db'));
}

async function replay(trio: EtcdTrio, put: () => Promise<number>): Promise<void> {
  spawnSync(process.execPath, [BIN, 'snapshot', 'save', '-o', at('night.db'), ...trio.words]);
  const began = performance.now();
  let left = Number(values.entries);
  const write = async (): Promise<void> => {
    while (left-- > 0) await put();
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  const seconds = (performance.now() - began) / 1000;
  await pause(1000);
  await Promise.all(trio.names.map((name) => trio.kill(name)));
  const replayed = measure(
    ...['snapshot', 'restore', at('night.db'), '--replay', path.join(trio.root, 'n1'), '--into', at('restored')],
    ...['--binary', path.join(etcdBinaries('3.5'), 'etcd'), '--execute'],
  );
  console.log(`${values.entries} entries: written in ${seconds.toFixed(1)} s; replayed in ${replayed.text}`);
  console.log(`  ${(seconds / replayed.seconds).toFixed(1)} times as fast (target: at least 5)`);
}

async function follow(trio: EtcdTrio, put: () => Promise<number>): Promise<void> {
  const shipper = new RunningCli([
    'snapshot',
    'follow',
    path.join(trio.root, 'n1'),
    '--repo',
    at('repo'),
    '--verbose',
    ...trio.words,
  ]);
  const proc = (name: string): string => fs.readFileSync(`/proc/${shipper.child.pid}/${name}`, 'utf8');
  const cpuMs = (): number =>
    proc('stat')
      .split(' ')
      .slice(13, 15)
      .reduce((sum, ticks) => sum + 10 * Number(ticks), 0);
  try {
    const shipped: { index: number; atMs: number }[] = [];
    readline
      .createInterface(shipper.child.stdout)
      .on('line', (line) => shipped.push({ index: JSON.parse(line).index, atMs: Date.now() }));
    await until('the first snapshot', () => shipped.length > 0, 60_000);
    const [began, cpuBefore] = [Date.now(), cpuMs()];
    const pending: Promise<{ revision: number; atMs: number }>[] = [];
    for (; Date.now() - began < 1000 * Number(values.seconds); await pause(5))
      while (pending.length < ((Date.now() - began) * Number(values.rate)) / 1000)
        pending.push(put().then((revision) => ({ revision, atMs: Date.now() })));
    const writes = await Promise.all(pending);
    const elapsedMs = Date.now() - began;
    const cores = (cpuMs() - cpuBefore) / elapsedMs;
    await pause(1000);
    // Every entry is a write, so its index and its revision differ by a constant.
    const { header, raftIndex } = await new EtcdApi(trio.endpoints[0]!).call('maintenance/status');
    await until('the last entry', () => shipped.at(-1)!.index >= raftIndex, 60_000);
    const lags = writes.map(
      ({ revision, atMs }) =>
        shipped.find(({ index }) => index >= revision + (raftIndex - header.revision))!.atMs - atMs,
    );
    const megabytes = Math.round(Number(/VmHWM:\s+(\d+)/.exec(proc('status'))?.[1]) * 0.001024);
    console.log(`snapshot follow at ${Math.round((1000 * writes.length) / elapsedMs)} writes a second:`);
    console.log(
      `  ${quantile(lags, 0.99)} ms behind at p99, ${cores.toFixed(3)} cores, ${megabytes} MB (targets: 2000, 0.1, 150)`,
    );
  } finally {
    shipper.kill();
  }
}

console.log(
  `${os.cpus().length} x ${os.cpus()[0]?.model}, Node ${process.version}, load ${os.loadavg()[0]?.toFixed(1)}`,
);
const wanted = new RegExp(values.only);
if (wanted.test('keys')) keys();
if (wanted.test('follow')) await withCluster(follow);
if (wanted.test('replay')) await withCluster(replay);
