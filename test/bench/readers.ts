// The readers against the physical limit: the same bytes, plainly read and checksummed with the native library. Medians and ratios of
// one run, because machines differ and are noisy. Usage: npm run bench [-- --size 1024 --runs 5 --etcdutl <program> --only-verify]
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { writeEtcdMember, writeEtcdSnapshot, writeRaftDb } from './inputs.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '1024' },
    runs: { type: 'string', default: '5' },
    etcdutl: { type: 'string' },
    'only-verify': { type: 'boolean', default: false },
  },
});
const megabytes = Number(values.size);
const runs = Number(values.runs);
const root = path.resolve(import.meta.dirname, '../..');
const bin = path.join(root, 'bin/run.js');
const place = temporaryDirectory('raft-inspector-bench-');
process.on('exit', () => fs.rmSync(place, { recursive: true, force: true }));

interface Measured {
  ms: number;
  rssMiB: number;
}

/** Runs node with a hook that reports the peak memory of the whole process, threads included, as it exits. */
function measure(args: string[], options: { okCodes?: number[] } = {}): Measured {
  const meter = path.join(place, 'meter.cjs');
  const out = path.join(place, 'rss');
  if (!fs.existsSync(meter)) {
    fs.writeFileSync(
      meter,
      `if (require('node:worker_threads').isMainThread) process.on('exit', () => ` +
        `require('node:fs').writeFileSync(${JSON.stringify(out)}, String(process.resourceUsage().maxRSS)));`,
    );
  }
  const started = process.hrtime.bigint();
  const result = spawnSync(process.execPath, ['--require', meter, ...args], { stdio: ['ignore', 'ignore', 'pipe'] });
  const ms = Number(process.hrtime.bigint() - started) / 1e6;
  if (!(options.okCodes ?? [0]).includes(result.status ?? -1))
    throw new Error(`${args.join(' ')} ended with ${result.status}: ${result.stderr.toString()}`);
  return { ms, rssMiB: Number(fs.readFileSync(out, 'utf8')) / 1024 };
}

function median(list: number[]): number {
  return [...list].sort((a, b) => a - b)[Math.floor(list.length / 2)] ?? 0;
}

function medianOf(args: string[], times = runs): Measured {
  measure(args); // warms the page cache and the disk's
  const all = Array.from({ length: times }, () => measure(args));
  return { ms: median(all.map((m) => m.ms)), rssMiB: Math.max(...all.map((m) => m.rssMiB)) };
}

function row(cells: (string | number)[]): string {
  return `| ${cells.join(' | ')} |`;
}

function reading(name: string, directory: string, files: string[]): string {
  const plain = medianOf([path.join(root, 'test/bench/plain-read.cjs'), ...files]);
  const ours = medianOf([bin, 'inspect', 'member', directory, '--json']);
  const bytes = files.reduce((sum, file) => sum + fs.statSync(file).size, 0);
  return row([
    name,
    `${(bytes / 1e6).toFixed(0)} MB`,
    `${plain.ms.toFixed(0)} ms`,
    `${ours.ms.toFixed(0)} ms`,
    `${(ours.ms / plain.ms).toFixed(1)}`,
    `${ours.rssMiB.toFixed(0)} MiB`,
  ]);
}

const filesBelow = (directory: string, end: string): string[] =>
  fs
    .readdirSync(directory)
    .filter((name) => name.endsWith(end))
    .map((name) => path.join(directory, name));

/** `snapshot verify` in turns with `etcdutl snapshot status`, or with a plain read if there is no `--etcdutl`. */
function snapshotRow(valueBytes: number, bytesPerKey: number): string {
  const file = path.join(place, 'snapshot.db');
  const keys = Math.ceil((megabytes * 1e6) / bytesPerKey);
  const { bytes } = writeEtcdSnapshot(file, keys, valueBytes);
  // Otherwise the kernel writes the file back during the measurement.
  fs.appendFileSync(file, '', { flush: true });
  const reference = (): number =>
    values.etcdutl === undefined
      ? measure([path.join(root, 'test/bench/plain-read.cjs'), file]).ms
      : timeOf(values.etcdutl, ['snapshot', 'status', file]);
  const round = () => ({ referenceMs: reference(), ...measure([bin, 'snapshot', 'verify', file, '--json']) });
  round(); // warms the page cache
  const rounds = Array.from({ length: runs }, round);
  fs.rmSync(file);
  const [theirs, ours] = [median(rounds.map((m) => m.referenceMs)), median(rounds.map((m) => m.ms))];
  return row([
    `${keys} keys, values of ${valueBytes} B`,
    `${(bytes / 1e6).toFixed(0)} MB`,
    `${theirs.toFixed(0)} ms`,
    `${ours.toFixed(0)} ms`,
    (ours / theirs).toFixed(2),
    `${Math.max(...rounds.map((m) => m.rssMiB)).toFixed(0)} MiB`,
  ]);
}

function timeOf(program: string, args: string[]): number {
  const started = process.hrtime.bigint();
  const { status, error } = spawnSync(program, args, { stdio: 'ignore' });
  if (status !== 0) throw new Error(`${program} ended with ${status ?? error?.message}`);
  return Number(process.hrtime.bigint() - started) / 1e6;
}

process.stderr.write(`writing and measuring two etcd snapshots of ${megabytes} MB\n`);
const against = values.etcdutl === undefined ? 'plain read + native CRC-32C' : 'etcdutl snapshot status';
const snapshots = [
  `Node ${process.version}, ${os.cpus().length} cores, load ${os.loadavg()[0]?.toFixed(2)}, medians of ${runs} runs, whole processes.`,
  '',
  row(['etcd snapshot', 'size', against, 'snapshot verify', 'ratio', 'peak RSS']),
  row(['---', '---:', '---:', '---:', '---:', '---:']),
  snapshotRow(32, 129),
  snapshotRow(1000, 1720),
];
process.stdout.write(`${snapshots.join('\n')}\n\n`);
if (values['only-verify']) process.exit();

process.stderr.write(`writing ${megabytes} MB of etcd WAL and of raft.db\n`);
const etcd = writeEtcdMember(path.join(place, 'etcd'), megabytes);
const bolt = writeRaftDb(path.join(place, 'bolt'), megabytes);
const tiny = writeRaftDb(path.join(place, 'tiny'), 0.01);

process.stderr.write('measuring\n');
const lines = [
  row(['input', 'size', 'plain read + native CRC-32C', 'inspect member', 'ratio', 'peak RSS']),
  row(['---', '---:', '---:', '---:', '---:', '---:']),
  reading(
    `etcd WAL, ${etcd.segments} segments, ${etcd.entries} entries of 512 B`,
    etcd.directory,
    filesBelow(etcd.walDirectory, '.wal'),
  ),
  reading(`raft.db, ${bolt.entries} entries of 512 B`, bolt.directory, [path.join(bolt.directory, 'raft.db')]),
  '',
];
const bare = medianOf(['-e', '0'], runs * 2);
lines.push(
  row(['start-up', 'median', 'against bare node']),
  row(['---', '---:', '---:']),
  row(['node -e 0', `${bare.ms.toFixed(0)} ms`, '1.0']),
);
for (const args of [['--version'], ['--help'], ['inspect', 'member', tiny.directory]]) {
  const it = medianOf([bin, ...args], runs * 2);
  lines.push(
    row([
      args.slice(0, 2).join(' ') + (args.length > 2 ? ' (tiny directory)' : ''),
      `${it.ms.toFixed(0)} ms`,
      (it.ms / bare.ms).toFixed(1),
    ]),
  );
}
process.stdout.write(`${lines.join('\n')}\n`);
