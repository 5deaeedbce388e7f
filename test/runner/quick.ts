// npm test -- [--times] [--jobs N] [options of mocha] [files]
// Builds the tool, and runs the quick tests. A file that is named runs whole, whatever its tier.
import { build, endRunsOnSignal, runMocha } from './mocha.ts';
import { hasFailed, renderOutcome, type TestResult } from './outcome.ts';
import { BEDS_AT_A_TIME } from './schedule.ts';
import { listQuickFiles, needsBed, readTable } from './table.ts';

const given = process.argv.slice(2).filter((word) => word !== '--times');
const named = given.filter((word) => word.endsWith('.test.ts'));
const options = given.filter((word) => !named.includes(word));
const rows = readTable();
const files = named.length > 0 ? named : listQuickFiles(rows);

// The simulator forbids clocks and timers to its whole process, so it must not meet what other tests leave in a worker.
const simulated = files.filter((file) => file.startsWith('test/sim/'));
const onBeds = files.filter((file) => rows.some((row) => row.file === file && needsBed(row)));
const groups = [
  { files: onBeds, jobs: BEDS_AT_A_TIME },
  { files: files.filter((file) => !simulated.includes(file) && !onBeds.includes(file)), jobs: 3 },
  { files: simulated, jobs: 3 },
];

build();
endRunsOnSignal();
const tests: TestResult[] = [];
for (const group of groups.filter((each) => each.files.length > 0)) {
  const jobs = options.includes('--jobs') ? [] : ['--jobs', String(group.jobs)];
  const row = named.length > 0 ? undefined : 'quick';
  tests.push(...(await runMocha({ files: group.files, options: ['--parallel', ...jobs, ...options], row })).tests);
}

const msByFile = new Map<string, number>();
for (const { file, ms } of tests) msByFile.set(file, (msByFile.get(file) ?? 0) + ms);
const slowest = [...msByFile].sort(([, a], [, b]) => b - a);
for (const [file, ms] of process.argv.includes('--times') ? slowest : slowest.slice(0, 5))
  console.log(`${(ms / 1000).toFixed(1).padStart(7)} s  ${file}`);
console.log(renderOutcome(tests));
process.exitCode = hasFailed(tests) || tests.length === 0 ? 1 : 0;
