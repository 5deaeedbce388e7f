import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { ROOT } from '../../helpers/cli.ts';
import { bundleWithBugs } from '../../helpers/planted-bugs.ts';
import { SimWorker } from '../campaign-workers.ts';
import { PLANTED_BUGS } from './all.ts';
import { type Finding, renderFinding, type Witness } from './findings.ts';

/** A process that takes longer is given up. That is an error, and never counts as a catch. */
const PATIENCE_MS = 170_000;
const TEST_TIMEOUT_MS = 30_000;

/** Where to look for a witness: first among the seeds, then among the tests of these directories. */
export interface Search {
  readonly seeds: readonly number[];
  readonly directories: readonly string[];
  /** A regular expression for the titles of the tests to try. */
  readonly titles: string;
}

interface MochaReport {
  readonly tests: readonly { readonly fullTitle: string }[];
  readonly failures: readonly { readonly fullTitle: string; readonly err: { readonly code?: string } }[];
}

async function findFailingSeed(bugs: readonly string[], seeds: readonly number[]): Promise<Witness | null> {
  if (seeds.length === 0) return null;
  const worker = await SimWorker.start(bugs, seeds.length === 1 ? 'one-seed' : 'many-seeds');
  try {
    for (const seed of seeds) {
      const report = await Promise.race([worker.run(seed, 1), setTimeout(PATIENCE_MS, null, { ref: false })]);
      if (report === null) throw new Error(`seed ${seed} does not end`);
      const violation = report.failures[0]?.violations[0];
      if (violation !== undefined) return { seed, rule: violation.rule };
    }
    return null;
  } finally {
    worker.end();
  }
}

/** Runs the tests of a directory whose titles match, up to the first failure. */
async function findFailingTest(bugs: readonly string[], directory: string, titles: string): Promise<Witness | null> {
  const names = fs.readdirSync(path.join(ROOT, directory)).filter((name) => name.endsWith('.test.ts'));
  using bundle = await bundleWithBugs(
    names.map((name) => `${directory}/${name}`),
    bugs,
  );
  const output = `${bundle.file}.json`;
  const words = ['node_modules/mocha/bin/mocha.js', bundle.file, '--no-config', '--bail', '--exit', '--grep', titles];
  words.push('--timeout', String(TEST_TIMEOUT_MS), '--reporter', 'json', '--reporter-option', `output=${output}`);
  const options = { cwd: ROOT, timeout: PATIENCE_MS };
  const cause = await new Promise((resolve) => execFile(process.execPath, words, options, resolve));
  if (!fs.existsSync(output)) throw new Error(`the tests of ${directory} ended without a report`, { cause });
  const { tests, failures } = JSON.parse(fs.readFileSync(output, 'utf8')) as MochaReport;
  // A failed hook is no verdict on the bug, and a timeout may come from a busy machine.
  const failure = failures.find(
    ({ fullTitle, err }) => err.code !== 'ERR_MOCHA_TIMEOUT' && tests.some((test) => test.fullTitle === fullTitle),
  );
  return failure === undefined ? null : { directory, test: failure.fullTitle };
}

async function runWitness(bugs: readonly string[], witness: Witness): Promise<Witness | null> {
  return 'seed' in witness
    ? findFailingSeed(bugs, [witness.seed])
    : findFailingTest(bugs, witness.directory, `^${witness.test.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')}$`);
}

const controls = new Map<string, Promise<Witness | null>>();

/** @throws {Error} When the witness also fails without the first of these bugs, and so proves nothing about it. */
async function checkControl([id, ...others]: readonly string[], witness: Witness): Promise<void> {
  const key = ['seed' in witness ? witness.seed : witness.test, ...others].join(' ');
  if (!controls.has(key)) controls.set(key, runWitness(others, witness));
  if ((await controls.get(key)) !== null) throw new Error(`${renderFinding(witness)} also fails without ${id}`);
}

function withoutSafeguard(id: string): string[] {
  return [id, ...(PLANTED_BUGS[id]?.harmless?.without ?? [])];
}

/** Runs what is recorded for a bug. Returns the finding as it is today, or null if the bug is no longer caught. */
export async function confirm(id: string, finding: Finding): Promise<Finding | null> {
  const bugs = finding.isHarmless ? withoutSafeguard(id) : [id];
  const witness = await runWitness(bugs, finding);
  if (witness === null) return null;
  await checkControl(bugs, witness);
  return { ...finding, ...witness };
}

async function findWitness(bugs: readonly string[], { seeds, directories, titles }: Search): Promise<Witness | null> {
  let witness = await findFailingSeed(bugs, seeds);
  for (const directory of directories) witness ??= await findFailingTest(bugs, directory, titles);
  // A test has to fail by itself too, and not only after the others.
  if (witness !== null && 'test' in witness) witness = await runWitness(bugs, witness);
  if (witness !== null) await checkControl(bugs, witness);
  return witness;
}

/** Looks for what catches a bug. If nothing does and it is declared harmless, looks again without the safeguard. */
export async function hunt(id: string, search: Search): Promise<Finding | null> {
  const alone = await findWitness([id], search);
  if (alone !== null || PLANTED_BUGS[id]?.harmless === undefined) return alone;
  const together = await findWitness(withoutSafeguard(id), search);
  return together === null ? null : { ...together, isHarmless: true };
}

/** The tests of the part of the engine that a bug changes. */
export function nearestTests(id: string): string {
  const folder = PLANTED_BUGS[id]?.edits[0]?.file.split('/')[0];
  // The tests of the core also cover the types that it shares with the tool.
  return `test/engine/raft/${folder === '..' ? 'core' : folder}`;
}
