export interface Load {
  /** The maximum number of concurrent calls. */
  readonly clients: number;
  /** Calls per second, or null for as many as the clients can make. */
  readonly rate: number | null;
  readonly durationMs: number;
}

/** The settings of a benchmark. `runs` counts rounds or, for `election`, how often the leader is killed. */
export type BenchSettings = { readonly nodes: number; readonly runs: number } & (
  | ({ readonly kind: 'write'; readonly sizeBytes: number } & Load)
  | ({ readonly kind: 'read'; readonly consistency: 'linearizable' | 'stale'; readonly sizeBytes: number } & Load)
  | { readonly kind: 'election' }
  | { readonly kind: 'snapshot'; readonly sizeBytes: number }
);

/** Every figure that a benchmark gives, in the order in which they are shown. */
export const FIGURES = {
  perSecond: { title: 'calls', unit: '/s', better: 'more' },
  totalMs: { title: 'saved and trimmed', unit: 'ms', better: 'less' },
  p50Ms: { title: 'p50', unit: 'ms', better: 'less' },
  p98Ms: { title: 'p98', unit: 'ms', better: 'less' },
  p99Ms: { title: 'p99', unit: 'ms', better: 'less' },
  maxMs: { title: 'slowest', unit: 'ms', better: 'less' },
  failed: { title: 'failed calls', unit: '', better: 'less' },
  memberUs: { title: 'CPU a call and member', unit: 'us', better: 'less' },
  memoryBytes: { title: 'memory of a member', unit: 'B', better: 'less' },
  stallMs: { title: 'event-loop delay', unit: 'ms', better: 'less' },
  clientCeiling: { title: 'ceiling of the client', unit: '/s', better: 'more' },
} as const;

export type Figure = keyof typeof FIGURES;

/** Null: it cannot be measured for this engine, or on this system. */
export type Figures = { readonly [name in Figure]?: number | null };

export interface BenchResult {
  readonly engine: string;
  readonly software: string;
  /** Medians of the rounds. */
  readonly figures: Figures;
  readonly rounds: readonly Figures[];
}

export interface BenchMachine {
  readonly cores: number;
  readonly processor: string;
  readonly memoryBytes: number;
  readonly system: string;
  readonly node: string;
  /** Of the last minute, before the benchmark began. */
  readonly loadAverage: number;
}

/** The worst that a figure of the embedded engine may be. */
export interface BenchLimit {
  readonly figure: Figure;
  readonly limit: number;
  /** The value measured in the baseline, if the limit is derived from one. */
  readonly baseline?: number;
}

export interface BenchRecord {
  readonly verdict: 'pass' | 'fail';
  readonly settings: BenchSettings;
  readonly machine: BenchMachine;
  /** The embedded engine first, then another product without TLS and, for writes, with it (`etcd-tls`). */
  readonly results: readonly BenchResult[];
  readonly limits: readonly (BenchLimit & { readonly measured: number | null; readonly met: boolean })[];
}

export function judgeBench(
  run: Pick<BenchRecord, 'settings' | 'machine' | 'results'>,
  wanted: readonly BenchLimit[],
): BenchRecord {
  const limits = wanted.map((limit) => {
    const measured = run.results[0]?.figures[limit.figure] ?? null;
    const met =
      measured !== null &&
      (FIGURES[limit.figure].better === 'more' ? measured >= limit.limit : measured <= limit.limit);
    return { ...limit, measured, met };
  });
  return { verdict: limits.every(({ met }) => met) ? 'pass' : 'fail', ...run, limits };
}
