// The long variants of the tests: every corpus case byte for byte, 20,000 damaged inputs per reader, 20,000 simulated clusters,
// hundreds of kill -9 and failovers on real processes, drills, more live rounds.
// `node scripts/long.mjs [fuzz seed]`; takes about seven hours on two cores and is no part of CI.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { longRuns } from './long-runs.mjs';

const root = path.resolve(import.meta.dirname, '..');
const seed = process.argv[2] ?? String(Date.now() % 2 ** 31);
const runs = longRuns(seed);

let failed = 0;
for (const { title, files, env } of runs) {
  console.log(`\n== ${title}`);
  const done = spawnSync(process.execPath, ['scripts/test.mjs', ...files], {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...env },
  });
  if (done.status !== 0) failed += 1;
}
console.log(`${runs.length - failed} long runs passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
