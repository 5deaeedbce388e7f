import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { Flags } from '@oclif/core';
import { EXIT, UsageError } from '../../engine/errors.ts';
import { cannotWrite } from '../../engine/system/new-file.ts';
import {
  type BenchLimit,
  type BenchRecord,
  type BenchSettings,
  type Figure,
  judgeBench,
} from '../../engine/model/bench-record.ts';
import { PRODUCTS } from '../../engine/products/index.ts';
import { KV_MAX_VALUE_BYTES } from '../../engine/raft/native/kv-messages.ts';
import { type Answer, BaseCommand } from '../frame/base-command.ts';
import { countFlag, durationFlag, outputFlag, sizeFlag, textFlag, type Values } from '../flags/common.ts';
import { phaseLines, toolProgram } from './lab-frame.ts';
import { createProgressDisplay } from '../frame/progress.ts';
import { benchLines } from '../render/bench.ts';
import { isDiskFull } from '../../engine/system/full-disk.ts';

/** The flags of every benchmark. */
export const benchFlags = {
  output: outputFlag('<file>', 'Save the result to a new file, for use as a baseline'),
  baseline: textFlag('<file>', 'Exit 10 when the result is worse than this earlier one'),
  tolerance: Flags.integer({
    min: 0,
    max: 99,
    default: 20,
    helpValue: '<percent>',
    summary: 'How much worse than the baseline the result may be',
  }),
  scratch: textFlag('<dir>', 'Where the members keep their data (default: the directory for temporary files)'),
};

export const membersFlag = (options: readonly string[], defaultValue: string) =>
  Flags.string({ options: [...options], aliases: ['nodes'], default: defaultValue, summary: 'Number of members' });

export const runsFlag = (defaultValue: number, summary: string) =>
  Flags.integer({ min: 1, max: 1000, default: defaultValue, helpValue: '<n>', summary });

/** The products that can be measured beside the embedded engine. */
const COMPARABLE_PRODUCTS = PRODUCTS.flatMap(({ name, title, server }) =>
  server?.openBench == null || server.binaryVariable === null ? [] : [{ name, title, variable: server.binaryVariable }],
);

export const againstFlag = Flags.string({
  options: COMPARABLE_PRODUCTS.map(({ name }) => name),
  summary: `Also measure ${COMPARABLE_PRODUCTS.map(({ title, variable }) => `${title}, from ${variable} or PATH`).join(', or ')}`,
});

/** The flags of `bench write` and `bench read`. */
export const loadFlags = {
  members: membersFlag(['1', '3', '5', '7'], '3'),
  size: sizeFlag({ summary: 'Size of a value (default 256 bytes)' }),
  clients: Flags.integer({
    min: 1,
    max: 1000,
    helpValue: '<n>',
    summary: 'Maximum number of concurrent requests (default 64)',
  }),
  rate: countFlag(1, 'Requests per second'),
  duration: durationFlag({ summary: 'Length of a round, after its warm-up (default 5s)' }),
  runs: runsFlag(5, 'Number of rounds, each on a new cluster'),
  against: againstFlag,
  'max-p99': durationFlag({ summary: 'Exit 10 if the p99 latency is higher than this' }),
  'min-rate': countFlag(1, 'Exit 10 if there are fewer requests per second than this'),
  ...benchFlags,
};

/** The fraction of the requested rate that a cluster has to reach. */
const MIN_RATE_FRACTION = 0.95;

/** The settings and limits that `loadFlags` give. */
export function parseLoadFlags(flags: Values<typeof loadFlags>) {
  const { size: sizeBytes = 256, clients = 64, rate = null, duration: durationMs = 5000, runs = 5 } = flags;
  if (sizeBytes < 1 || sizeBytes > KV_MAX_VALUE_BYTES)
    throw new UsageError(`a value of ${sizeBytes} bytes cannot be written`, 'Use a --size from 1 to 1MiB');
  if (durationMs < 100)
    throw new UsageError(`a round of ${durationMs} ms is too short to measure`, 'Use --duration 100ms or more');
  const perSecond = flags['min-rate'] ?? (rate === null ? undefined : MIN_RATE_FRACTION * rate);
  return {
    settings: { nodes: Number(flags.members), runs, sizeBytes, clients, rate, durationMs },
    limits: { perSecond, p99Ms: flags['max-p99'], failed: 0 },
  };
}

/** A command that starts clusters of its own, measures them, and judges the result. */
export abstract class BenchCommand extends BaseCommand<BenchRecord> {
  protected async measure(
    settings: BenchSettings,
    requestedLimits: { readonly [name in Figure]?: number | undefined },
    flags: Values<typeof benchFlags & { against: typeof againstFlag }>,
  ): Promise<Answer<BenchRecord>> {
    const { baselineLimits, runBench, thisMachine } = await import('../../engine/workflows/bench/run-bench.ts');
    const { output, baseline, tolerance = 0, scratch = os.tmpdir(), against } = flags;
    if (output !== undefined) checkCanCreate(output);
    const machine = thisMachine();
    const limits = [
      ...Object.entries(requestedLimits).flatMap(([figure, limit]): BenchLimit[] =>
        limit === undefined ? [] : [{ figure: figure as Figure, limit }],
      ),
      ...(baseline === undefined ? [] : baselineLimits(baseline, settings, machine, tolerance)),
    ];
    const { quiet, timeout: timeoutMs = Infinity } = this.globals;
    const [printPhase, timeoutCheck] = [phaseLines(quiet), createProgressDisplay({ quiet: true, timeoutMs })];
    const onProgress = (part: string): void => {
      timeoutCheck.report(0, 0, part);
      printPhase(part);
    };
    const { root, version } = this.config;
    const results = await runBench(settings, { program: toolProgram(root), version, scratch, against, onProgress });
    const record = judgeBench({ settings, machine, results }, limits);
    if (output !== undefined) saveRecord(output, record);
    return {
      data: record,
      exits: record.verdict === 'fail' ? [EXIT['objective-missed']] : [],
      screen: (style) => benchLines(record, style),
    };
  }
}

/** Checks that the result can be saved, before minutes are spent on measuring it. */
function checkCanCreate(file: string): void {
  if (fs.existsSync(file)) throw cannotWrite(file, { code: 'EEXIST' });
  try {
    fs.accessSync(path.dirname(file), fs.constants.W_OK);
  } catch (cause) {
    throw cannotWrite(file, cause);
  }
}

function saveRecord(file: string, record: BenchRecord): void {
  try {
    fs.writeFileSync(file, `${JSON.stringify(record, null, 2)}\n`, { flag: 'wx', flush: true });
  } catch (cause) {
    if (isDiskFull(cause)) fs.rmSync(file, { force: true });
    throw cannotWrite(file, cause);
  }
}
