// `snapshot follow --host` on the test bed. See docs/benchmark.md for the method.
// Usage: npm run bench:follow -- [--product etcd] [--megabytes 100,1000] [--rate 1000] [--seconds 60] [--pairs 7]
//   [--round-trip-ms 80]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import { parseArgs } from 'node:util';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { ROOT } from '../helpers/cli.ts';
import { pause } from '../helpers/pause.ts';
import { METRICS, readCompleteMs, readLedger, startClient, type Writing } from '../hosts/backup-helpers.ts';
import { LAPTOP, type ProductName, type Running, startBed, waitFor } from '../hosts/bed/bed.ts';
import { installTool } from '../hosts/bed/system.ts';

/** The client has its own machine, so that its traffic does not count for the laptop. */
const CLIENT = 4;
const FILL_BYTES = 60_000;
const IDLE_MS = 16_000;
const BURST_SECONDS = 5;
const SAMPLER = `setInterval(() => http.get('http://${METRICS}/metrics', async (answer) => {
  console.log(/^raft_backup_lag_seconds\\S* (.*)/m.exec((await answer.toArray()).join(''))[1]) }), 97)`;

const number = (fallback: string) => ({ type: 'string', default: fallback }) as const;
const { values: options } = parseArgs({
  options: {
    product: { type: 'string', default: 'etcd' },
    megabytes: number('100'),
    rate: number('1000'),
    seconds: number('60'),
    pairs: number('7'),
    'round-trip-ms': number('0'),
  },
});

const bed = await startBed({
  product: options.product as ProductName,
  spares: 1,
  customize: (disk, n) => (n === CLIENT ? installTool(disk, ROOT) : undefined),
});
const recipient = await identityToRecipient(await generateX25519Identity());

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? Number.NaN;
}

/** Returns the number of acknowledged writes. */
async function write(writing: Writing): Promise<number> {
  return readLedger(
    await startClient(bed, 'write', { clients: 32, keys: 1000, timeoutMs: 30_000, ...writing }, CLIENT).ended,
  ).length;
}

async function measureTraffic(work: Promise<unknown>): Promise<number> {
  const total = (): number => bed.traffic(LAPTOP).received + bed.traffic(LAPTOP).sent;
  const before = total();
  const beganAt = performance.now();
  await work;
  return Math.round((total() - before) / (performance.now() - beganAt));
}

async function catchUp(shipper: Running): Promise<void> {
  const sinceMs = Date.now();
  await waitFor('the backup', async () => shipper.hasEnded || (await readCompleteMs(bed)) > sinceMs, 900_000, 500);
  assert.ok(!shipper.hasEnded, shipper.stdout + shipper.stderr);
}

/** The processor time of a process in seconds. Linux counts it in hundredths. */
function readProcessorTime(pid: number): number {
  const fields = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

async function writeWithout(shipper: Running): Promise<number> {
  process.kill(shipper.pid!, 'SIGSTOP');
  const count = await write({ seconds: BURST_SECONDS });
  // Its nsenter has stopped with it, and passes this on.
  shipper.child.kill('SIGCONT');
  await catchUp(shipper);
  return count;
}

async function writeBeside(shipper: Running): Promise<number> {
  const count = await write({ seconds: BURST_SECONDS });
  await catchUp(shipper);
  return count;
}

/** The share of the highest rate of writes that is left beside the shipper. The order changes from pair to pair. */
async function measureShare(shipper: Running, pair: number): Promise<number> {
  const earlier = pair % 2 === 0 ? null : await writeWithout(shipper);
  const beside = await writeBeside(shipper);
  const alone = earlier ?? (await writeWithout(shipper));
  return Math.round((100 * beside) / alone) / 100;
}

async function measure(megabytes: number): Promise<object> {
  const words = ['--repo', `repo-${megabytes}`, '--recipient', recipient, '--metrics', METRICS];
  const shipper = bed.spawnCli(['snapshot', 'follow', ...bed.hostFlags(), ...words]);
  shipper.child.stdout.pipe(process.stderr);
  const readPeak = (): number =>
    Math.round(Number(/VmHWM:\s*(\d+)/.exec(fs.readFileSync(`/proc/${shipper.pid}/status`, 'utf8'))![1]) * 0.001024);
  await catchUp(shipper);
  await catchUp(shipper);
  const peakMbOfFirstSnapshot = readPeak();
  const sampler = bed.spawnOnLaptop(['node', '-e', SAMPLER]);
  const processorTimeBefore = readProcessorTime(shipper.pid!);
  const writing = write({ perSecond: Number(options.rate), seconds: Number(options.seconds) });
  const busyKbPerSecond = await measureTraffic(writing);
  const cores = (readProcessorTime(shipper.pid!) - processorTimeBefore) / Number(options.seconds);
  const lags = (await sampler.kill()).stdout.trim().split('\n').map(Number);
  await catchUp(shipper);
  const idleKbPerSecond = await measureTraffic(pause(IDLE_MS));
  const peakMb = readPeak();
  const shares: number[] = [];
  while (shares.length < Number(options.pairs)) shares.push(await measureShare(shipper, shares.length));
  await shipper.kill('SIGTERM');
  return {
    megabytes,
    writesPerSecond: Math.round((await writing) / Number(options.seconds)),
    lagSeconds: { median: quantile(lags, 0.5), p99: quantile(lags, 0.99) },
    idleKbPerSecond,
    busyKbPerSecond,
    cores: Number(cores.toFixed(2)),
    peakMbOfFirstSnapshot,
    peakMb,
    shareOfWriteRate: { median: quantile(shares, 0.5), all: shares },
  };
}

try {
  console.log(`${options.product} on ${os.cpus().length} cores of ${os.cpus()[0]?.model}`);
  if (options['round-trip-ms'] !== '0') await bed.delayLaptop(Number(options['round-trip-ms']));
  let filled = 0;
  for (const megabytes of options.megabytes.split(',').map(Number)) {
    const count = Math.ceil(((megabytes - filled) * 1e6) / FILL_BYTES);
    await write({ prefix: `fill-${megabytes}-`, count, keys: count, valueBytes: FILL_BYTES, clients: 8 });
    filled = megabytes;
    console.log(JSON.stringify(await measure(megabytes)));
  }
} finally {
  await bed.stop();
}
