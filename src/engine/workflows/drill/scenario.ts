import type { MachineName } from '../../model/machine-names.ts';
import type { DrillRecord } from '../../model/drill-record.ts';
import type { DrillLimits, DrillLoad } from './drill-file.ts';
import type { Measure } from './timeline.ts';
import type { ClusterStage } from './stage/stage.ts';
import type { OwnClusterStage } from './stage/own-cluster-stage.ts';
import type { LabStage } from './stage/lab-stage.ts';
import type { ServerStage } from './stage/server-stage.ts';

/** The result of a scenario. Afterwards, the runner waits for the cluster, audits every write and judges the run. */
export interface ScenarioResult {
  /** The time from the loss of service to the first acknowledged write. Absent if service is never lost. */
  readonly rto?: Measure;
  /** The time from the oldest acknowledged write that is missing to the disaster. */
  readonly rpoMs?: number;
  /**
   * The time from the loss of the leader to the first write that another leader acknowledged. Absent if the scenario
   * never loses a leader. Null if this run happened not to, in which case the limit does not apply.
   */
  readonly election?: Measure | null;
  /** Set if the leader was not lost by a crash or a fault, so that `election` may be the time of a handover. */
  readonly leaderLoss?: DrillRecord['leaderLoss'];
  /** Set if the majority was killed. */
  readonly kill?: DrillRecord['kill'];
  /** What this scenario leaves out, as sentences. */
  readonly notTested?: string;
  /** The lines that explain which source was picked. */
  readonly decision?: readonly string[];
  /** Three sentences for the report: what was broken, what was done about it, and what that proves. */
  readonly broken: string;
  readonly done: string;
  readonly proven: string;
  /**
   * The acknowledged writes (`key mark`) that were on none of the surviving disks. The disaster lost them, not the
   * recovery.
   */
  readonly beyondReach?: ReadonlySet<string>;
}

/** One drill: what it breaks, and which conditions must hold. */
export interface Scenario {
  readonly name: string;
  /** The topic under which the catalogue lists the scenario. */
  readonly topic: string;
  readonly title: string;
  /** How long the scenario takes on an idle machine, as shown in the catalogue. */
  readonly seconds: number;
  readonly nodes: 3 | 5;
  /** Whether it can run with more members than `nodes`. */
  readonly scales?: boolean;
  readonly timing: 'fast' | 'calm';
  readonly limits: DrillLimits;
  readonly load?: Partial<DrillLoad>;
  readonly snapshotEntries?: number;
  /** The state machines that it supports. By default, all of them. */
  readonly machines?: readonly MachineName[];
  /** Whether it can start from a copy of the operator's own backup. */
  readonly takesBackup?: boolean;
  /** Whether it ships to a backup repository, and measures the loss in time. */
  readonly takesRepository?: boolean;
  /** The members that each step stops and restarts, if the scenario does nothing else. It then runs on any cluster. */
  readonly stops?: readonly ('follower' | 'leader' | 'majority')[];
  /** Runs on the practice cluster, under load. A `CouldNotRunError` voids the run, and any other error fails it. */
  readonly run: (stage: LabStage) => Promise<ScenarioResult>;
  /** Runs on real servers. Only for scenarios that need none of the practice cluster's injected faults. */
  readonly runAnywhere?: (stage: ServerStage) => Promise<ScenarioResult>;
  /** Runs on the operator's own cluster. Only for scenarios that just stop and start members. */
  readonly runOnCluster?: (stage: ClusterStage) => Promise<ScenarioResult>;
  /** How a scenario that does more than that runs on the operator's own hosts. */
  readonly onHosts?: Pick<Scenario, 'load' | 'limits'> & {
    readonly run: (stage: OwnClusterStage) => Promise<ScenarioResult>;
  };
}

/** Returns the scenario with the load and the limits that it has on the operator's own hosts. */
export function adaptToHosts(scenario: Scenario): Scenario {
  const { load = scenario.load ?? {}, limits = scenario.limits } = scenario.onHosts ?? {};
  return { ...scenario, load, limits };
}

/** Limits of a scenario in which nothing may be lost. */
export const NOTHING_LOST: DrillLimits = { rpoLost: 0, rpoDuplicated: 0, replicaLag: 10_000 };

/** The defaults that most scenarios use. */
export const USUAL = { nodes: 3, timing: 'fast', limits: NOTHING_LOST } as const;
