import type { BenchSettings } from '../../model/bench-record.ts';
import type { RaftClient } from '../../raft/client/raft-client.ts';

/** The default timeout of a call in a benchmark. */
export const CALL_MS = 10_000;
export const START_MS = 60_000;

export type ReadConsistency = 'linearizable' | 'stale';

/** Starts a cluster that is configured for this benchmark in an empty directory, which the caller removes. */
export type StartBench = (directory: string, settings: BenchSettings) => Promise<BenchCluster>;

/** Real servers on loopback and one client, started for a measurement. Members are numbered from 0. */
export interface BenchCluster {
  readonly software: string;
  readonly pids: readonly number[];
  /** The calls that the snapshot benchmark makes. Null if the servers do not support them. */
  readonly snapshotClient: Pick<RaftClient, 'takeSnapshot' | 'compact' | 'status'> | null;
  put(key: Uint8Array, value: Uint8Array, timeoutMs: number): Promise<unknown>;
  /** Returns the size of the value, or 0 if the key does not exist. */
  get(key: Uint8Array, consistency: ReadConsistency): Promise<number>;
  /** Returns null unless all members answer, name the same leader and have the same log. */
  settledLeader(): Promise<number | null>;
  /** The longest stall of any member in the last ten seconds. Null if members do not report it. */
  eventLoopDelayMs(): Promise<number | null>;
  kill(member: number): Promise<void>;
  restart(member: number): Promise<void>;
  close(): Promise<void>;
}
