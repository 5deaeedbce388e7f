/** Of every call that a benchmark makes, unless it says otherwise. */
export const CALL_MS = 10_000;
export const START_MS = 60_000;

export type ReadConsistency = 'linearizable' | 'stale';

/** Real servers on loopback and one client, started for a measurement. Members are numbered from 0. */
export interface BenchCluster {
  readonly software: string;
  readonly pids: readonly number[];
  put(key: Uint8Array, value: Uint8Array, timeoutMs: number): Promise<unknown>;
  /** Gives the size of the value; 0 where there is none. */
  get(key: Uint8Array, consistency: ReadConsistency): Promise<number>;
  /** Null unless all members answer, name the same leader and have the same log. */
  settledLeader(): Promise<number | null>;
  /** Longest stall of any member in the last ten seconds; null where members do not say. */
  eventLoopDelayMs(): Promise<number | null>;
  kill(member: number): Promise<void>;
  restart(member: number): Promise<void>;
  close(): Promise<void>;
}
