import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import type { BenchCluster, StartBench } from '../../live/servers/driver.ts';
import { type Tool, withScratch } from '../../live/servers/child-server.ts';
import type { BenchResult, BenchSettings, Figure, Figures } from '../../model/bench-record.ts';
import { showSize } from '../../model/measure-words.ts';
import { productNamed } from '../../products/index.ts';
import { percentile, measureElections, measureReads, measureSnapshot, measureWrites } from './measures.ts';

export interface BenchOptions extends Tool {
  /** The data directories are created below this one, so its disk is the one that is measured. */
  readonly scratch: string;
  /** A product to measure in addition to the embedded engine. */
  readonly against: string | undefined;
  readonly onProgress: (part: string) => void;
}

/** The log, the state, two snapshots, and room for LMDB's pages. */
const COPIES_OF_STATE = 5;

/**
 * Runs a benchmark, with a new cluster for each round. With `against`, the two products take turns, so that a change in
 * the machine's speed affects both alike.
 */
export async function runBench(settings: BenchSettings, options: BenchOptions): Promise<BenchResult[]> {
  const { kind, nodes, runs } = settings;
  const engines = options.against === undefined ? ['native'] : ['native', options.against];
  const starters = await Promise.all(
    engines.map(async (engine) => [engine, await openBench(engine, options)] as const),
  );
  const results = new Map<string, BenchResult>();
  const count = kind === 'election' ? 1 : runs;
  for (let round = 1; round <= count; round++)
    for (const [engine, start] of starters) {
      if (kind !== 'election') options.onProgress(`${engine}: round ${round} of ${count}`);
      await inScratch(options.scratch, async (directory) => {
        if (kind === 'snapshot') checkRoom(directory, COPIES_OF_STATE * nodes * settings.sizeBytes);
        const cluster = await start(directory, settings);
        const onKill = (number: number): void => options.onProgress(`${engine}: kill ${number} of ${runs}`);
        const figures = await measure(cluster, settings, onKill).finally(() => cluster.close());
        const rounds = [...(results.get(engine)?.rounds ?? []), figures];
        results.set(engine, { engine, software: cluster.software, figures: summarize(rounds), rounds });
      });
    }
  return [...results.values()];
}

async function openBench(engine: string, tool: Tool): Promise<StartBench> {
  const { title, server } = productNamed(engine);
  const start = await server?.openBench?.(tool);
  if (start != null) return start;
  throw new UsageError(`${title} was not found`, `Put it on PATH, or name it in ${server?.binaryVariable}`);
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
      return measureSnapshot(cluster, settings.sizeBytes);
  }
}

/** Takes the median of each figure. Failed calls are summed instead, because a median would hide them. */
function summarize(rounds: readonly Figures[]): Figures {
  const summary = (figure: Figure): number | null => {
    const values = rounds.flatMap((round) => round[figure] ?? []);
    if (values.length === 0) return null;
    return figure === 'failed' ? values.reduce((sum, value) => sum + value) : percentile(values, 50);
  };
  return Object.fromEntries(Object.keys(rounds[0] ?? {}).map((figure) => [figure, summary(figure as Figure)]));
}

async function inScratch(parent: string, use: (directory: string) => Promise<void>): Promise<void> {
  // These signals end the process through `exit`, which also kills the servers and removes the directory.
  const exit = (signal: NodeJS.Signals): never => process.exit(128 + os.constants.signals[signal]);
  process.once('SIGTERM', exit).once('SIGHUP', exit);
  await withScratch(parent, 'bench', use).finally(() => process.off('SIGTERM', exit).off('SIGHUP', exit));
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
