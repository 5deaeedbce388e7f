// A rolling restart against a plain loop and release 0.5.0, on the test bed. See docs/benchmark.md for the method.
// Usage: npm run bench:upgrade -- [--only etcd,vault] [--rounds 3] [--default-timers] [--no-loop]
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { LAST_RELEASE, releasedBuild } from '../helpers/released-build.ts';
import { type Bed, LAPTOP, startBed, waitFor } from '../hosts/bed/bed.ts';
import { type, typedFlags, type Upgradable, whileWriting } from '../hosts/releases.ts';

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: 'etcd,consul,nomad,vault' },
    rounds: { type: 'string', default: '3' },
    'default-timers': { type: 'boolean', default: false },
    'no-loop': { type: 'boolean', default: false },
  },
});

let plans = 0;

/** Restarts the hosts in their order. Each has to answer before the next one follows, as in a careful script. */
async function plainLoop(bed: Bed): Promise<() => Promise<void>> {
  return async () => {
    for (const n of bed.members) {
      await bed.client(['ssh', bed.name(n), 'sudo', 'systemctl', 'restart', bed.installer.service]);
      await bed.installer.afterStart?.(bed, n);
      await waitFor('a write', () => bed.installer.put(bed, n, 'probe', 'x'));
    }
  };
}

async function withTool(bed: Bed, program: string): Promise<() => Promise<void>> {
  const to = /\d+\.\d+\.\d+/.exec(await bed.root(1, `${bed.installer.name} --version`))![0];
  // The restarts are measured, and not the watch of the first member.
  const file = `plan-${(plans += 1)}.yaml`;
  const planned = await type(
    bed,
    `${program} upgrade plan --to ${to} --soak 0s ${bed.hostFlags().join(' ')} -o ${file}`,
  );
  assert.equal(planned.code, 0, planned.said);
  return async () => {
    const done = await type(bed, `${program} upgrade run ${file} ${typedFlags(bed)} --execute`);
    assert.equal(done.code, 0, done.said);
  };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

const built = releasedBuild(LAST_RELEASE);
if ('missing' in built) throw new Error(built.missing);
const earlier = path.resolve(built.bin, '../..');
fs.chmodSync(earlier, 0o755);
const WAYS: Record<string, (bed: Bed) => Promise<() => Promise<void>>> = {
  ...(!options['no-loop'] && { 'plain loop': plainLoop }),
  'upgrade run': (bed) => withTool(bed, 'raft-inspector'),
  'release 0.5.0': (bed) => withTool(bed, `node /opt/earlier/${path.relative(earlier, built.bin)}`),
};

console.log(
  `${os.cpus().length} × ${os.cpus()[0]?.model}, load ${os.loadavg()[0]?.toFixed(1)}, medians of ${options.rounds}`,
);
console.log('| product | way | time | longest pause | failed writes | lost writes |');
for (const product of options.only.split(',') as Upgradable[]) {
  const bed = await startBed({
    product,
    hasDefaultTimers: options['default-timers'],
    customize: (disk, n) => (n === LAPTOP ? disk.share(earlier, '/opt/earlier') : undefined),
  });
  const rows: { way: string; seconds: number; longestPauseMs: number; failed: number; lost: number }[] = [];
  for (let round = 0; round < Number(options.rounds); round++)
    for (const [way, prepare] of Object.entries(WAYS)) {
      await bed.waitHealthy();
      await Promise.all(bed.members.map((n) => bed.root(n, 'systemctl reset-failed')));
      const restart = await prepare(bed);
      let seconds = 0;
      const written = await whileWriting(bed, async () => {
        const startedAt = performance.now();
        await restart();
        seconds = (performance.now() - startedAt) / 1000;
      });
      rows.push({ way, seconds, ...written });
      console.error(`${product}, ${way}: ${seconds.toFixed(1)} s, ${JSON.stringify(written)}`);
    }
  await bed.stop();
  for (const way of Object.keys(WAYS)) {
    const own = rows.filter((row) => row.way === way);
    const [seconds, pause, failed] = (['seconds', 'longestPauseMs', 'failed'] as const).map((name) =>
      median(own.map((row) => row[name])),
    );
    const lost = own.reduce((sum, row) => sum + row.lost, 0);
    console.log(`| ${product} | ${way} | ${seconds!.toFixed(1)} s | ${pause} ms | ${failed} | ${lost} |`);
  }
}
