// Every command that reads or moves data and needs no bed of hosts, at a usual size and at ten times that. It needs GNU
// time, MinIO and the programs of all products, and exits with 1 if a command fails or misses a target.
// Usage: npm run bench:growth -- [--only keys,snapshots/etcd] [--scale 1] [--round-trip-ms 80] [--restore-runs 1]
// [--bin bin/run.js of another build]
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import { parseArgs } from 'node:util';
import { BIN } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { inOwnNetwork } from '../helpers/without-network.ts';
import { CLUSTER_PARTS, MANY_KEYS_PART } from './growth/clusters.ts';
import { MEMBER_PARTS } from './growth/members.ts';
import { RECORD_PARTS } from './growth/records.ts';
import { SNAPSHOT_PARTS } from './growth/snapshots.ts';
import { Trial } from './growth/trial.ts';

const MAX_RATIO = 12;
const MAX_MB = 400;

const option = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: {
    only: option(''),
    scale: option('1'),
    'round-trip-ms': option('80'),
    'restore-runs': option('1'),
    bin: option(BIN),
    isolated: { type: 'boolean', default: false },
  },
});
// A recovery contacts the addresses in its data, so the program starts itself again in a network of its own.
if (!values.isolated) {
  const words = [...process.execArgv, ...process.argv.slice(1), '--isolated'];
  process.exit(spawnSync(...inOwnNetwork(process.execPath, words), { stdio: 'inherit' }).status ?? 1);
}

const all = [...CLUSTER_PARTS, MANY_KEYS_PART, ...SNAPSHOT_PARTS, ...MEMBER_PARTS, ...RECORD_PARTS];
const parts = all.filter(({ name, product }) =>
  values.only.split(',').some((word) => ['', name, product, `${name}/${product}`].includes(word)),
);
if (parts.length === 0) throw new Error(`--only takes ${all.map((part) => `${part.name}/${part.product}`).join(', ')}`);
const settings = {
  bin: values.bin,
  roundTripMs: Number(values['round-trip-ms']),
  restoreRuns: Number(values['restore-runs']),
};

console.log(
  `${os.cpus().length} x ${os.cpus()[0]?.model}, Node ${process.version}, load ${os.loadavg()[0]?.toFixed(1)}\n`,
);
console.log('| command | product | usual size | ten times that | time | time | ratio | peak memory |');
console.log('|---|---|---:|---:|---:|---:|---:|---:|');
for (const { name, product, usual, unit, work } of parts) {
  const sizes = [1, 10].map((times) => times * Math.ceil(usual * Number(values.scale)));
  const [trials, startedMs] = [[] as Trial[], performance.now()];
  for (const size of sizes) {
    const trial = new Trial(temporaryDirectory('raft-inspector-bench-'), settings);
    trials.push(trial);
    try {
      await work(size, trial);
    } catch (error) {
      console.error(`${name}/${product} has failed with ${size} ${unit}:`, error);
      process.exitCode = 1;
    } finally {
      fs.rmSync(trial.root, { recursive: true, force: true });
    }
  }
  for (const title of trials[0]!.titles) {
    const [small, large] = trials.map((trial) => trial.median(title));
    if (small === undefined || large === undefined) continue;
    const [ratio, megabytes] = [large.seconds / small.seconds, Math.max(small.megabytes, large.megabytes)];
    const cells = [
      ...[title, product, ...sizes.map((size) => `${size.toLocaleString('en')} ${unit}`)],
      ...[small, large].map(({ seconds }) => `${seconds.toFixed(1)} s`),
      `${ratio.toFixed(1)}${ratio > MAX_RATIO ? ', missed' : ''}`,
      `${megabytes.toFixed(0)} MB${megabytes > MAX_MB ? ', missed' : ''}`,
    ];
    console.log(`| ${cells.join(' | ')} |`);
    if (ratio > MAX_RATIO || megabytes > MAX_MB) process.exitCode = 1;
  }
  console.error(`${name}/${product} took ${((performance.now() - startedMs) / 1000).toFixed(0)} s`);
}
