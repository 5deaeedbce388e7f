import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { dump } from 'js-yaml';
import type { DrillRecord } from '../../src/engine/model/drill-record.ts';
import { limitsOn } from '../../src/engine/workflows/drill/engines.ts';
import { scenarioNamed } from '../../src/engine/workflows/drill/scenarios/index.ts';
import { BIN, ensureBuilt, type Envelope } from './cli.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/** A busy machine must not decide: safety is judged here, and times are printed. The soak judges times as well. */
const PATIENT: Record<string, number> =
  process.env['RAFT_INSPECTOR_JUDGE_TIME'] === '1'
    ? {}
    : { rtoMs: 600_000, rpoMs: 600_000, electionMs: 60_000, failureRatePercent: 100, replicaLag: 1_000_000 };
/** What is judged here holds at any speed: a busy machine makes no run void. */
const LOAD = { rate: 200, minRate: 1, clients: 32, timeoutMs: 3000 };

/** Drills in processes of their own, with their scratch where a test can see it. */
export class DrillRuns {
  root = '';
  /** Additional environment variables of the tool. */
  readonly env: Record<string, string> = {};
  private files = 0;

  start(): void {
    ensureBuilt();
    this.root = temporaryDirectory('raft-inspector-test-drills-');
    fs.mkdirSync(path.join(this.root, 'tmp'));
  }

  end(): void {
    fs.rmSync(this.root, { recursive: true, force: true });
  }

  /** @param interruptAt A phase at whose beginning Ctrl-C is pressed. */
  async cli(
    args: readonly string[],
    interruptAt?: string,
  ): Promise<{ code: number | null; stdout: string; stderr: string }> {
    const child = spawn(process.execPath, [BIN, ...args], {
      cwd: this.root,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...this.env, NO_COLOR: '1', TMPDIR: path.join(this.root, 'tmp') },
    });
    const out = { stdout: '', stderr: '' };
    let isInterrupted = false;
    child.stdout.setEncoding('utf8').on('data', (piece: string) => (out.stdout += piece));
    child.stderr.setEncoding('utf8').on('data', (piece: string) => {
      out.stderr += piece;
      if (interruptAt === undefined || isInterrupted || !out.stderr.includes(interruptAt)) return;
      isInterrupted = child.kill('SIGINT');
    });
    const code = await new Promise<number | null>((resolve) => child.once('close', resolve));
    return { code, ...out };
  }

  /** Runs a scenario; `results` is where its files are. */
  async run(
    scenario: string,
    more: Record<string, unknown> = {},
  ): Promise<{ code: number | null; record: DrillRecord; results: string }> {
    const file = path.join(this.root, `drill-${(this.files += 1)}.yaml`);
    const { load, timing } = scenarioNamed(scenario);
    const limits = limitsOn((more['engine'] as string | undefined) ?? 'native', scenarioNamed(scenario), timing);
    // Only what the scenario itself measures: an objective that cannot be measured is missed.
    const objectives = Object.fromEntries(
      Object.entries(limits).map(([name, limit]) => [name, PATIENT[name] ?? limit]),
    );
    fs.writeFileSync(file, dump({ scenario, load: { ...LOAD, ...load }, objectives, ...more }));
    const results = path.join(this.root, `results-${this.files}`);
    const { code, stdout, stderr } = await this.cli(['drill', 'run', file, '--json', '--out', results]);
    assert.notEqual(stdout, '', stderr);
    const { data: record } = JSON.parse(stdout) as Envelope<DrillRecord>;
    assert.ok(record !== null, stdout + stderr);
    print(record);
    return { code, record, results };
  }

  /** Processes and directories that a run left behind. */
  left(): string[] {
    const scratch = path.join(this.root, 'tmp');
    const { stdout } = spawnSync('ps', ['-eo', 'args'], { encoding: 'utf8' });
    return [
      ...fs.readdirSync(scratch).filter((name) => name.startsWith('raft-inspector-')),
      ...stdout.split('\n').filter((line) => line.includes(scratch)),
    ];
  }
}

/** The majority is lost and comes back: nothing that the survivors held is lost, and the verdict is the truth. */
export function checkQuorumLoss(
  { code, record }: { readonly code: number | null; readonly record: DrillRecord },
  nodes: 3 | 5,
): void {
  assert.deepEqual([code, record.verdict, record.problem], [0, 'pass', null]);
  assert.deepEqual([record.rpo.lost, record.rpo.duplicated], [0, 0]);
  assert.ok(record.rpo.acknowledged > 0);
  const grown = Array.from({ length: nodes - 1 }, () => 'grow');
  assert.deepEqual(
    record.phases.map(({ name }) => name.split(' ')[0]),
    ['prepare', 'load', 'lose', 'stop', 'identify', 'rebuild', 'check', 'reopen', ...grown, 'return', 'verify'],
  );
  for (const name of [
    'the verdict on the loss agrees with the truth',
    'the rebuilt cluster is verified',
    'an old member that returns is refused',
    `all ${nodes} members hold the same state`,
    'every acknowledged write is read back',
    'the order of the log is the order clients saw',
    'the history is linearizable',
  ])
    assert.equal(record.checks.find((check) => check.name === name)?.ok, true, name);
  assert.ok(record.rtoMs !== null && record.rtoMs > 0);
  const brackets = record.timeline.brackets.map(({ name }) => name);
  assert.ok(brackets.includes('no service') && brackets.includes('no redundancy'));
  assert.ok(
    record.steps.some(({ command }) => command.startsWith('raft-inspector recover apply')),
    'steps name the commands that do the same by hand',
  );
}

function print({ drillId, seed, verdict, rtoMs, rpoMs, electionMs, rpo, durationMs, checks }: DrillRecord): void {
  const times = `RTO ${rtoMs ?? '-'} ms  election ${electionMs ?? '-'} ms  ${(durationMs / 1000).toFixed(0)} s`;
  const loss = `lost ${rpo.lost} of ${rpo.acknowledged}${rpoMs === undefined ? '' : `  RPO ${rpoMs} ms`}`;
  const load = os.loadavg()[0]?.toFixed(1);
  console.error(`      ${drillId}  seed ${seed}  ${verdict}  ${times}  ${loss}  load average ${load}`);
  for (const { name, detail } of checks.filter(({ ok }) => ok === false)) console.error(`        ${name}: ${detail}`);
}
