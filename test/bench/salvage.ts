// `recover plan --salvage` and `recover apply --into` of a damaged database, beside `snapshot restore` of the same
// data. It needs GNU time, and exits with 1 if it misses a target.
// Usage: npm run bench:salvage [-- --size 1000 --runs 1 --only vault]
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import type { Salvage } from '../../src/engine/model/salvage.ts';
import { BUILT_PROGRAM } from '../helpers/cli.ts';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { inOwnNetwork } from '../helpers/without-network.ts';
import { findNewPages, PAGE_BYTES, readUsed, walkTree } from '../salvage/bolt-pages.ts';
import { type Measured, measureOnce, pickMedian } from './gnu-time.ts';
import { writeEtcd, writeVault } from './salvage-inputs.ts';

const MAX_MB = 400;
const MAX_RATIO = 3;

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '1000' },
    runs: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    isolated: { type: 'boolean', default: false },
  },
});
// The servers have fixed ports, so the program starts itself again in a network of its own.
if (!values.isolated) {
  const words = [...process.execArgv, ...process.argv.slice(1), '--isolated'];
  process.exit(spawnSync(...inOwnNetwork(process.execPath, words), { stdio: 'inherit' }).status ?? 1);
}

const place = temporaryDirectory('raft-inspector-bench-');
process.on('exit', () => fs.rmSync(place, { recursive: true, force: true }));
const [into, planFile] = [path.join(place, 'result'), path.join(place, 'plan.json')];
const run = (...words: string[]): Measured => measureOnce([...BUILT_PROGRAM, ...words], place);

function measure(work: () => Measured): Measured {
  const runs = Array.from({ length: Number(values.runs) }, () => {
    const measured = work();
    for (const file of [into, planFile]) fs.rmSync(file, { recursive: true, force: true });
    return measured;
  });
  return pickMedian(runs);
}

function salvage(data: string, expected: Salvage['result']): Measured {
  const planned = run('recover', 'plan', data, '--salvage', '-o', planFile, '--case', path.join(place, 'case'));
  const plan = JSON.parse(fs.readFileSync(planFile, 'utf8')) as {
    planId: string;
    cluster: { clusterId: string | null };
    salvage?: Salvage;
  };
  if (plan.salvage?.result !== expected) throw new Error(`the salvage is ${plan.salvage?.result}, and not ${expected}`);
  const consent = ['--execute', '--confirm', plan.cluster.clusterId ?? plan.planId];
  const applied = run('recover', 'apply', planFile, '--into', into, '--case', path.join(place, 'case'), ...consent);
  console.error(`${expected}: plan ${planned.seconds} s, apply ${applied.seconds} s`);
  return {
    seconds: planned.seconds + applied.seconds,
    cpuSeconds: planned.cpuSeconds + applied.cpuSeconds,
    megabytes: Math.max(planned.megabytes, applied.megabytes),
  };
}

/** A leaf of the last transaction, which the log can replace, and an old leaf, which it cannot. */
function chooseLeaves(file: string, bucket: string): { exact: number; partial: number; bytes: number } {
  const content = readUsed(file);
  const leaves = walkTree(content).pages.filter((page) => page.bucket === bucket && page.isLeaf);
  const newest = findNewPages(content).findLast((page) => page.bucket === bucket && page.isLeaf);
  const old = leaves[Math.floor(leaves.length * 0.6)];
  if (newest === undefined || old === undefined) throw new Error(`the last transaction of ${file} has written no key`);
  return { exact: newest.id, partial: old.id, bytes: content.length };
}

/** Writes `bytes` at a page, and returns what was there. */
function exchange(file: string, page: number, bytes: Buffer): Buffer {
  const [fd, replaced] = [fs.openSync(file, 'r+'), Buffer.alloc(bytes.length)];
  fs.readSync(fd, replaced, 0, bytes.length, page * PAGE_BYTES);
  fs.writeSync(fd, bytes, 0, bytes.length, page * PAGE_BYTES);
  fs.closeSync(fd);
  return replaced;
}

function print(name: string, bytes: number, own: Measured, reference: Measured): void {
  const ratio = own.seconds / reference.seconds;
  const missed = (isMissed: boolean): string => (isMissed ? ', missed' : '');
  const cells = [
    name,
    `${(bytes / 1e6).toFixed(0)} MB`,
    `${own.seconds.toFixed(1)} s`,
    `${ratio.toFixed(1)}${missed(ratio > MAX_RATIO)}`,
    `${own.cpuSeconds.toFixed(1)} s`,
    (own.cpuSeconds / reference.cpuSeconds).toFixed(1),
    `${own.megabytes.toFixed(0)} MB${missed(own.megabytes > MAX_MB)}`,
  ];
  console.log(`| ${cells.join(' | ')} |`);
  if (ratio > MAX_RATIO || own.megabytes > MAX_MB) process.exitCode = 1;
}

console.log(
  `${os.cpus().length} x ${os.cpus()[0]?.model}, Node ${process.version}, load ${os.loadavg()[0]?.toFixed(1)}`,
);
console.log('| | database | time | ratio | CPU time | ratio | peak memory |\n|---|---:|---:|---:|---:|---:|---:|');
for (const [name, write] of Object.entries({ etcd: writeEtcd, Vault: writeVault })) {
  if (!new RegExp(values.only, 'i').test(name)) continue;
  const data = path.join(place, name);
  const { file, bucket, restore } = await write(data, Number(values.size) * 1e6);
  const { bytes, ...leaves } = chooseLeaves(path.join(data, file), bucket);
  const reference = measure(() => run('snapshot', 'restore', ...restore, '--into', into, '--execute'));
  print(`${name}, restore`, bytes, reference, reference);
  for (const result of ['exact', 'partial'] as const) {
    const zeros = Buffer.alloc(result === 'exact' ? PAGE_BYTES : 1 << 20);
    const original = exchange(path.join(data, file), leaves[result], zeros);
    const own = measure(() => salvage(data, result));
    exchange(path.join(data, file), leaves[result], original);
    print(`${name}, ${result} salvage`, bytes, own, reference);
  }
  for (const each of [data, `${data}.snapshot`]) fs.rmSync(each, { recursive: true });
}
