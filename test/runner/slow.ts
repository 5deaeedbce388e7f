// npm run test:ci | test:release | test:combinations -- [--shard 1/4] [--list] [--again] [--record] [paths]
// npm run test:changed -- [--since <commit>] [--all], and the same flags
// Runs rows of test/tiers.txt, each in a process of its own. Paths such as test/hosts choose among the rows.
//
// Two beds run at a time, and one other row beside them. More rows start while the processor is idle. `test:changed`
// always runs the test files that have changed, and fills its time with the rows that cover the changed paths; --all
// runs every such row. --record writes the measured times into the table, and cannot be combined with --shard.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { findTouched, isBelow, takeNearest } from './changed.ts';
import { listChangedFiles, nameCheckout, watchCheckout } from './checkout.ts';
import { lockRuns } from './lock.ts';
import { build, endRuns, endRunsOnSignal, type MochaResult, runMocha } from './mocha.ts';
import { hasFailed, hasRun, renderCounts, renderOutcome } from './outcome.ts';
import { Results } from './results.ts';
import { estimateSeconds, runOverlapping, takeShard } from './schedule.ts';
import { readTable, ROOT, type Row, TABLE_FILE, type Times, withTimes } from './table.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    shard: { type: 'string', default: '1/1' },
    since: { type: 'string', default: 'main' },
    all: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    again: { type: 'boolean', default: false },
    record: { type: 'boolean', default: false },
  },
});
const [choice, ...places] = positionals;

function chooseChanged(): Row[] {
  const changed = listChangedFiles(values.since);
  const touched = findTouched(
    readTable().filter(({ tier }) => tier === 'ci' || tier === 'release'),
    changed,
  );
  const taken = values.all || places.length > 0 ? touched : takeNearest(touched, changed);
  if (taken.length < touched.length)
    console.log(
      `The change touches ${touched.length} rows. These are the nearest ${taken.length}, and --all runs the others too.`,
    );
  return taken;
}

function chooseRows(): Row[] {
  const [, number = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(values.shard)?.map(Number) ?? [];
  if (number < 1 || number > count) throw new Error(`--shard takes a part such as 2/4, and not "${values.shard}".`);
  if (values.record && count > 1)
    throw new Error('New times would move rows between the shards. Use --record without --shard when all have run.');
  // A row of the soak without a time is too long to run whole, and has a search of its own.
  const rows =
    choice === 'changed'
      ? chooseChanged()
      : readTable().filter((row) => row.tier === choice && (choice !== 'soak' || row.seconds > 0));
  const isIn = ({ file }: Row, place: string): boolean => isBelow(file, path.relative(ROOT, place));
  const unknown = places.find((place) => !rows.some((row) => isIn(row, place)));
  if (unknown !== undefined) throw new Error(`This command has no test in ${unknown}.`);
  const named = rows.filter((row) => places.length === 0 || places.some((place) => isIn(row, place)));
  return takeShard(named, number, count);
}

function record(done: ReadonlyMap<Row, MochaResult>): void {
  const measured = new Map<string, Times>();
  for (const [row, { tests, seconds, cpuSeconds }] of done)
    if (!hasFailed(tests) && hasRun(tests)) measured.set(row.id, { seconds, cpuSeconds: cpuSeconds ?? row.cpuSeconds });
  fs.writeFileSync(TABLE_FILE, withTimes(fs.readFileSync(TABLE_FILE, 'utf8'), measured));
}

async function main(): Promise<number> {
  const listEdited = watchCheckout();
  const rows = chooseRows();
  if (rows.length === 0) {
    const isUntouched = choice === 'changed' && values.shard === '1/1';
    console.log(isUntouched ? `No change since ${values.since} touches a slow test.` : 'This shard has no rows.');
    return 0;
  }
  if (!values.list) process.once('exit', lockRuns(path.join(ROOT, 'build/test-results/running')));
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

  for (const row of open) results.forget(row);
  if (open.length > 0) build();
  endRunsOnSignal();
  const startedAtMs = Date.now();
  await runOverlapping(open, async (row) => {
    const log = results.fileOf(row, 'log');
    const result = await runMocha({ files: [row.file], options: ['--exit', '--forbid-only'], row: row.id, log });
    const [edited] = listEdited();
    if (edited !== undefined)
      throw new Error(`${edited} has changed during the run, so its further results would be those of other code.`);
    results.write(row, result);
    done.set(row, result);
    const verdict = hasFailed(result.tests) ? 'FAILED' : hasRun(result.tests) ? 'ok' : 'skipped';
    const seconds = Math.round(result.seconds);
    if (hasFailed(result.tests)) console.log(fs.readFileSync(log, 'utf8').slice(-8000));
    console.log(`[${done.size}/${rows.length}] ${verdict} ${row.id}: ${renderCounts(result.tests)} in ${seconds} s`);
  });
  if (values.record) record(done);

  const tests = [...done.values()].flatMap((result) => result.tests);
  const isIncomplete = tests.some((test) => test.lacksProgram);
  console.log(`\nThis run took ${((Date.now() - startedAtMs) / 60_000).toFixed(1)} min.`);
  if (isIncomplete)
    console.log('Programs are missing. Install them as under "Releasing" in CONTRIBUTING.md, and repeat this command.');
  console.log(renderOutcome(tests));
  return hasFailed(tests) || isIncomplete ? 1 : 0;
}

await main().then(
  (code) => void (process.exitCode = code),
  (error: Error) => endRuns(error.message, 2),
);
