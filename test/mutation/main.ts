// npm run test:mutants -- [--seed 1] [--count 420] [--area cluster,salvage,history] [--file <pattern>]
// [--mutant <id>,<id>] [--tests <pattern>] [--seconds 60]
//
// Draws a sample of mutants by seed, plants them in a temporary copy of the checkout, and runs the tests that reach
// each, the fastest first. It needs `unshare --net`, because a mutant could dial an address from a fixture. If a
// survivor could turn bad news into good, write a test or remove the code. Otherwise give the reason in harmless.txt.
// instrument.ts and switch.ts rely on the names in the code that Stryker generates, so its version is pinned.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { isolationMissing } from '../helpers/without-network.ts';
import { AREA_NAMES, type AreaName, listTests } from './areas.ts';
import { listMutants } from './instrument.ts';
import { type Coverage, planTrial } from './plan.ts';
import { describeMutant, drawSample, type Mutant } from './sample.ts';
import { Sandbox } from './sandbox.ts';
import { measureCoverage, Trials } from './trial.ts';
import { parseHarmless, renderSummary, type Result } from './verdicts.ts';

const ROOT = path.resolve(import.meta.dirname, '../..');
/** A harmless mutant passes whether or not it is caught, so it is not worth the slower tests. */
const HARMLESS_MS = 600;

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function parseOptions() {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      count: { type: 'string', default: '420' },
      area: { type: 'string', default: AREA_NAMES.join(',') },
      file: { type: 'string', default: '' },
      mutant: { type: 'string' },
      tests: { type: 'string', default: '' },
      seconds: { type: 'string', default: '60' },
    },
  });
  const toNumber = (name: 'seed' | 'count' | 'seconds'): number =>
    /^[1-9]\d*$/.test(values[name]) ? Number(values[name]) : refuse(`--${name} takes a positive number`);
  const toArea = (name: string): AreaName =>
    AREA_NAMES.find((area) => area === name) ?? refuse(`--area takes ${AREA_NAMES.join(', ')}`);
  return {
    seed: toNumber('seed'),
    count: toNumber('count'),
    budgetMs: toNumber('seconds') * 1000,
    areas: new Set(values.area.split(',').map(toArea)),
    ids: values.mutant?.split(','),
    files: new RegExp(values.file),
    tests: new RegExp(values.tests),
  };
}

let options: ReturnType<typeof parseOptions>;
try {
  options = parseOptions();
} catch (error) {
  refuse((error as Error).message);
}
const missing = isolationMissing();
if (missing !== null) refuse(missing);
const harmless = parseHarmless(fs.readFileSync(path.join(import.meta.dirname, 'harmless.txt'), 'utf8'));

const all: Mutant[] = [];
for (const area of AREA_NAMES) if (options.areas.has(area)) all.push(...(await listMutants(ROOT, area, options.files)));
const sample =
  options.ids?.map((id) => all.find((mutant) => mutant.id === id) ?? refuse(`There is no mutant ${id}.`)) ??
  drawSample(all, options.seed, options.count);
if (sample.length === 0) refuse('--file matches no file with mutants');
const areas = new Set(sample.map(({ area }) => area));
const tests = [...new Set([...areas].flatMap((area) => listTests(ROOT, area)))].filter((f) => options.tests.test(f));
if (tests.length === 0) refuse('--tests matches no test file of these areas');
console.log(`Trying ${sample.length} of ${all.length} mutants against ${tests.length} test files.`);

const sandbox = new Sandbox();
process.once('exit', () => sandbox.remove());
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130));
await sandbox.fill(ROOT, sample, tests);

const coverage: Coverage[] = [];
for (const file of tests) {
  const startedMs = performance.now();
  coverage.push(await measureCoverage(sandbox, file));
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  console.log(`${seconds.padStart(6)} s  ${file} reaches ${coverage.at(-1)!.hits.size}`);
}

const trials = new Trials(sandbox);
const results: Result[] = [];
for (const mutant of sample) {
  const survival = harmless.has(mutant.id) ? 'harmless' : 'SURVIVED';
  const budgetMs = survival === 'harmless' ? HARMLESS_MS : options.budgetMs;
  const { isCaught, detail } = await trials.run(mutant.id, planTrial(mutant.id, coverage, budgetMs));
  const verdict = isCaught ? 'caught' : survival;
  results.push({ mutant, verdict });
  console.log(`${verdict.padEnd(8)} ${describeMutant(mutant)}  (${detail})`);
}

const hasFailed = results.some(({ verdict }) => verdict === 'SURVIVED');
if (hasFailed)
  console.log('Give each survivor a test, or a line in test/mutation/harmless.txt. --mutant tries it again.');
console.log(renderSummary(results).join('\n'));
process.exitCode = hasFailed ? 1 : 0;
