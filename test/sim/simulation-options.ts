import type { Cluster, Heritage } from './cluster.ts';
import type { Host } from './host.ts';
import { HistoryRecorder } from './history-recorder.ts';
import type { Plan } from './plan.ts';
import { Prng } from './prng.ts';
import type { TraceLine } from './trace.ts';
import type { Violation } from './world.ts';

export interface SimulationOptions {
  readonly seed: string;
  /** Changes to what the seed drew; for the shrinker and for tests. */
  readonly plan?: Partial<Plan>;
  /** Only these faults happen, by their names. */
  readonly keep?: ReadonlySet<string>;
  /** Stop after this many events. */
  readonly maxEvents?: number;
  /** The run ends in the middle of its trouble, at this virtual time, without healing: for the shrinker. */
  readonly stopAtUs?: number;
  /** Lines of the trace to keep. */
  readonly keepLines?: number;
  /** Begins with what an earlier run left on its disks, instead of a new cluster. */
  readonly past?: Past;
  /** A change to each host before it starts; for planting bugs in ports. */
  readonly prepare?: (host: Host) => void;
}

/** An earlier run of which one disk or backup was made a cluster of one. */
export interface Past extends Heritage {
  /** New members are numbered from here on, where no earlier run has come. */
  readonly idsAfter: number;
  readonly generation: number;
  /** Makes and boots the first hosts; `settle` carries out events until a promise is settled. */
  begin(
    cluster: Cluster,
    tools: {
      readonly prng: Prng;
      readonly prepare: (host: Host) => void;
      readonly settle: (promise: Promise<void>) => Promise<void>;
    },
  ): Promise<void>;
}

export interface SimulationResult {
  readonly seed: string;
  readonly plan: Plan;
  readonly events: number;
  readonly virtualUs: number;
  readonly traceHash: string;
  readonly violations: readonly Violation[];
  readonly counters: Readonly<Record<string, number>>;
  readonly fired: readonly string[];
  readonly history: HistoryRecorder;
  readonly lines: readonly TraceLine[];
  readonly cluster: Cluster;
}
