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

/** Runs of mocha that may overlap. They share the claims on ports, and all end if this process is interrupted. */
export class MochaRuns {
  private readonly directory = fs.mkdtempSync(path.join(os.tmpdir(), 'raft-inspector-run-'));
  private readonly claims = path.join(this.directory, 'ports');
  private readonly running = new Map<ChildProcess, { startedAtMs: number; group: ControlGroup }>();
  private isInterrupted = false;

  constructor() {
    fs.mkdirSync(this.claims);
    process.once('exit', () => fs.rmSync(this.directory, { recursive: true, force: true }));
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => void this.interrupt());
  }

  async run({ files, options = [], row, log }: MochaRun): Promise<MochaResult> {
    const own = fs.mkdtempSync(path.join(this.directory, 'report-'));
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
        RAFT_INSPECTOR_PORT_CLAIMS: this.claims,
        RAFT_INSPECTOR_TEST_REPORT: report,
        RAFT_INSPECTOR_TEST_SKIPS: skips,
        RAFT_INSPECTOR_TEST_ROW: row,
      },
    });
    group.add(child.pid!);
    this.running.set(child, { startedAtMs, group });
    const [code] = (await once(child, 'exit')) as [number | null];
    // An interrupted run has no result.
    if (this.isInterrupted) return new Promise(() => {});
    const times = { seconds: (Date.now() - startedAtMs) / 1000, cpuSeconds: group.readCpuSeconds() };
    if (output !== 'inherit') fs.closeSync(output);
    await group.remove();
    this.running.delete(child);
    this.releaseOldClaims();

    const tests = withSkipReasons(readLines<TestResult[]>(report).flat(), readLines<Skip>(skips));
    if (hasFailed(tests) || (code === 0 && fs.existsSync(report))) return { tests, ...times };
    const reason = `it ended with ${code ?? 'a signal'}, and reported no failed test`;
    return { tests: [...tests, { file: files[0] ?? '', title: 'mocha', state: 'failed', ms: 0, reason }], ...times };
  }

  /** A long run would use up the ports. A claim that is older than every running process belongs to none of them. */
  private releaseOldClaims(): void {
    const oldestMs = Math.min(Date.now(), ...[...this.running.values()].map(({ startedAtMs }) => startedAtMs));
    for (const port of fs.readdirSync(this.claims)) {
      const claim = path.join(this.claims, port);
      if (fs.statSync(claim).mtimeMs < oldestMs) fs.rmSync(claim);
    }
  }

  private async interrupt(): Promise<never> {
    this.isInterrupted = true;
    for (const child of this.running.keys())
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, 'SIGKILL');
    await Promise.all([...this.running.values()].map(({ group }) => group.remove()));
    console.error('The tests were interrupted.');
    process.exit(130);
  }
}

function readLines<T>(file: string): T[] {
  const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as T);
}
