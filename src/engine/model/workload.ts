// What an orchestrator such as Kubernetes reports about the servers that it runs.
import type { ShellCommand } from './command.ts';

/**
 * - `ready`: clients are sent to it.
 * - `unready`: its containers run, and a probe does not pass.
 * - `stopped`: it does not exist, is starting, or its server has ended.
 * - `node-lost`: its node does not report. Its server may still run.
 * - `unschedulable`: no node takes it.
 * - `stuck`: it has a node, and neither starts nor goes away.
 */
export type PodStanding = 'ready' | 'unready' | 'stopped' | 'node-lost' | 'unschedulable' | 'stuck';

export interface PodState {
  readonly name: string;
  readonly standing: PodStanding;
  /** What the orchestrator says about it, as a clause. */
  readonly reason: string;
  readonly node: string | null;
  /** Whether its server ran when its node last reported, and no stop has been confirmed since. */
  readonly wasRunning: boolean;
  /** How long ago it was last started, by this machine's clock. Absent if it does not run. */
  readonly runningMs?: number | undefined;
  /**
   * For a pod without a node: the nodes that reach its volume, if none of them reports. A predecessor that was deleted by
   * force may still run there. Null if there may be such nodes, and the operator may not read them.
   */
  readonly strandedOn?: readonly string[] | null;
  /** How long its probe may take to notice that its server has become ready. */
  readonly probeMs: number;
  /** The command that lets it go on with its data, if that is known. */
  readonly repair: ShellCommand | null;
  /** The command that asks for twice as large a volume. */
  readonly enlarge: ShellCommand | null;
  /** The commands that give it a new, empty volume on another node. The old volume is kept. */
  readonly replaceVolume: readonly ShellCommand[];
}

/** A name by which clients reach the pods. */
export interface ServiceState {
  readonly name: string;
  readonly readyEndpoints: number;
}

/** The claim of a pod that a larger scale would add. */
export interface LeftClaim {
  readonly pod: string;
  readonly claim: string;
  /** The smallest scale that includes it. */
  readonly replicas: number;
}

export interface WorkloadState {
  /** For example `the StatefulSet vault`. */
  readonly title: string;
  /** One for each replica, whether it exists or not. */
  readonly pods: readonly PodState[];
  /** In the order of their pods. Null without the right to read claims. */
  readonly leftClaims: readonly LeftClaim[] | null;
  /** Null without the right to list them. */
  readonly services: readonly ServiceState[] | null;
  /** Set if it replaces the pods by itself, in its own order, as soon as their template changes. */
  readonly rollsOut?: boolean;
  /** The command that turns that off. */
  readonly stopRollouts?: ShellCommand;
  scaleTo(replicas: number): ShellCommand;
}
