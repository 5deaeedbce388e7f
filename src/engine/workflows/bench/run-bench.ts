import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { z } from 'zod';
import { RefusedError, UsageError } from '../../errors.ts';
import type { BenchCluster, StartBench } from '../../live/servers/driver.ts';
import { type Tool, withScratch } from '../../live/servers/child-server.ts';
import {
  type BenchResult,
  type BenchSettings,
  type Figure,
  type Figures,
  type BenchLimit,
  type BenchMachine,
  FIGURES,
} from '../../model/bench-record.ts';
import { showSize } from '../../model/measure-words.ts';
import { productNamed } from '../../products/index.ts';
import { issueBenchTls } from './certificates.ts';
import { percentile, measureElections, measureReads, measureSnapshot, measureWrites } from './measures.ts';
import { readTextFile } from '../../system/text-file.ts';

const MAX_FILE_BYTES = 4 * 1024 * 1024;
/** The figures that are stable enough to compare. A maximum is only a single sample. */
const COMPARED: readonly Figure[] = ['perSecond', 'p50Ms', 'p99Ms', 'totalMs'];

const recordSchema = z.object({
  settings: z.record(z.string(), z.unknown()),
  machine: z.object({ cores: z.number(), processor: z.string() }),
  results: z.tuple([z.object({ figures: z.record(z.string(), z.number().nullable()) })], z.unknown()),
});

export function thisMachine(): BenchMachine {
  return {
    cores: os.availableParallelism(),
    processor: os.cpus()[0]?.model ?? 'unknown processor',
    memoryBytes: os.totalmem(),
    system: `${os.type()} ${os.arch()}`,
    node: process.version,
    loadAverage: os.loadavg()[0] ?? 0,
  };
}

/**
 * Derives limits from an earlier run, allowing each figure to be `tolerance` percent worse.
 * @throws {UsageError} When that run had other settings, or ran on another kind of machine.
 */
export function baselineLimits(
  file: string,
  settings: BenchSettings,
  machine: BenchMachine,
  tolerance: number,
): BenchLimit[] {
  const kept = readRecord(file);
  const pairs: [name: string, then: unknown, now: unknown][] = [
    ...Object.entries(settings).map(([name, now]): [string, unknown, unknown] => [name, kept.settings[name], now]),
    ['cores', kept.machine.cores, machine.cores],
    ['processor', kept.machine.processor, machine.processor],
  ];
  const [name, then, now] = pairs.find(([name, then, now]) => name !== 'runs' && then !== now) ?? [];
  if (name !== undefined)
    throw new UsageError(
      `${file} cannot be compared with this run: ${name} was ${JSON.stringify(then)}, and is ${JSON.stringify(now)}`,
      'Use the flags and the machine of the baseline, or save a new baseline with -o',
    );
  return COMPARED.flatMap((figure) => {
    const value = kept.results[0].figures[figure];
    const factor = FIGURES[figure].better === 'more' ? 1 - tolerance / 100 : 1 + tolerance / 100;
    return value == null ? [] : [{ figure, limit: value * factor, baseline: value }];
  });
}

function readRecord(file: string): z.output<typeof recordSchema> {
  const text = readTextFile(file, MAX_FILE_BYTES);
  try {
    return recordSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new UsageError(`${file} is not the record of a benchmark`, 'Name a file that bench wrote with -o', { cause });
  }
}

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
 * Runs a benchmark, with a new cluster for each round. With `against`, the products take turns, so that a change in the
 * machine's speed affects them alike. The other product's writes are measured without TLS, and then with it.
 */
export async function runBench(settings: BenchSettings, options: BenchOptions): Promise<BenchResult[]> {
  const { kind, nodes, runs } = settings;
  const engines = options.against === undefined ? ['native'] : ['native', options.against];
  const starters = await Promise.all(
    engines.map(async (engine) => [engine, await openBench(engine, options)] as const),
  );
  if (options.against !== undefined && kind === 'write')
    starters.push([`${options.against}-tls`, withTls(await openBench(options.against, options))]);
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

export async function openBench(engine: string, tool: Tool): Promise<StartBench> {
  const { title, server } = productNamed(engine);
  const start = await server?.openBench?.(tool);
  if (start != null) return start;
  throw new UsageError(`${title} was not found`, `Put it on PATH, or name it in ${server?.binaryVariable}`);
}

/** Gives another product the mutual TLS that the embedded engine always uses. */
export function withTls(start: StartBench): StartBench {
  return async (directory, settings) => await start(directory, settings, await issueBenchTls());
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
export function summarize(rounds: readonly Figures[]): Figures {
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
