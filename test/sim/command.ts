import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import process from 'node:process';
import { importWithBugs } from '../helpers/planted-bugs.ts';
import { PLANTED_BUGS } from './bugs/all.ts';
import { readFindings, renderFinding, writeFinding } from './bugs/findings.ts';
import { confirm, hunt, nearestTests } from './bugs/hunt.ts';
import { missingCounters, renderReport } from './campaign.ts';
import { parseHistory } from '../../src/engine/workflows/histories/history.ts';
import { renderHistory } from './history-recorder.ts';
import { slicesIn } from './kept-slices.ts';
import { checkLogOrder } from './log-order-check.ts';
import { checkBySearch } from '../../src/engine/workflows/histories/search-check.ts';
import { runSeed } from './simulation.ts';
import { runInWorkers } from './campaign-workers.ts';

/** Below this many seeds a counter at zero is chance, not a hole in the simulator. */
const SEEDS_FOR_COUNTERS = 400;

function option(name: string, fallback: string): string {
  const at = process.argv.indexOf(`--${name}`);
  return at < 0 ? fallback : (process.argv[at + 1] ?? fallback);
}

function bugs(): string[] {
  return option('bug', '')
    .split(',')
    .filter((name) => name !== '');
}

/** Of the sources, so that a failure can be run again later as it was. */
function commit(): string {
  const asked = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: import.meta.dirname, encoding: 'utf8' });
  return asked.status === 0 ? asked.stdout.trim() : 'unknown';
}

async function campaign(): Promise<number> {
  const [seeds, from, jobs] = [
    Number(option('seeds', '400')),
    Number(option('from', '1')),
    Number(option('jobs', '2')),
  ];
  const keep = option('keep', '');
  const report = await runInWorkers(
    { from, seeds, bugs: bugs() },
    jobs,
    keep === '' ? undefined : slicesIn(keep, commit()),
  );
  process.stdout.write(renderReport(report));
  if (report.failures.length > 0) process.stdout.write(`commit ${commit()}\n`);
  return report.failures.length > 0 || (seeds >= SEEDS_FOR_COUNTERS && missingCounters(report).length > 0) ? 1 : 0;
}

async function replay(seed: string, lines: number): Promise<number> {
  const { replaySeed } = await importWithBugs<typeof import('./campaign-part.ts')>('test/sim/campaign-part.ts', bugs());
  const result = await replaySeed(seed, lines);
  for (const line of result.lines.slice(-lines))
    process.stdout.write(`${(line.atUs / 1000).toFixed(3).padStart(12)}  ${line.node.padEnd(9)} ${line.text}\n`);
  process.stdout.write(
    `${result.events} events, ${(result.virtualUs / 1e6).toFixed(3)} virtual seconds, ` +
      `trace ${result.traceHash}\n${JSON.stringify(result.plan)}\n`,
  );
  for (const violation of result.violations)
    process.stdout.write(
      `VIOLATION ${violation.rule} at ${violation.node}, event ${violation.event}: ${violation.message}\n`,
    );
  return result.violations.length > 0 ? 1 : 0;
}

/** Returns what catches a bug. @throws {Error} When nothing does. */
async function catchBug(id: string): Promise<string> {
  if (!(id in PLANTED_BUGS)) throw new Error('there is no such bug');
  const isAnew = process.argv.includes('--anew');
  const recorded = isAnew ? undefined : readFindings()[id];
  let finding = recorded === undefined ? null : await confirm(id, recorded);
  if (isAnew || process.argv.includes('--find')) {
    const from = Number(option('from', '1'));
    const seeds = Array.from({ length: Number(option('seeds', '20')) }, (_, at) => from + at);
    finding ??= await hunt(id, {
      seeds,
      titles: option('grep', '.'),
      directories: option('tests', nearestTests(id)).split(',').filter(Boolean),
    });
    if (finding === null) throw new Error('try more --seeds or other --tests, or write a test');
    writeFinding(id, finding);
  }
  if (finding === null) throw new Error('--find looks for another seed or test');
  return renderFinding(finding);
}

/** Exit 1: a bug was neither caught nor shown to be harmless. */
async function plantedBugs(): Promise<number> {
  const ids = option('only', Object.keys(PLANTED_BUGS).join(',')).split(',');
  let open = 0;
  for (const id of ids) {
    const verdict = await catchBug(id).catch((error: Error) => {
      open += 1;
      return `NOT CAUGHT: ${error.message}`;
    });
    process.stdout.write(`${id}: ${verdict}\n`);
  }
  process.stdout.write(`${ids.length} bugs, ${open} not caught\n`);
  return open === 0 ? 0 : 1;
}

function check(file: string): number {
  const history = parseHistory(fs.readFileSync(file, 'utf8'));
  const [byLog, bySearch] = [checkLogOrder(history), checkBySearch(history).map(({ message }) => message)];
  for (const [name, complaints] of [
    ['log order', byLog],
    ['search', bySearch],
  ] as const) {
    process.stdout.write(
      complaints.length === 0
        ? `${name}: fine\n`
        : `${name}: ${complaints.length} complaints\n${complaints.map((complaint) => `  ${complaint}\n`).join('')}`,
    );
  }
  return byLog.length + bySearch.length > 0 ? 1 : 0;
}

/** A line now and then: shrinking can take minutes. */
function tellRuns(): (runs: number, faults: number) => void {
  let toldAt = performance.now();
  return (runs, faults) => {
    if (performance.now() - toldAt < 5000) return;
    toldAt = performance.now();
    process.stderr.write(`${runs} runs, ${faults} faults left\n`);
  };
}

async function main(): Promise<number> {
  const [verb, argument] = process.argv.slice(2);
  switch (verb) {
    case 'campaign':
      return campaign();
    case 'replay':
      return replay(argument ?? '1', Number(process.argv[4] ?? 200) || 200);
    case 'shrink': {
      const { renderShrunk, shrink } = await importWithBugs<typeof import('./shrink.ts')>('test/sim/shrink.ts', bugs());
      process.stdout.write(renderShrunk(await shrink({ seed: argument ?? '1' }, undefined, tellRuns())));
      return 0;
    }
    case 'history':
      process.stdout.write(renderHistory((await runSeed({ seed: argument ?? '1' })).history));
      return 0;
    case 'bugs':
      return plantedBugs();
    case 'check':
      return check(argument ?? '');
    default:
      process.stderr.write('sim: campaign | bugs | replay <seed> | shrink <seed> | history <seed> | check <file>\n');
      return 2;
  }
}

process.exitCode = await main();
