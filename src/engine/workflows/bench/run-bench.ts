import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import type { BenchResult, BenchSettings, Figure, Figures } from '../../model/bench-record.ts';
import { showSize } from '../../model/measure-words.ts';
import { findEtcd } from '../../products/etcd/server.ts';
import type { Program } from '../../products/embedded/server.ts';
import type { BenchCluster } from '../../live/servers/bench-cluster.ts';
import { EtcdBench } from '../../products/etcd/bench.ts';
import { percentile } from './load.ts';
import { measureElections, measureReads, measureSnapshot, measureWrites } from './measures.ts';
import { NativeBench } from '../../products/embedded/bench.ts';

export interface BenchOptions {
  readonly program: Program;
  readonly version: string;
  /** Below it the data directories are made, and removed again: its disk is the one that is measured. */
  readonly scratch: string;
  readonly against: 'etcd' | undefined;
  readonly onProgress: (part: string) => void;
}

/** The election timeouts of the embedded engine; etcd's own are a second and more. */
const ETCD_LIKE_OURS = ['--heartbeat-interval', '30', '--election-timeout', '150'];
/** No snapshot but the two that are asked for, and no margin that would keep the log from being trimmed. */
const SNAPSHOT_SETTINGS = {
  snapshot: { entries: 100_000_000, bytes: 2 ** 40 },
  limits: { compactionMargin: 0 },
  timing: 'calm',
};
/** Log, state, two snapshots, and room for LMDB's pages. */
const COPIES_OF_STATE = 5;

/**
 * Runs a benchmark, each round on a new cluster. With `against`, the two take turns, so that a machine whose speed
 * drifts treats both alike.
 */
export async function runBench(settings: BenchSettings, options: BenchOptions): Promise<BenchResult[]> {
  const { kind, nodes, runs } = settings;
  const etcd = options.against === undefined ? null : await findEtcd();
  if (options.against !== undefined && etcd === null)
    throw new UsageError('etcd was not found', 'Put it on PATH, or name it in ETCD_BINARY');
  const starters: [BenchResult['engine'], (directory: string) => Promise<BenchCluster>][] = [
    [
      'native',
      (directory) =>
        NativeBench.start({ ...options, directory, nodes, settings: kind === 'snapshot' ? SNAPSHOT_SETTINGS : {} }),
    ],
  ];
  if (etcd !== null)
    starters.push([
      'etcd',
      (directory) => EtcdBench.start({ etcd, directory, nodes, extra: kind === 'election' ? ETCD_LIKE_OURS : [] }),
    ]);
  const results = new Map<BenchResult['engine'], BenchResult>();
  const count = kind === 'election' ? 1 : runs;
  for (let round = 1; round <= count; round++)
    for (const [engine, start] of starters) {
      if (kind !== 'election') options.onProgress(`${engine}: round ${round} of ${count}`);
      await inScratch(options.scratch, async (directory) => {
        if (kind === 'snapshot') checkRoom(directory, COPIES_OF_STATE * nodes * settings.sizeBytes);
        const cluster = await start(directory);
        const onKill = (number: number): void => options.onProgress(`${engine}: kill ${number} of ${runs}`);
        const figures = await measure(cluster, settings, onKill).finally(() => cluster.close());
        const rounds = [...(results.get(engine)?.rounds ?? []), figures];
        results.set(engine, { engine, software: cluster.software, figures: summaryOf(rounds), rounds });
      });
    }
  return [...results.values()];
}

function measure(cluster: BenchCluster, settings: BenchSettings, onKill: (number: number) => void): Promise<Figures> {
  switch (settings.kind) {
    case 'write':
      return measureWrites(cluster, settings.sizeBytes, settings);
    case 'read':
      return measureReads(cluster, settings.sizeBytes, settings.consistency, settings);
    case 'election':
      return measureElections(cluster, settings.runs, onKill);
    case 'snapshot':
      return measureSnapshot(cluster as NativeBench, settings.sizeBytes);
  }
}

/** Medians; failed calls are added up, since a median would hide them. */
function summaryOf(rounds: readonly Figures[]): Figures {
  const summary = (figure: Figure): number | null => {
    const values = rounds.flatMap((round) => round[figure] ?? []);
    if (values.length === 0) return null;
    return figure === 'failed' ? values.reduce((sum, value) => sum + value) : percentile(values, 50);
  };
  return Object.fromEntries(Object.keys(rounds[0] ?? {}).map((figure) => [figure, summary(figure as Figure)]));
}

async function inScratch(parent: string, use: (directory: string) => Promise<void>): Promise<void> {
  let directory: string;
  try {
    directory = fs.mkdtempSync(path.resolve(parent, 'raft-inspector-bench-'));
  } catch (cause) {
    const problem = `no data directory can be made in ${parent} (${(cause as NodeJS.ErrnoException).code})`;
    throw new UsageError(problem, 'Name a directory that exists and can be written with --scratch', { cause });
  }
  const remove = (): void => fs.rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  // Both signals end the process through `exit`, where its servers are killed too.
  const leave = (signal: NodeJS.Signals): never => process.exit(128 + os.constants.signals[signal]);
  process.once('exit', remove).once('SIGTERM', leave).once('SIGHUP', leave);
  try {
    await use(directory);
  } finally {
    process.off('exit', remove).off('SIGTERM', leave).off('SIGHUP', leave);
    remove();
  }
}

function checkRoom(directory: string, neededBytes: number): void {
  const { bavail, bsize } = fs.statfsSync(directory);
  if (bavail * bsize < neededBytes)
    throw new RefusedError(
      'no-space',
      `the benchmark needs ${showSize(neededBytes)} in ${path.dirname(directory)}, and ${showSize(bavail * bsize)} are free`,
      'Use a smaller --size, or another disk with --scratch',
    );
}
