// The process that runs tests in the sandbox. It reads steps from one file, stops at the first failure, and writes a
// report to another file.
import fs from 'node:fs';
import path from 'node:path';
import Mocha from 'mocha';
import { mochaHooks } from '../helpers/patience.ts';
import '../helpers/quick-assert.ts';
import '../helpers/without-aws.ts';
import '../helpers/without-engines.ts';
import { LEFT_OUT_TESTS } from './areas.ts';
import type { Step, TimedTest } from './plan.ts';
import { SWITCH_FILES, turnOff } from './switch.ts';

export interface Failure {
  readonly file: string;
  /** Null if a hook has failed, or the file could not be loaded. */
  readonly title: string | null;
  readonly message: string;
  /** Set if the test has passed at a second try, with the mutant turned off. */
  readonly isConfirmed?: boolean;
}

export interface Report {
  loadMs: number;
  readonly tests: TimedTest[];
  failure: Failure | null;
}

const root = process.cwd();
const report: Report = { loadMs: 0, tests: [], failure: null };

function announce(title: string): void {
  fs.writeFileSync(path.join(root, SWITCH_FILES.title), title);
}

function keepTests(suite: Mocha.Suite, isWanted: (title: string) => boolean): void {
  suite.tests = suite.tests.filter((test) => isWanted(test.fullTitle()));
  for (const inner of suite.suites) keepTests(inner, isWanted);
}

async function runStep({ file, titles }: Step): Promise<void> {
  const mocha = new Mocha({ bail: true, reporter: Mocha.reporters.Base, rootHooks: mochaHooks });
  mocha.suite.retries(titles === null ? 0 : 1);
  mocha.suite.emit('pre-require', globalThis, file, mocha);
  let since = performance.now();
  await import(new URL(`../../${file.replace(/\.ts$/, '.js')}`, import.meta.url).href);
  report.loadMs += performance.now() - since;
  keepTests(mocha.suite, (title) => titles?.includes(title) ?? !LEFT_OUT_TESTS.test(title));

  since = performance.now();
  await new Promise((resolve) => {
    const runner = mocha.run(resolve);
    runner
      .on('suite', (suite) => announce(suite.fullTitle()))
      .on('test', (test) => announce(test.fullTitle()))
      .on('retry', (test, error) => {
        report.failure = { file, title: test.fullTitle(), message: `${error}` };
        turnOff(root);
      })
      .on('pass', (test) => {
        if (report.failure !== null) {
          report.failure = { ...report.failure, isConfirmed: true };
          runner.abort();
        }
        report.tests.push({ title: test.fullTitle(), ms: performance.now() - since });
        since = performance.now();
      })
      .on('fail', (test: Mocha.Runnable, error) => {
        report.failure ??= { file, title: test instanceof Mocha.Test ? test.fullTitle() : null, message: `${error}` };
      });
  });
}

const [stepsFile, reportFile] = process.argv.slice(2) as [string, string];
for (const step of JSON.parse(fs.readFileSync(stepsFile, 'utf8')) as Step[]) {
  await runStep(step).catch((error: Error) => (report.failure = { file: step.file, title: null, message: `${error}` }));
  if (report.failure !== null) break;
}
fs.writeFileSync(reportFile, JSON.stringify(report));
process.exit(0);
