import os from 'node:os';
import { z } from 'zod';
import { UsageError } from '../../errors.ts';
import { readTextFile } from '../../system/text-file.ts';
import {
  type BenchLimit,
  type BenchMachine,
  type BenchSettings,
  type Figure,
  FIGURES,
} from '../../model/bench-record.ts';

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
      'Use the flags and the machine of the baseline, or keep a new one with -o',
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
