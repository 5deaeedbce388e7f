import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { startEtcd } from '../../../src/engine/products/etcd/server.ts';
import { freePorts } from '../../../src/engine/system/free-ports.ts';
import { openRepository } from '../../../src/engine/workflows/repository/open.ts';
import type { Retention } from '../../../src/engine/workflows/repository/history/retention.ts';
import type { Target } from '../../../src/engine/workflows/repository/history/target.ts';
import { readLease } from '../../../src/engine/workflows/repository/lease.ts';
import type { ObjectStore } from '../../../src/engine/workflows/repository/object-store.ts';
import { RunningCli } from '../../helpers/cli-process.ts';
import { etcdBinaries } from '../../helpers/etcd-binaries.ts';
import { EtcdTrio } from '../../helpers/etcd-trio.ts';
import { until } from '../../helpers/lab.ts';
import { Minio } from '../../helpers/minio.ts';
import { pause } from '../../helpers/pause.ts';
import { ALL_KEYS, EtcdApi } from '../../live/data/etcd-api.ts';
import { shiftClock, whileCutOff } from '../../live/data/faults.ts';
import { ETCD } from '../../live/data/stores.ts';
import type { Outcome, Restored, World } from './world.ts';

const REPO = ['--repo', 's3://backups/etcd'];
const WAIT_MS = 150_000;
/** S3 rejects a request whose clock is off by 15 minutes. */
const limitError = (errorMs: number): number => Math.sign(errorMs) * 600_000;

interface Shipper {
  readonly process: RunningCli;
  readonly metrics: string;
  readonly clockErrorMs: number;
  readonly directory: string;
}

/** Three real members of etcd, a real MinIO, and the built tool. A real etcd serves every restore. */
export class RealWorld implements World {
  readonly slackMs = 15_000;
  private shippers: Shipper[] = [];
  private host = 1;
  private readonly api: EtcdApi;

  private constructor(
    private readonly trio: EtcdTrio,
    private readonly minio: Minio,
    readonly store: ObjectStore,
  ) {
    this.api = new EtcdApi(trio.endpoints[0]!);
  }

  static async start(): Promise<RealWorld> {
    const [trio, minio] = await Promise.all([EtcdTrio.start('3.5'), Minio.start()]);
    return new RealWorld(trio, minio, await openRepository(REPO[1]!, minio.env));
  }

  sample = <T>(cases: readonly T[]): readonly T[] => cases.slice(0, 1);
  nowMs = (): number => Date.now();
  pause = (): Promise<void> => pause(500);
  index = (): Promise<number> => this.api.appliedIndex();
  /** etcd keeps its log in files of 64 MB, so this compacts only its keys. */
  compact = (): Promise<void> => this.api.compact().catch(() => undefined);

  private at(name: string): string {
    return path.join(this.trio.root, name);
  }

  private get directory(): string {
    return this.at(`host${this.host}`);
  }

  private async tool(words: string[], clockErrorMs = 0): Promise<any> {
    const env = { ...this.minio.env, ETCD_BINARY: ETCD, ...shiftClock(limitError(clockErrorMs)) };
    const run = new RunningCli(['snapshot', ...words, ...REPO, '--json'], env);
    await run.ended;
    const envelope = JSON.parse(run.stdout);
    assert.notEqual(envelope.exit.code, 1, run.stdout + run.stderr);
    return envelope;
  }

  async write(keys: readonly string[]): Promise<void> {
    for (const key of keys) await until('a write', () => this.api.put(key, 'x').catch(() => null), WAIT_MS);
  }

  async save({ clockErrorMs = 0, overrides = [] as string[] }): Promise<Outcome> {
    const words = overrides.flatMap((rule) => ['--override', rule]);
    const { error } = await this.tool(['save', '--no-encryption', ...this.trio.words, ...words], clockErrorMs);
    assert.ok(error === undefined || error.rule === 'other-cluster', JSON.stringify(error));
    return error === undefined ? 'complete' : 'refused';
  }

  async saveLagging(work: () => Promise<void>) {
    const { error, findings } = await whileCutOff(this.trio, work, () =>
      this.tool(['save', '--no-encryption', ...this.trio.words, '--cluster-kind', 'etcd']),
    );
    assert.ok(error === undefined || error.rule === 'other-cluster', JSON.stringify(error));
    return error === undefined ? findings : null;
  }

  async startShipper(clockErrorMs: number): Promise<void> {
    // The link stands for the host, so that a shipper can lose its member while the cluster goes on.
    if (fs.lstatSync(this.directory, { throwIfNoEntry: false }) === undefined) fs.symlinkSync('n1', this.directory);
    this.shippers.push(await this.launch(this.directory, limitError(clockErrorMs)));
  }

  private async launch(directory: string, clockErrorMs: number): Promise<Shipper> {
    const metrics = `127.0.0.1:${(await freePorts(1))[0]}`;
    const flags = ['--standby', '--interval', '300ms', '--metrics', metrics, '--timeout', '1h', '--json'];
    const words = ['snapshot', 'follow', directory, ...REPO, '--no-encryption', ...this.trio.words, ...flags];
    const env = { ...this.minio.env, ...shiftClock(clockErrorMs) };
    return { process: new RunningCli(words, env), metrics, clockErrorMs, directory };
  }

  async stopShipper(isKilled: boolean): Promise<void> {
    for (const { process } of this.shippers.splice(0)) {
      process.child.kill(isKilled ? 'SIGKILL' : 'SIGTERM');
      await process.ended;
    }
  }

  private async readClaim(): Promise<number> {
    const claims = this.shippers.map(async ({ metrics, clockErrorMs }) => {
      const text = await fetch(`http://${metrics}/metrics`).then((reply) => reply.text(), String);
      const seconds = Number(/^raft_backup_complete_timestamp_seconds\S* (\S+)$/m.exec(text)?.[1] ?? 0);
      return seconds === 0 ? 0 : seconds * 1000 - clockErrorMs;
    });
    return Math.max(0, ...(await Promise.all(claims)));
  }

  /** Does what the service of a shipper does when it has ended. */
  private async restartShipper(): Promise<void> {
    const { process, directory, clockErrorMs } = this.shippers.pop()!;
    process.kill();
    await process.ended;
    this.shippers.push(await this.launch(directory, clockErrorMs));
  }

  async catchUp(afterLoss: boolean): Promise<Outcome> {
    const isRefusal = (text: string): boolean => text.includes('other-cluster');
    // A running shipper checks the log only every five minutes, and reports an unchanged refusal only once.
    const { process: last } = this.shippers.at(-1)!;
    if (afterLoss || last.child.exitCode !== null || isRefusal(last.rows<any>().at(-1)?.message ?? ''))
      await this.restartShipper();
    const { process } = this.shippers.at(-1)!;
    const [sinceMs, seen] = [Date.now(), process.stdout.length];
    const check = async (): Promise<Outcome | null> => {
      if (isRefusal(process.stdout.slice(seen) + process.stderr)) return 'refused';
      if ((await this.readClaim()) <= sinceMs) return null;
      const { shipped = null } = (await readLease(this.store)) ?? {};
      return shipped !== null && shipped.index >= (await this.index()) && shipped.completeAtMs > 0 ? 'complete' : null;
    };
    return until('the shipper', check, WAIT_MS).catch(() => {
      console.error(process.stdout.slice(-2000), process.stderr);
      return 'failed' as const;
    });
  }

  async outage(_: boolean, during: () => Promise<void>): Promise<number> {
    await this.minio.kill();
    await during();
    await pause(3000);
    const claim = await this.readClaim();
    await this.minio.run();
    return claim;
  }

  async replaceCluster(from: 'restored' | 'nothing', movesHost: boolean): Promise<void> {
    const { trio } = this;
    await Promise.all(trio.names.map((name) => trio.kill(name, { wipe: true })));
    if (movesHost) fs.rmSync(this.at(`host${this.host++}`));
    // etcdutl gives the members their old ids, which is the hardest case for a repository.
    for (const name of from === 'restored' ? trio.names : [])
      execFileSync(
        path.join(etcdBinaries('3.5'), 'etcdutl'),
        [
          ...['snapshot', 'restore', this.at('served.db'), '--data-dir', this.at(name), '--name', name],
          ...['--initial-cluster', trio.names.map((each) => `${each}=${trio.peerUrl(each)}`).join(',')],
          ...['--initial-advertise-peer-urls', trio.peerUrl(name)],
        ],
        { stdio: 'pipe' },
      );
    await Promise.all(trio.names.map((name) => trio.run(name, '3.5')));
    if (movesHost) await this.startShipper(0);
  }

  async prune({ keep, keepWithinMs, keepDaily, removesUnexplained }: Retention): Promise<void> {
    const { error } = await this.tool([
      ...['prune', '--execute', ...(removesUnexplained === true ? ['--remove-unexplained'] : [])],
      ...(keep === undefined ? [] : ['--keep', String(keep)]),
      ...(keepDaily === undefined ? [] : ['--keep-daily', String(keepDaily)]),
      ...(keepWithinMs === undefined ? [] : ['--keep-within', `${keepWithinMs}ms`]),
    ]);
    assert.notEqual(error?.code, 'USAGE', JSON.stringify(error));
  }

  async restore({ until: index, beforeMs, timeline }: Target): Promise<Restored> {
    const dataDir = this.at('restored');
    fs.rmSync(dataDir, { recursive: true, force: true });
    const { error, findings } = await this.tool([
      ...['restore', '--into', dataDir, '--name', 'r1', '--address', 'http://127.0.0.1:1', '--execute'],
      ...(index === undefined ? [] : ['--until', String(index)]),
      ...(beforeMs === undefined ? [] : ['--before', new Date(beforeMs).toISOString()]),
      ...(timeline === undefined ? [] : ['--timeline', String(timeline)]),
    ]);
    assert.notEqual(error?.code, 'USAGE', JSON.stringify(error));
    if (error !== undefined) return { keys: null, error: error.message };
    const server = await startEtcd({ binary: ETCD, dataDir, name: 'r1' });
    try {
      const { kvs = [] } = await new EtcdApi(server.clientUrl).call('kv/range', ALL_KEYS);
      const words = ['--endpoints', server.clientUrl, 'snapshot', 'save', this.at('served.db')];
      if (index !== undefined) execFileSync(path.join(etcdBinaries('3.5'), 'etcdctl'), words, { stdio: 'pipe' });
      return { keys: kvs.map(({ key }: { key: string }) => atob(key)), findings };
    } finally {
      await server.kill();
    }
  }

  async end(): Promise<void> {
    await this.stopShipper(true);
    await Promise.all([this.trio.end(), this.minio.end()]);
  }
}
