// Interrupts `recover run` at a chosen point, runs the same command again, and checks the cluster.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { pause } from '../helpers/pause.ts';
import { type Bed, type Result, type Running, waitFor } from './bed/bed.ts';
import { quote, readOrEmpty } from './bed/processes.ts';
import { LAPTOP_USER } from './bed/system.ts';
import { assertFullStrength, assertSurvivesRestart, recoverRun, writeKeys } from './run-helpers.ts';

/**
 * - `kill`: the command gets SIGKILL.
 * - `drop`: the host closes its ssh connections.
 * - `silence`: the laptop's packets to the host vanish, until the command has noticed.
 * - `reboot`: the host loses power, and starts its services when it is back.
 */
export type Fault = 'kill' | 'drop' | 'silence' | 'reboot';

export type Point =
  /**
   * A call to a host, before it is made or while its script runs. With `step`, calls count from the start of that step on
   * a host on which no earlier run has begun it. `next` stands for any such step.
   */
  | { readonly moment: 'before' | 'during'; readonly number: number; readonly step?: string }
  /** A line of the run's journal, which also marks the steps that need no new call. */
  | { readonly moment: 'line'; readonly number: number };

export type Scenario = keyof typeof SCENARIOS;

const CASE = 'case-campaign';
const JOURNAL = `${CASE}/run.ndjson`;
/** Longer than ssh waits for a silent host. */
const SILENCE_MS = 15_000;
const DAMAGE = 'rm /var/lib/etcd/member/wal/*.wal';
const DIGESTS = `cd /var/lib/etcd; [ ! -d member ] || find member -type f ! -name '*.tmp' | sort | xargs sha256sum
cat /etc/default/etcd`;

/** Each damages a healthy cluster, and returns the flags that the recovery needs. */
const SCENARIOS = {
  async recover(bed: Bed): Promise<string[]> {
    await Promise.all([bed.wipe(1), bed.stopService(2)]);
    await bed.root(2, DAMAGE);
    return [];
  },
  async replace(bed: Bed): Promise<string[]> {
    await bed.stopService(2);
    await bed.root(2, DAMAGE);
    return [];
  },
  async restore(bed: Bed): Promise<string[]> {
    await bed.client(['etcdctl', '--endpoints', bed.endpoint(3), 'snapshot', 'save', 'backup.db']);
    await Promise.all([bed.wipe(1), bed.wipe(2), bed.wipe(3)]);
    return ['--snapshot', 'backup.db'];
  },
};

const WRAPPER = `#!/bin/sh\nexec node ${quote(`${import.meta.dirname}/counting-ssh.mjs`)} "$@"\n`;

/** One damaged cluster, and the command that repairs it. */
export class Incident {
  private constructor(
    private readonly bed: Bed,
    private readonly keys: Record<string, string>,
    private readonly flags: readonly string[],
    readonly confirm: string,
  ) {}

  /** @param confirm The word of an earlier incident of this scenario, which saves the preview. */
  static async begin(bed: Bed, scenario: Scenario, confirm?: string): Promise<Incident> {
    const keys = await writeKeys(bed, 'before', 3);
    const flags = [...(await SCENARIOS[scenario](bed)), '--case', CASE];
    if (confirm !== undefined) return new Incident(bed, keys, flags, confirm);
    const preview = await recoverRun(bed, flags);
    assert.equal(preview.data.situation, scenario, preview.said);
    fs.rmSync(bed.laptopPath(CASE), { recursive: true, force: true });
    return new Incident(bed, keys, flags, preview.data.confirm);
  }

  private get execute(): string[] {
    return [...this.flags, '--execute', '--confirm', this.confirm];
  }

  private get lines(): string[] {
    return readOrEmpty(this.bed.laptopPath(JOURNAL)).split('\n').slice(0, -1);
  }

  /** Runs the command undisturbed, and returns how many points it has. */
  async count(): Promise<Record<Point['moment'], number>> {
    const { code, stdout } = await this.spawn(['run', ...this.bed.hostFlags(), ...this.execute], null).ended;
    assert.equal(code, 0, stdout);
    const calls = fs.readdirSync(this.bed.laptopPath('calls')).length;
    return { before: calls, during: calls, line: this.lines.length };
  }

  /** Returns the last line of the journal at the time of the fault, or null if the command ended before the point. */
  interrupt(fault: Fault, point: Point): Promise<string | null> {
    return this.strike(this.spawn(['run', ...this.bed.hostFlags(), ...this.execute], point), fault, point);
  }

  /** Runs the same command again. The cluster must then be complete, hold every write, and survive a restart. */
  async finish(): Promise<void> {
    await assertFullStrength(this.bed, await recoverRun(this.bed, this.execute), this.keys);
    await assertSurvivesRestart(this.bed, this.keys);
  }

  /** Interrupts the run, and then its undo. The repeated undo must leave the data and settings of each host as before. */
  async interruptAndUndo(fault: Fault, point: Point, inUndo: Point): Promise<string | null> {
    const { bed } = this;
    await bed.stopService(3);
    const digests = (): Promise<string[]> => Promise.all(bed.members.map((n) => bed.root(n, DIGESTS)));
    const before = await digests();
    const where = await this.interrupt(fault, point);
    if (this.lines.length > 0) {
      const undo = ['undo', '--case', CASE, '--override', 'data-moved-on', '--execute', '--confirm', this.confirm];
      await this.strike(this.spawn(undo, inUndo), fault, inUndo);
      const { code, stdout, stderr } = await bed.cli(['recover', ...undo]);
      assert.equal(code, 0, stdout + stderr);
    }
    assert.deepEqual(await digests(), before);
    return where;
  }

  private spawn(words: readonly string[], point: Point | null): Running {
    const { bed } = this;
    fs.rmSync(bed.laptopPath('calls'), { recursive: true, force: true });
    fs.mkdirSync(bed.laptopPath('calls'));
    fs.chmodSync(bed.laptopPath('calls'), 0o777);
    fs.writeFileSync(bed.laptopPath('counting-ssh'), WRAPPER, { mode: 0o755 });
    const call = point?.moment === 'line' ? null : point;
    const step =
      call?.step === undefined ? '' : `"event":"step","step":${call.step === 'next' ? '' : `"${call.step}"`}`;
    const env = { FATAL: String(call?.number ?? 0), MOMENT: call?.moment ?? '', STEP: step, JOURNAL };
    const begun = this.lines.flatMap((line) => /"event":"step","step":"[^"]*","host":[^,]*/.exec(line) ?? []);
    fs.writeFileSync(bed.laptopPath('begun'), begun.map((line) => `${line}\n`).join(''));
    return bed.spawnCli(['recover', ...words, '--json'], {
      env: { ...env, RAFT_INSPECTOR_SSH: `${LAPTOP_USER.home}/counting-ssh` },
    });
  }

  private async strike(running: Running, fault: Fault, point: Point): Promise<string | null> {
    const { bed } = this;
    const due = (): string => readOrEmpty(bed.laptopPath('calls/due'));
    const isDue = (): boolean => (point.moment === 'line' ? this.lines.length >= point.number : due().endsWith('\n'));
    await waitFor('the point of the fault', () => running.hasEnded || isDue(), 300_000, 3);
    if (running.hasEnded) return (assert.equal((await running.ended).code, 0, running.stdout), null);
    const last = JSON.parse(this.lines.at(-1) ?? '{}') as { event?: string; step?: string; host?: string | null };
    const host = point.moment === 'line' ? last.host : due().trim();
    const n = bed.members.find((each) => bed.name(each) === host) ?? 3;
    if (fault === 'kill') await running.kill();
    else if (fault === 'drop') await bed.dropSsh(n);
    else if (fault === 'silence') await bed.cut(n, { from: 'laptop' });
    else await bed.powerOff(n).then(() => bed.powerOn(n));
    fs.writeFileSync(bed.laptopPath('calls/struck'), '');
    if (fault === 'silence') await Promise.race([running.ended, pause(SILENCE_MS)]).then(() => bed.reconnect(n));
    await waitFor('the interrupted command to end', () => running.hasEnded, 300_000).finally(() => running.kill());
    if (fault !== 'kill') assertExplained(await running.ended);
    return `${[last.event ?? 'survey', last.step].filter(Boolean).join(' ')}, ${bed.name(n)}`;
  }
}

/** A lost connection is neither a bug, nor wrong usage, nor damaged data. A silent survivor may look like none at all. */
function assertExplained({ code, stdout, stderr }: Result): void {
  assert.ok([0, 6, 8, 9].includes(code), `the interrupted command exited with ${code}\n${stderr}${stdout}`);
}
