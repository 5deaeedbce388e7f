import type { MachineName } from '../../raft/native/machine-names.ts';
import type { DrillLimits, DrillLoad } from './drill-file.ts';
import type { Measure } from './judge.ts';
import type { ClusterStage } from './stage/stage.ts';
import type { LabStage } from './stage/lab-stage.ts';
import type { DrillStage } from './stage/drill-stage.ts';

/** What a scenario tells the frame when it is through; the frame settles the cluster, audits every write and judges. */
export interface ScenarioResult {
  /** From the loss of service to the first acknowledged write; left out where the scenario loses none. */
  readonly rto?: Measure;
  /**
   * From the leader's end to the first write acknowledged by another; left out where no leader is lost. Null: this run
   * happened to lose none, so that a limit has no meaning.
   */
  readonly election?: Measure | null;
  /** The pick of the run, as lines. */
  readonly decision?: readonly string[];
  /** Sentences of the statement: what was broken, what was done about it, and what that proves. */
  readonly broken: string;
  readonly done: string;
  readonly proven: string;
  /**
   * Acknowledged writes that were on none of the disks recovery had: lost by the disaster, not by the recovery. Marks
   * with their keys.
   */
  readonly beyondReach?: ReadonlySet<string>;
}

/** One drill: what it breaks, and what has to hold while it does. */
export interface Scenario {
  readonly name: string;
  /** The subject of the catalogue that it covers. */
  readonly topic: string;
  readonly title: string;
  /** Time it takes on an idle machine, in seconds, for the catalogue. */
  readonly seconds: number;
  readonly nodes: 3 | 5;
  /** Whether more members may take part than it needs. */
  readonly scales?: boolean;
  readonly timing: 'fast' | 'calm';
  readonly limits: DrillLimits;
  readonly load?: Partial<DrillLoad>;
  readonly snapshotEntries?: number;
  /** The state machines that it runs with; left out: all. */
  readonly machines?: readonly MachineName[];
  /** Whether it can start from a copy of the operator's own backup. */
  readonly takesBackup?: boolean;
  /** Who is stopped and started again, step by step, where that is all it does: then it runs on any cluster. */
  readonly stops?: readonly ('follower' | 'leader' | 'majority')[];
  /** Runs with traffic on; throws a CouldNotRunError where it says nothing, any other error fails the run. */
  readonly run: (stage: LabStage) => Promise<ScenarioResult>;
  /** The same on real servers of any kind, where it needs none of the practice cluster's own faults. */
  readonly runAnywhere?: (stage: DrillStage) => Promise<ScenarioResult>;
  /** The same where it needs nothing but members that can be stopped and started: the operator's own cluster as well. */
  readonly runOnCluster?: (stage: ClusterStage) => Promise<ScenarioResult>;
}

/** Limits of a scenario in which nothing may be lost. */
export const NOTHING_LOST: DrillLimits = { rpoLost: 0, rpoDuplicated: 0, replicaLag: 10_000 };

/** What most scenarios have in common; they say only where they differ. */
export const USUAL = { nodes: 3, timing: 'fast', limits: NOTHING_LOST } as const;
