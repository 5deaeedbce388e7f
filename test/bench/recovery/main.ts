// `recover run` against a script of etcd's own procedure, on the test bed. See docs/benchmark.md for the method.
// Usage: npm run bench:recovery -- [--megabytes 20,1000] [--mbit 20] [--round-trip-ms 80] [--rounds 3] [--steps]
//   [--kubernetes] [--brief] [--only doctor,survey,script,on-hosts,full-copy]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { ROOT } from '../../helpers/cli.ts';
import { type Bed, LAPTOP, type Running, startBed, waitFor } from '../../hosts/bed/bed.ts';
import { outputOf, readOrEmpty } from '../../hosts/bed/processes.ts';
import { limitLink } from '../../hosts/data-on-hosts-helpers.ts';
import { installTool } from '../../hosts/bed/system.ts';

const LOST = [1, 2];
const SURVIVOR = 3;
const CLIENT = 4;
const PARTS = ['doctor', 'survey', 'script', 'on-hosts', 'full-copy'];

const { values: options } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '20' },
    mbit: { type: 'string' },
    'round-trip-ms': { type: 'string', default: '0' },
    kubernetes: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    // Lifts the limit of the link at full strength, so that the comparison of a large log does not take minutes.
    brief: { type: 'boolean', default: false },
    steps: { type: 'boolean', default: false },
    only: { type: 'string', default: PARTS.join() },
  },
});
const [sizes, rounds] = [options.megabytes.split(',').map(Number), Number(options.rounds)];
if (!(sizes.every((size) => size > 0 && size <= 1800) && Number.isInteger(rounds) && rounds > 0)) {
  console.error("--megabytes takes numbers up to 1800, which is within etcd's quota, and --rounds a whole number.");
  process.exit(2);
}

if (options.mbit !== undefined && !(Number(options.mbit) > 0)) {
  console.error("--mbit takes the speed of the laptop's link in Mbit/s.");
  process.exit(2);
}

const roundTripMs = Number(options['round-trip-ms']);
if (!(roundTripMs >= 0 && roundTripMs <= 1000)) {
  console.error('--round-trip-ms takes the round trip between the laptop and the hosts, up to 1000 ms.');
  process.exit(2);
}

const parts = options.only.split(',');
if (!parts.every((part) => PARTS.includes(part))) {
  console.error(`--only takes some of ${PARTS.join()}.`);
  process.exit(2);
}

type Figures = Record<string, number>;

const recoverRun = (bed: Bed, confirm: string, ...more: string[]): Running =>
  bed.spawnCli(['recover', 'run', ...bed.hostFlags(), '--execute', '--confirm', confirm, '--json', ...more]);

const WAYS: Record<string, (bed: Bed, clusterId: string) => Running> = {
  script: (bed) => {
    const members = LOST.map((n) => `${bed.name(n)}=https://${bed.address(n)}:2380`);
    const script = path.join(import.meta.dirname, 'by-hand.sh');
    return bed.spawnOnLaptop(['sh', script, bed.name(SURVIVOR), bed.endpoint(SURVIVOR), ...members]);
  },
  'recover run': (bed, clusterId) => recoverRun(bed, clusterId, '--data-on-hosts'),
  'with --no-data-on-hosts': (bed, clusterId) => recoverRun(bed, clusterId, '--no-data-on-hosts'),
};

const PART_OF: Record<string, string> = {
  script: 'script',
  'recover run': 'on-hosts',
  'with --no-data-on-hosts': 'full-copy',
};

function say(text: string): void {
  console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
}

function startClient(bed: Bed, ...words: string[]): Running {
  const endpoints = bed.members.map((n) => bed.endpoint(n));
  return bed.spawn(CLIENT, 'root', ['node', path.join(import.meta.dirname, 'client.mjs'), ...words, ...endpoints]);
}

async function answerOf<T>(running: Running): Promise<T> {
  return JSON.parse(outputOf('the client', await running.ended)) as T;
}

/** Makes a new cluster and fills it. Returns the number of its keys. */
async function fillCluster(bed: Bed, megabytes: number): Promise<number> {
  await bed.reset();
  if (roundTripMs > 0) await bed.delayLaptop(roundTripMs);
  if (options.mbit !== undefined) await limitLink(bed, options.mbit);
  say('filling a new cluster');
  // One key of Kubernetes makes a recovery raise the revision, and write a new log.
  if (options.kubernetes) await bed.put('/registry/namespaces/bench', 'value', SURVIVOR);
  const keys = await answerOf<number>(startClient(bed, 'fill', String(megabytes * 1e6)));
  assert.deepEqual(await answerOf(startClient(bed, 'count')), [keys, keys, keys]);
  say(`it holds ${keys} keys`);
  return keys;
}

/** Times `doctor` on the healthy cluster. A run that fails is not a measurement. */
async function measureDoctor(bed: Bed): Promise<Figures> {
  const began = performance.now();
  const result = await bed.cli(['doctor', ...bed.hostFlags(), '--json']);
  const seconds = (performance.now() - began) / 1000;
  outputOf('doctor', result);
  return { doctor: seconds };
}

/** Fills a new cluster, and takes two of its hosts away. */
async function loseMajority(bed: Bed, megabytes: number): Promise<{ keys: number; clusterId: string }> {
  const keys = await fillCluster(bed, megabytes);
  const status = (): Promise<string> =>
    bed.client(['etcdctl', '--endpoints', bed.endpoint(SURVIVOR), 'endpoint', 'status', '-w', 'fields']);
  const clusterId = BigInt(/"ClusterID" : (\d+)/.exec(await status())![1]!).toString(16);
  await Promise.all(LOST.map((n) => bed.powerOff(n)));
  await waitFor('the survivor to lose its leader', async () => /"Leader" : 0\n/.test(await status()));
  await bed.root(SURVIVOR, 'sync -f /var/lib/etcd');
  return { keys, clusterId };
}

/** Times the commands that look at the cluster, while packets to the lost hosts get no answer. */
async function measureSurvey(bed: Bed): Promise<Figures> {
  await Promise.all(LOST.map((n) => bed.cut(n)));
  const figures: Figures = {};
  for (const command of ['doctor', 'member list', 'recover run']) {
    const began = performance.now();
    const { stdout } = await bed.cli([...command.split(' '), ...bed.hostFlags(), '--json']);
    figures[command] = (performance.now() - began) / 1000;
    assert.ok((JSON.parse(stdout) as { data?: unknown }).data, `${command} gave no result: ${stdout}`);
  }
  await Promise.all(LOST.map((n) => bed.reconnect(n)));
  await bed.client(['sh', '-c', 'rm -rf case-*']);
  return figures;
}

/** The resident memory of the laptop's processes in MB, apart for the etcd that a rehearsal starts, and their processor time. */
function laptopMemory(bed: Bed): { tool: number; server: number; heap: number; cpuSeconds: number } {
  const proc = bed.path(LAPTOP, '/proc');
  const commandOf = (pid = ''): string => readOrEmpty(`${proc}/${pid}/cmdline`);
  const sums = { tool: 0, server: 0, heap: 0, cpuSeconds: 0 };
  for (const pid of fs.readdirSync(proc).filter((name) => /^\d+$/.test(name))) {
    const [command, status] = [commandOf(pid), readOrEmpty(`${proc}/${pid}/status`)];
    if (/^Uid:\t0\t/m.test(status)) continue;
    // Between fork and exec, a child shows the memory of its parent once more.
    const parent = /PPid:\s*(\d+)/.exec(status)?.[1];
    if (command === '' || command === commandOf(parent)) continue;
    // Its own time and that of its ended children, in hundredths of a second.
    const times = readOrEmpty(`${proc}/${pid}/stat`).split(') ').at(-1)!.split(' ').slice(11, 15);
    sums.cpuSeconds += times.reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
    const size = (name: string): number => Number(new RegExp(`${name}:\\s*(\\d+)`).exec(status)?.[1] ?? 0) * 1.024e-3;
    if (status.startsWith('Name:\tetcd\n')) Object.assign(sums, { server: size('VmRSS'), heap: size('RssAnon') });
    else sums.tool += size('VmRSS');
  }
  return sums;
}

async function measureRecovery(bed: Bed, way: string, { keys, clusterId }: { keys: number; clusterId: string }) {
  await Promise.all(LOST.map((n) => bed.wipe(n)));
  const dataBytes = parseInt(await bed.root(SURVIVOR, 'du -sb /var/lib/etcd/member'), 10);
  const watcher = startClient(bed, 'watch', bed.endpoint(SURVIVOR));
  await watcher.waitForOutput(/watching/);

  const peak = { tool: 0, server: 0, heap: 0 };
  const samples: { at: number; received: number; cpuSeconds: number }[] = [];
  const sampler = setInterval(() => {
    const now = laptopMemory(bed);
    samples.push({ at: Date.now(), received: bed.traffic(LAPTOP).received, cpuSeconds: now.cpuSeconds });
    for (const name of ['tool', 'server', 'heap'] as const) peak[name] = Math.max(peak[name], now[name]);
  }, 50);
  if (options.brief) void watcher.ended.then(() => limitLink(bed, '10000'));
  const before = bed.traffic(LAPTOP);
  const began = Date.now();
  const result = await WAYS[way]!(bed, clusterId).ended.finally(() => clearInterval(sampler));
  const ended = Date.now();
  const after = bed.traffic(LAPTOP);
  const output = outputOf(way, result);

  await bed.waitHealthy();
  const seen = await answerOf<{ firstWriteAt: number; steadyAt: number; fullStrengthAt: number }>(watcher);
  assert.deepEqual(await answerOf(startClient(bed, 'count')), [keys, keys, keys]);
  if (options.steps && way === 'script') showScriptSteps(output, began);
  else if (options.steps) showSteps(way, (JSON.parse(output) as { data: RunReport }).data, began);
  const until = (time: number) => samples.findLast(({ at }) => at <= time)!;
  return {
    'first write, s': (seen.firstWriteAt - began) / 1000,
    'writes stop failing, s': (seen.steadyAt - began) / 1000,
    'full strength, s': (seen.fullStrengthAt - began) / 1000,
    'end of the command, s': (ended - began) / 1000,
    'peak memory of the laptop, MB': peak.tool,
    "peak memory of the rehearsal's etcd, MB": peak.server,
    'the same without mapped files, MB': peak.heap,
    "the survivor's files, MB": dataBytes / 1e6,
    'received by the laptop, MB': (after.received - before.received) / 1e6,
    "the same in % of the survivor's files": (100 * (after.received - before.received)) / dataBytes,
    'received until the first write, MB': (until(seen.firstWriteAt).received - before.received) / 1e6,
    'received until full strength, MB': (until(seen.fullStrengthAt).received - before.received) / 1e6,
    'processor seconds of the laptop until the first write': until(seen.firstWriteAt).cpuSeconds,
    'the same until full strength': until(seen.fullStrengthAt).cpuSeconds,
    'the same in all': Math.max(...samples.map(({ cpuSeconds }) => cpuSeconds)),
    'sent by the laptop, MB': (after.sent - before.sent) / 1e6,
  };
}

function showSteps(way: string, { events }: RunReport, began: number): void {
  const seconds = (time: string | null): string => ((Date.parse(time ?? '') - began) / 1000).toFixed(1).padStart(6);
  console.error(way);
  for (const { startedAt, endedAt, step, host, status } of events)
    console.error(`${seconds(startedAt)} to${seconds(endedAt)} s  ${step} ${host ?? ''} ${status}`);
}

function showScriptSteps(output: string, began: number): void {
  for (const [, at, step] of output.matchAll(/^ended (\d+) (\w+)$/gm))
    console.error(`until${((Number(at) - began) / 1000).toFixed(1).padStart(6)} s  ${step}`);
}

function median(all: readonly Figures[], name: string): number {
  const sorted = all.map((figures) => figures[name]!).toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

function showTables(
  megabytes: number,
  commands: Readonly<Record<string, readonly Figures[]>>,
  recoveries: ReadonlyMap<string, readonly Figures[]>,
): void {
  const row = (...cells: string[]): void => console.log(`| ${cells.join(' | ')} |`);
  const link = options.mbit === undefined ? 'an unlimited link' : `a link of ${options.mbit} Mbit/s`;
  const delay = roundTripMs > 0 ? ` with a round trip of ${roundTripMs} ms` : '';
  const machine = `${os.availableParallelism()} cores of ${os.cpus()[0]?.model}, Node ${process.version}`;
  console.log(`\nA database of ${megabytes} MB, ${link}${delay}, medians of ${rounds} rounds, ${machine}\n`);
  for (const [title, all] of Object.entries(commands)) {
    if (all[0] === undefined) continue;
    row(title, 's');
    row('---', '---:');
    for (const name of Object.keys(all[0])) row(`\`${name}\``, median(all, name).toFixed(1));
    console.log();
  }

  const [first] = [...recoveries.values()].flat();
  if (first === undefined) return;
  const script = recoveries.get('script');
  row('', ...recoveries.keys());
  row('---', ...[...recoveries.keys()].map(() => '---:'));
  for (const name of Object.keys(first)) {
    const cell = (all: readonly Figures[]): string => {
      const figure = median(all, name);
      if (script === undefined || all === script || !name.endsWith(', s')) return figure.toFixed(1);
      return `${figure.toFixed(1)} (${(figure / median(script, name)).toFixed(2)} times)`;
    };
    row(name, ...[...recoveries.values()].map(cell));
  }
}

const bed = await startBed({
  product: 'etcd',
  spares: 1,
  volumes: 'disk',
  lifeSeconds: 6 * 3600,
  customize(disk, n) {
    if (n === CLIENT) installTool(disk, ROOT);
    // As kubeadm sets it. With etcd's default, the log of a cluster this young would still hold every write.
    else if (n !== LAPTOP) fs.appendFileSync(disk.pathOf('/etc/default/etcd'), 'ETCD_SNAPSHOT_COUNT=10000\n');
  },
});
try {
  for (const megabytes of sizes) await measureSize(megabytes);
} finally {
  await bed.stop();
}

async function measureSize(megabytes: number): Promise<void> {
  const healthy: Figures[] = [];
  if (parts.includes('doctor')) {
    await fillCluster(bed, megabytes);
    for (let round = 1; round <= rounds; round++) {
      say(`round ${round}: doctor`);
      healthy.push(await measureDoctor(bed));
    }
  }

  const surveys: Figures[] = [];
  const ways = Object.keys(WAYS).filter((way) => parts.includes(PART_OF[way]!));
  const recoveries = new Map(ways.map((way) => [way, [] as Figures[]]));
  for (let round = 1; round <= rounds; round++) {
    // The survey changes nothing, so the first recovery gets the same cluster.
    let cluster: Awaited<ReturnType<typeof loseMajority>> | null = null;
    if (parts.includes('survey')) {
      cluster = await loseMajority(bed, megabytes);
      say(`round ${round}: survey`);
      surveys.push(await measureSurvey(bed));
    }
    for (const [way, all] of recoveries) {
      cluster ??= await loseMajority(bed, megabytes);
      say(`round ${round}: ${way}`);
      all.push(await measureRecovery(bed, way, cluster));
      cluster = null;
    }
  }
  showTables(megabytes, { 'on three healthy hosts': healthy, 'with two hosts off the network': surveys }, recoveries);
}
