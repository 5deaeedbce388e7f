// npm run test:ci | test:release | test:changed -- [--shard 1/4] [--list] [--again] [--record] [--since <commit>] [paths]
// Runs rows of test/tiers.txt, each in a process of its own. Paths such as test/hosts choose among the rows.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { findTouched, isBelow } from './changed.ts';
import { listChangedFiles, nameCheckout } from './checkout.ts';
import { build, endRunsOnSignal, type MochaResult, runMocha } from './mocha.ts';
import { hasFailed, renderCounts, renderOutcome } from './outcome.ts';
import { Results } from './results.ts';
import { estimateSeconds, runOverlapping, takeShard } from './schedule.ts';
import { readTable, ROOT, type Row, TABLE_FILE, type Times, withTimes } from './table.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    shard: { type: 'string', default: '1/1' },
    since: { type: 'string', default: 'main' },
    list: { type: 'boolean', default: false },
    again: { type: 'boolean', default: false },
    record: { type: 'boolean', default: false },
  },
});
const [choice, ...places] = positionals;

function chooseRows(): Row[] {
  const [, number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(values.shard)?.map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`--shard takes a part such as 2/4, and not "${values.shard}".`);
  const fixed = readTable().filter(({ tier }) => tier === 'ci' || tier === 'release');
  const rows =
    choice === 'changed'
      ? findTouched(fixed, listChangedFiles(values.since))
      : fixed.filter(({ tier }) => tier === choice);
  const isIn = ({ file }: Row, place: string): boolean => isBelow(file, path.relative(ROOT, place));
  const unknown = places.find((place) => !rows.some((row) => isIn(row, place)));
  if (unknown !== undefined) throw new Error(`test:${choice} has no test in ${unknown}.`);
  const named = rows.filter((row) => places.length === 0 || places.some((place) => isIn(row, place)));
  return takeShard(named, number, count);
}

function record(done: ReadonlyMap<Row, MochaResult>): void {
  const measured = new Map<string, Times>();
  for (const [row, { tests, seconds, cpuSeconds }] of done)
    if (!hasFailed(tests) && !tests.some((test) => test.lacksProgram))
      measured.set(row.id, { seconds, cpuSeconds: cpuSeconds ?? row.cpuSeconds });
  fs.writeFileSync(TABLE_FILE, withTimes(fs.readFileSync(TABLE_FILE, 'utf8'), measured));
}

async function main(): Promise<number> {
  const rows = chooseRows();
  const results = new Results(path.join(ROOT, 'build/test-results', nameCheckout()));
  const done = new Map<Row, MochaResult>();
  for (const row of values.again ? [] : rows) {
    const kept = results.read(row);
    if (kept !== null) done.set(row, kept);
  }
  const open = rows.filter((row) => !done.has(row));
  const minutes = Math.ceil(estimateSeconds(open) / 60);
  console.log(`${done.size} of ${rows.length} rows have a result in ${path.relative(ROOT, results.directory)}.`);
  if (open.length > 0) console.log(`The other ${open.length} take at least ${minutes} min on two cores.`);
  if (values.list) {
    for (const { seconds, id } of open) console.log(`${String(seconds).padStart(5)} s  ${id}`);
    return 0;
  }

  if (open.length > 0) build();
  endRunsOnSignal();
  const startedAtMs = Date.now();
  await runOverlapping(open, async (row) => {
    const log = results.fileOf(row, 'log');
    const result = await runMocha({ files: [row.file], options: ['--exit'], row: row.id, log });
    results.write(row, result);
    done.set(row, result);
    const [verdict, seconds] = [hasFailed(result.tests) ? 'FAILED' : 'ok', Math.round(result.seconds)];
    if (hasFailed(result.tests)) console.log(fs.readFileSync(log, 'utf8').slice(-8000));
    console.log(`[${done.size}/${rows.length}] ${verdict} ${row.id}: ${renderCounts(result.tests)} in ${seconds} s`);
  });
  if (values.record) record(done);

  const tests = [...done.values()].flatMap((result) => result.tests);
  const isIncomplete = tests.some((test) => test.lacksProgram);
  console.log(`\nThis run took ${((Date.now() - startedAtMs) / 60_000).toFixed(1)} min.`);
  if (isIncomplete) console.log('Programs are missing. Install them as .ci/run does, and repeat this command.');
  console.log(renderOutcome(tests));
  return hasFailed(tests) || isIncomplete ? 1 : 0;
}

process.exitCode = await main().catch((error: Error) => {
  console.error(error.message);
  process.exit(2);
});
