// `snapshot restore` of every product beside `etcdutl snapshot restore`, in one run. It needs GNU time, and exits with 1
// if a restore takes more than 400 MB. Usage: npm run bench:restore [-- --size 1000 --runs 1 --only vault --etcdutl <program>]
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { temporaryDirectory } from '../helpers/temporary-directory.ts';
import { type Measured, measureOnce, pickMedian } from './gnu-time.ts';
import { writeEtcdSnapshot } from './inputs.ts';
import * as inputs from './restore-inputs.ts';

const MAX_MB = 400;
const TARGET_RATIO = 1.2;

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '1000' },
    runs: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    etcdutl: { type: 'string', default: 'etcdutl' },
  },
});
const bytes = Number(values.size) * 1e6;
const bin = path.resolve(import.meta.dirname, '../../bin/run.js');
const place = temporaryDirectory('raft-inspector-bench-');
process.on('exit', () => fs.rmSync(place, { recursive: true, force: true }));
const into = path.join(place, 'restored');

function measure(words: readonly string[]): Measured {
  const runs = Array.from({ length: Number(values.runs) }, () => {
    const run = measureOnce(words, place);
    fs.rmSync(into, { recursive: true });
    return run;
  });
  return pickMedian(runs);
}

function print(name: string, file: string, own: Measured, reference: Measured): void {
  const ratio = own.seconds / reference.seconds;
  const cells = [
    name,
    `${(fs.statSync(file).size / 1e6).toFixed(0)} MB`,
    `${own.seconds.toFixed(1)} s`,
    `${ratio.toFixed(1)}${ratio > TARGET_RATIO ? ', missed' : ''}`,
    `${own.cpuSeconds.toFixed(1)} s`,
    (own.cpuSeconds / reference.cpuSeconds).toFixed(1),
    `${own.megabytes.toFixed(0)} MB`,
  ];
  console.log(`| ${cells.join(' | ')} |`);
}

function restore(name: string, file: string, flags: readonly string[], reference: Measured): void {
  const own = measure([process.execPath, bin, 'snapshot', 'restore', file, '--into', into, ...flags, '--execute']);
  print(name, file, own, reference);
  if (own.megabytes > MAX_MB) process.exitCode = 1;
  fs.rmSync(file);
}

/** @param bytesPerKey What a key and its older revisions take in the file. */
function restoreEtcd(valueBytes: number, bytesPerKey: number): Measured {
  const file = path.join(place, 'etcd.db');
  writeEtcdSnapshot(file, Math.ceil(bytes / bytesPerKey), valueBytes);
  const reference = measure([values.etcdutl, 'snapshot', 'restore', file, '--data-dir', into]);
  print(`etcdutl, values of ${valueBytes} B`, file, reference, reference);
  restore(`etcd, values of ${valueBytes} B`, file, [], reference);
  return reference;
}

console.log(
  `${os.cpus().length} x ${os.cpus()[0]?.model}, Node ${process.version}, load ${os.loadavg()[0]?.toFixed(1)}`,
);
console.log('| restore | file | time | ratio | CPU time | ratio | peak memory |\n|---|---:|---:|---:|---:|---:|---:|');
const identity = ['--id', crypto.randomUUID(), '--address', '127.0.0.1:8300'];
const others = {
  Vault: inputs.writeVaultSnapshot,
  Nomad: inputs.writeNomadSnapshot,
  Consul: inputs.writeConsulSnapshot,
  embedded: inputs.writeNativeSnapshot,
};
const isWanted = (name: string): boolean => new RegExp(values.only, 'i').test(name);
const wanted = Object.entries(others).filter(([name]) => isWanted(name));
if (isWanted('etcd') || wanted.length > 0) {
  const reference = restoreEtcd(inputs.VALUE_BYTES, 1710);
  for (const [name, write] of wanted) restore(name, await write(path.join(place, name), bytes), identity, reference);
}
// The most keys that fit into such a file, which is the worst case for memory.
if (isWanted('small')) restoreEtcd(32, 129);
