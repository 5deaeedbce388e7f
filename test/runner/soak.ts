// npm run test:soak -- --hours N [--seed S] [--only <name>,<name>]
// Gives the searches of searches.ts one turn after another. The turn that runs when the time is up is finished.
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { nameCheckout } from './checkout.ts';
import { listSearches, renderSearch, type Search } from './searches.ts';
import { ROOT } from './table.ts';

const { values } = parseArgs({
  options: { hours: { type: 'string' }, seed: { type: 'string' }, only: { type: 'string' } },
});
const names = listSearches(0).map(({ name }) => name);
const [hours, seed, only] = [Number(values.hours), Number(values.seed ?? randomInt(100_000)), values.only?.split(',')];

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

if (!(hours > 0)) refuse('Say how long to search, for example with --hours 8.');
if (!Number.isInteger(seed) || seed < 0) refuse('--seed takes a whole number.');
if (only?.some((name) => !names.includes(name))) refuse(`--only takes names from this list: ${names.join(', ')}.`);

/** A short soak does not always begin with the same search. */
function* listTurns(): Generator<[number, Search]> {
  for (let turn = seed; ; turn++) {
    const searches = listSearches(turn).filter(({ name }) => only?.includes(name) ?? true);
    for (const at of searches.keys()) yield [turn, searches[(seed + at) % searches.length]!];
  }
}

const directory = path.join('build/test-results', nameCheckout(), 'soak');
fs.mkdirSync(path.join(ROOT, directory), { recursive: true });
console.log(`The seed is ${seed}. The output of each turn goes to ${directory}.`);

const endMs = Date.now() + hours * 3_600_000;
const failures: string[] = [];
let passed = 0;
for (const [turn, search] of listTurns()) {
  if (Date.now() >= endMs) break;
  const [log, startedAtMs] = [path.join(directory, `${search.name}-${turn}.log`), Date.now()];
  const output = fs.openSync(path.join(ROOT, log), 'w');
  const env = Object.fromEntries(Object.entries(search.env).map(([name, value]) => [name, String(value)]));
  const { status } = spawnSync('npm', ['run', ...search.words], {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ['ignore', output, output],
  });
  fs.closeSync(output);
  const seconds = Math.round((Date.now() - startedAtMs) / 1000);
  console.log(`${status === 0 ? 'ok' : 'FAILED'} ${search.name} in ${seconds} s: ${renderSearch(search)}`);
  if (status === 0) passed += 1;
  else failures.push(`Failed: ${search.name}. Its output is in ${log}.`);
}
console.log([...failures, `${passed} passed, ${failures.length} failed`].join('\n'));
process.exitCode = failures.length > 0 ? 1 : 0;
