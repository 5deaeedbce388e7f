import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { toolProgram, supervisorScript } from '../../src/cli/practice/lab-frame.ts';
import { drillSchema } from '../../src/engine/workflows/drill/drill-file.ts';
import { finish } from '../../src/engine/workflows/drill/finish.ts';
import { HistoryFile } from '../../src/engine/workflows/drill/traffic.ts';
import { Recorder } from '../../src/engine/workflows/drill/timeline.ts';
import { LabStage } from '../../src/engine/workflows/drill/stage/lab-stage.ts';
import { labPaths } from '../../src/engine/workflows/lab/lab-file.ts';
import { ensureBuilt, ROOT } from './cli.ts';
import { TcpProxy } from './tcp-proxy.ts';
import { temporaryDirectory } from './temporary-directory.ts';

/** Only the soak judges times, because it runs one test at a time. */
const JUDGES_TIME = process.env['RAFT_INSPECTOR_JUDGE_TIME'] === '1';
const LOAD = { clients: 8, rate: 150, minRate: JUDGES_TIME ? 100 : 1, warmupMs: 500, timeoutMs: 5000 };

/** Real members under the traffic of a drill, for faults that have to hit one moment. */
export class Chaos {
  private readonly times = new Map<string, { readonly limitMs: number; readonly all: number[] }>();
  private readonly proxies = new Map<string, TcpProxy>();

  private constructor(readonly stage: LabStage) {}

  /** Afterwards every write is audited, the history checked, and the logs searched for two leaders of one term. */
  static async run(nodes: 3 | 5, machine: 'kv' | 'jobs', act: (chaos: Chaos) => Promise<void>): Promise<void> {
    ensureBuilt();
    const scratch = temporaryDirectory('raft-inspector-chaos-');
    const recorder = new Recorder();
    const stage = new LabStage({
      file: { ...drillSchema.parse({ scenario: 'faults', machine, load: LOAD }), nodes, timing: 'fast', seed: '1' },
      scratch,
      tool: { program: toolProgram(ROOT), supervisor: supervisorScript(ROOT), version: 'test' },
      recorder,
      history: new HistoryFile(
        path.join(scratch, 'history'),
        { seed: '1', nodes: [], version: 'test' },
        recorder.nowMs,
      ),
      random: Math.random,
      signal: new AbortController().signal,
    });
    const chaos = new Chaos(stage);
    try {
      await stage.up();
      await stage.load();
      await act(chaos);
      await finish(stage, new Set());
      assert.deepEqual([stage.traffic.failure, recorder.checks.filter(({ ok }) => ok === false)], [null, []]);
      await chaos.checkOneLeaderATerm();
      chaos.judgeTimes();
    } finally {
      await stage.down();
      await stage.traffic.stop();
      stage.options.history.close();
      for (const proxy of chaos.proxies.values()) await proxy.close();
      fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
    }
  }

  /** Waits until the cluster is whole and the traffic at its rate; gives the leader. */
  async calm(): Promise<string> {
    const { stage } = this;
    await stage.waitUntilHealthy();
    await stage.waitForPrecondition('traffic', () => stage.traffic.rate(300) >= LOAD.minRate);
    return await stage.leader(60_000);
  }

  /** For a client whose replies can be withheld. */
  async throughProxies(): Promise<(id: string | null, address: string) => string> {
    for (const address of this.stage.endpoints())
      if (!this.proxies.has(address))
        this.proxies.set(address, await TcpProxy.open(() => Number(address.split(':')[1])));
    return (_id, address) => this.proxies.get(address)?.address ?? address;
  }

  withholdReplies(): void {
    for (const proxy of this.proxies.values()) proxy.dropReplies();
  }

  /** Ends every fault; connections that lost replies are reset. */
  async release(): Promise<void> {
    for (const proxy of this.proxies.values()) proxy.cut();
    await this.stage.order({ kind: 'heal' });
  }

  /** Kills a member, ends the faults, and waits for a write that began after that. Gives the moment of the kill. */
  async kill(id: string): Promise<number> {
    const { stage } = this;
    const killedAt = await stage.kill([id]);
    const before = stage.traffic.writes.length;
    await this.release();
    await stage.waitForPrecondition('a new write', () =>
      stage.traffic.writes.slice(before).some(({ outcome }) => outcome === 'ok'),
    );
    this.took('kill to new write', killedAt, 1000);
    return killedAt;
  }

  took(name: string, sinceMs: number, limitMs: number): void {
    this.times.set(name, {
      limitMs,
      all: [...(this.times.get(name)?.all ?? []), Math.round(this.stage.nowMs() - sinceMs)],
    });
  }

  private judgeTimes(): void {
    const lines = [...this.times].map(([name, { all }]) => {
      all.sort((a, b) => a - b);
      return `${name} (${all.length}x) median ${all[all.length >> 1]} ms, longest ${all.at(-1)} ms`;
    });
    console.error(`      ${lines.join('; ')}; load average ${os.loadavg()[0]?.toFixed(1)}`);
    if (!JUDGES_TIME) return;
    for (const [name, { all, limitMs }] of this.times)
      assert.ok(Math.max(...all) < limitMs, `${name}: ${all.join(' ')}`);
  }

  private async checkOneLeaderATerm(): Promise<void> {
    const terms = (await this.stage.status()).members
      .flatMap(({ id }) => fs.readFileSync(labPaths.log(this.stage.dir, id), 'utf8').split('\n'))
      .filter((line) => line.includes('"now leader"'))
      .map((line) => JSON.parse(line).term as number);
    assert.ok(terms.length > 0);
    assert.equal(new Set(terms).size, terms.length, `terms with a leader: ${terms.join(' ')}`);
  }
}
