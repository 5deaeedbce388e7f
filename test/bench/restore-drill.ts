// A restore drill against recover run on the same backup and hosts. See docs/benchmark.md for the method.
// Usage: npm run bench:restore-drill -- [--only etcd,vault] [--rounds 3]
import assert from 'node:assert/strict';
import os from 'node:os';
import { parseArgs } from 'node:util';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { type Bed, type ProductName, startBed } from '../hosts/bed/bed.ts';
import { UNSEAL_KEY_FILE } from '../hosts/bed/products/vault.ts';
import { writeKeys } from '../hosts/run-helpers.ts';

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: 'etcd,consul,nomad,vault' },
    rounds: { type: 'string', default: '3' },
  },
});

/** Returns the answer of the confirmed command, and its seconds. The preview is not timed. */
async function timeOnEmptyHosts(bed: Bed, words: readonly string[]) {
  await Promise.all(bed.members.map((n) => bed.wipe(n)));
  const unseal =
    bed.installer.name === 'vault' ? ['--unseal-command', `vault write sys/unseal key=- <${UNSEAL_KEY_FILE}`] : [];
  const line = [...words, '--repo', 'repo', ...bed.hostFlags(), ...unseal, '--json'];
  const { confirm } = JSON.parse((await bed.cli(line)).stdout).data;
  const startedAt = performance.now();
  const { code, stdout, stderr } = await bed.cli([...line, '--execute', '--confirm', confirm]);
  assert.equal(code, 0, stdout + stderr);
  return { data: JSON.parse(stdout).data, seconds: (performance.now() - startedAt) / 1000 };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

console.log(
  `${os.cpus().length} × ${os.cpus()[0]?.model}, load ${os.loadavg()[0]?.toFixed(1)}, medians of ${options.rounds}`,
);
console.log('| product | recover run | drill | ratio | its clean-up |');
for (const product of options.only.split(',') as ProductName[]) {
  const bed = await startBed({ product });
  await writeKeys(bed, 'kept', 1);
  assert.equal((await bed.cli(['snapshot', 'save', ...bed.hostFlags(), '--repo', 'repo'])).code, 0);
  const rounds: number[][] = [];
  for (let round = 0; round < Number(options.rounds); round++) {
    const real = await timeOnEmptyHosts(bed, ['recover', 'run', '--data-on-hosts']);
    const drill = await timeOnEmptyHosts(bed, ['drill', 'run', 'restore']);
    const cleanUp = (drill.data as DrillRecord).phases.find(({ name }) => name === 'clean up')!.durationMs / 1000;
    rounds.push([real.seconds, drill.seconds - cleanUp, cleanUp]);
  }
  await bed.stop();
  const [real = 0, drill = 0, cleanUp = 0] = [0, 1, 2].map((at) => median(rounds.map((round) => round[at]!)));
  const cells = [`${real.toFixed(1)} s`, `${drill.toFixed(1)} s`, (drill / real).toFixed(2), `${cleanUp.toFixed(1)} s`];
  console.log(`| ${product} | ${cells.join(' | ')} |`);
}
