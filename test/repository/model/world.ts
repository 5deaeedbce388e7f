import type { Finding } from '../../../src/engine/model/finding.ts';
import type { Retention } from '../../../src/engine/workflows/repository/history/retention.ts';
import type { Target } from '../../../src/engine/workflows/repository/history/target.ts';
import type { ObjectStore } from '../../../src/engine/workflows/repository/object-store.ts';

/** The keys that a restored server has, in the order in which they were written, or the error that ended the restore. */
export type Restored =
  | { keys: string[]; findings: readonly Finding[] }
  | { keys: null; error: string; offers?: readonly Target[] };

/** `complete` means that the tool has reported that the repository holds all that the cluster has. */
export type Outcome = 'complete' | 'refused' | 'failed';

/** A cluster, a repository and the tool. One world is simulated, and the other is real. */
export interface World {
  readonly store: ObjectStore;
  /** How long a command may take until it reads the clock. */
  readonly slackMs: number;
  /** Chooses as many of these cases as this world has time to try. */
  sample<T>(cases: readonly T[]): readonly T[];
  nowMs(): number;
  /** Lets enough time pass that what comes before and after it cannot be confused. */
  pause(): Promise<void>;
  index(): Promise<number>;
  write(keys: readonly string[]): Promise<void>;
  compact(): Promise<void>;
  save(options: { clockErrorMs?: number; overrides?: string[] }): Promise<Outcome>;
  /** Returns the findings of the snapshot, or null if it was refused. */
  saveLagging(whileCutOff: () => Promise<void>): Promise<readonly Finding[] | null>;
  startShipper(clockErrorMs: number): Promise<void>;
  stopShipper(isKilled: boolean): Promise<void>;
  /** @param afterLoss Also waits until the shipper has checked the repository. */
  catchUp(afterLoss: boolean): Promise<Outcome>;
  /** Returns the time up to which the metrics of the shipper claim that the backup is complete, at the end of it. */
  outage(losesAnswers: boolean, during: () => Promise<void>): Promise<number>;
  /**
   * Cuts the members of the running shippers off, and returns what those claim after `during`. The real world leaves
   * this and the next fault to the tests on hosts.
   */
  cutOffShippers?(during: () => Promise<void>, afterwards: () => Promise<void>): Promise<number>;
  /** Puts an empty store in the place of the repository, and returns what was written into that. */
  unmount?(during: () => Promise<void>): Promise<{ claimedMs: number; written: string[] }>;
  /**
   * Replaces the cluster with the state that the last restore gave, or with an empty one.
   * @param movesHost The shipper that is running then loses its member, and another one has to take over.
   */
  replaceCluster(from: 'restored' | 'nothing', movesHost: boolean): Promise<void>;
  /** Founds an empty cluster under the same names. Returns whether it has the ids of the one before. */
  createAgain?(hasNewIds: boolean): Promise<boolean>;
  /** Replaces the cluster with the state that the last restore gave, as `recover run` does. Returns its undo. */
  rewind?(hasRepository: boolean): Promise<() => Promise<void>>;
  setShipperClocks?(errorMs: number): void;
  /** @param failsAt The number of changes after which it is interrupted. */
  prune(retention: Retention, failsAt: number): Promise<void>;
  /** Removes objects, also from a protected bucket. By default, the store does that. */
  lose?(names: readonly string[]): Promise<void>;
  restore(target: Target): Promise<Restored>;
  end(): Promise<void>;
}
