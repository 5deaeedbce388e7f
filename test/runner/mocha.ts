// Runs mocha, and gathers its report. No test gets a second try.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ControlGroup } from './control-group.ts';
import { hasFailed, type Skip, type TestResult, withSkipReasons } from './outcome.ts';
import { ROOT } from './table.ts';

export interface MochaRun {
  readonly files: readonly string[];
  readonly options?: readonly string[];
  /** The id of a row, or `quick`. Without it, the files run whole. */
  readonly row?: string | undefined;
  /** The file that takes the output in place of this process's own. */
  readonly log?: string;
}

export interface MochaResult {
  readonly tests: readonly TestResult[];
  readonly seconds: number;
  readonly cpuSeconds: number | null;
}

export function build(): void {
  if (spawnSync(process.execPath, ['scripts/build.mjs'], { cwd: ROOT, stdio: 'inherit' }).status !== 0)
    throw new Error('The build failed, so no test was run.');
}

const running = new Map<ChildProcess, { startedAtMs: number; group: ControlGroup }>();
let sharedClaims: string | undefined;
let isInterrupted = false;

/** Each run has a session of its own, which Ctrl-C does not reach. */
export function endRunsOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => void endRuns('The tests were interrupted.', 130));
}

/** Ends the running tests without a result, and then this process. */
export async function endRuns(reason: string, exitCode: number): Promise<void> {
  if (isInterrupted) return;
  isInterrupted = true;
  for (const child of running.keys())
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL');
  await Promise.all([...running.values()].map(({ group }) => group.remove()));
  console.error(reason);
  process.exit(exitCode);
}

export async function runMocha({ files, options = [], row, log }: MochaRun): Promise<MochaResult> {
  if (isInterrupted) return new Promise(() => {});
  const claims = openClaims();
  const own = fs.mkdtempSync(path.join(path.dirname(claims), 'report-'));
  const [report, skips] = [path.join(own, 'tests.json'), path.join(own, 'skips.ndjson')];
  const output = log === undefined ? 'inherit' : fs.openSync(log, 'w');
  const words = ['--reporter', './test/runner/reporter.cjs', '--require', './test/runner/select-tests.ts'];
  const [group, startedAtMs] = [new ControlGroup(), Date.now()];
  const child = spawn(process.execPath, ['node_modules/mocha/bin/mocha.js', ...words, ...options, ...files], {
    cwd: ROOT,
    detached: true,
    stdio: ['ignore', output, output],
    env: {
      ...process.env,
      // No test leaves this machine, and with it each of thousands of processes takes 60 ms longer to start.
      NODE_EXTRA_CA_CERTS: undefined,
      AWS_EC2_METADATA_DISABLED: 'true',
      RAFT_INSPECTOR_PORT_CLAIMS: claims,
      RAFT_INSPECTOR_TEST_REPORT: report,
      RAFT_INSPECTOR_TEST_SKIPS: skips,
      RAFT_INSPECTOR_TEST_ROW: row,
    },
  });
  group.add(child.pid!);
  running.set(child, { startedAtMs, group });
  const [code] = (await once(child, 'exit')) as [number | null];
  // An interrupted run has no result.
  if (isInterrupted) return new Promise(() => {});
  const times = { seconds: (Date.now() - startedAtMs) / 1000, cpuSeconds: group.readCpuSeconds() };
  if (output !== 'inherit') fs.closeSync(output);
  await group.remove();
  running.delete(child);
  releaseOldClaims(claims);

  const tests = withSkipReasons(readLines<TestResult[]>(report).flat(), readLines<Skip>(skips));
  const hasReport = fs.existsSync(report);
  fs.rmSync(own, { recursive: true });
  const hasEndedWell = code === 0 && hasReport;
  const isEmptyRow = tests.length === 0 && row !== undefined && row !== 'quick';
  if (hasFailed(tests) || (hasEndedWell && !isEmptyRow)) return { tests, ...times };
  const reason = hasEndedWell ? 'it ran no test' : `it ended with ${code ?? 'a signal'}, and reported no failed test`;
  return { tests: [...tests, { file: files[0] ?? '', title: 'mocha', state: 'failed', ms: 0, reason }], ...times };
}

/** Runs overlap, so they share one directory of claims on ports. */
function openClaims(): string {
  if (sharedClaims !== undefined) return sharedClaims;
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-run-'));
  process.once('exit', () => fs.rmSync(directory, { recursive: true, force: true }));
  sharedClaims = path.join(directory, 'ports');
  fs.mkdirSync(sharedClaims);
  return sharedClaims;
}

/** Hours of tests would use up the ports. A claim that is older than every running process belongs to none of them. */
function releaseOldClaims(claims: string): void {
  const oldestMs = Math.min(Date.now(), ...[...running.values()].map(({ startedAtMs }) => startedAtMs));
  for (const port of fs.readdirSync(claims)) {
    const claim = path.join(claims, port);
    if (fs.statSync(claim).mtimeMs < oldestMs) fs.rmSync(claim);
  }
}

function readLines<T>(file: string): T[] {
  const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as T);
}
