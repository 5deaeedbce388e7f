import type { CopyConduct } from '../model/copy-conduct.ts';
import type { Finding } from '../model/finding.ts';
import type { HostAdvice } from '../model/old-members.ts';
import type { RecoveryPlan } from '../model/plan.ts';
import type { SnapshotFileReport } from '../model/snapshot-file.ts';
import type { RecoveryTarget, SalvageTarget } from './recovery-target.ts';
import type { Recipe, RestoreRequest } from './restore-recipe.ts';
import type { ValueCheck } from './value-check.ts';

/** Everything that `recover` and `snapshot restore` need to know about a store. */
export interface StoreRecovery {
  /** The ways to recover a member. A plan uses the first one that supports the source member. */
  readonly targets: readonly TargetDescription[];
  /** The last resort for a member whose database or log is damaged. Null if the targets keep all that can be kept. */
  readonly salvage: TargetDescription<SalvageTarget> | null;
  /** Whether the server refuses to start when it finds the fence file. If false, fencing moves the data aside. */
  readonly honorsFenceFile: boolean;
  /** Whether a member report names the product that uses this store. Plans record that name as their `product`. */
  readonly reportsProgram: boolean;
  readonly layout: DataLayout;
  /**
   * Finds the directory that the server is started with. `place` is that directory or a part of it, such as `raft/`.
   * Returns null if only a part of the member's data is there.
   */
  findDataRoot(place: string): Promise<string | null>;
  /** The member's files and directories, if the program keeps other things in `dataDir` too; otherwise null. */
  findMemberFiles(dataDir: string): Promise<string[] | null>;
  /**
   * Called before a fence moves data whose member id could not be read.
   * @throws {RefusedError} If the server could still start as the old member afterwards.
   */
  checkFence(dataDir: string): Promise<void>;
  /**
   * Removes what would lead a server to the old cluster from a result that was built apart from its source, because that
   * cluster may still run. Files may be hard links, so they are replaced and never written to. Equal files give an equal
   * result. Returns a clause about each change. Null if the targets leave nothing of that kind.
   */
  readonly detachCopy: ((directory: string) => Promise<string[]>) | null;
  /**
   * Decides how a snapshot becomes a data directory. Returns null for a snapshot that this store cannot restore.
   * @param from Where the snapshot can be read. Messages name `request.file`, which may be compressed.
   */
  restoreRecipe(snapshot: SnapshotFileReport, request: RestoreRequest, from: string): Promise<Recipe | null>;
}

/** What has to be known about a data directory on another host before it is read. Paths are relative to it. */
export interface DataLayout {
  /** The names of the directories that the server creates in it. Only links with these names are followed. */
  readonly directories: readonly string[];
  /** The usual place of the log, if a setting can move it out of the data directory; otherwise null. */
  readonly movableLog: string | null;
  /** Files that hold keys or tokens. They never leave the host, and stay in place when the data is replaced. */
  readonly keyFiles: readonly RegExp[];
  /** Files that only reserve space, and that the server creates again. They are not copied. */
  readonly spareFiles: readonly RegExp[];
  /** Large files of which the store's reader and targets need only parts. All others are always fetched completely. */
  readonly partialFiles?: readonly RegExp[];
}

/** The properties of a recovery target that are needed to check and display a plan without loading the target. */
export interface TargetTraits {
  /** Whether all voters stay and only their addresses change. If false, the source becomes a cluster of one. */
  readonly keepsVoters: boolean;
  /** Whether the target can keep more than the readable log: a state ahead of it, or intact entries after damage. */
  readonly canKeepBeyondLog: boolean;
  /** Whether the target can discard the log and keep only the newest snapshot. A product's own recovery cannot. */
  readonly canCutAtSnapshot: boolean;
  /** Whether the target writes a new log, which does not begin at the same index as the old one. */
  readonly startsNewLog: boolean;
  /** The result may end at a lower index than the last entry that the plan keeps. */
  readonly mayLowerLastIndex: boolean;
  /** The server completes the recovery when it starts, so the built directory ends with the last entry that is kept. */
  readonly isFinishedByServer: boolean;
}

/** One way to recover a member. */
export interface TargetDescription<Target extends RecoveryTarget = RecoveryTarget> extends TargetTraits {
  /** The `target` of a plan. It is unique among all stores, and must not change once it is released. */
  readonly kind: string;
  load(): Promise<Target>;
}

/** The traits of the simplest target, which makes a cluster of one by appending to the log. */
export const APPENDS_TO_LOG: TargetTraits = {
  keepsVoters: false,
  canKeepBeyondLog: false,
  canCutAtSnapshot: false,
  startsNewLog: false,
  mayLowerLastIndex: false,
  isFinishedByServer: false,
};

/** Where the recovered member serves clients. */
export interface RecoveredEndpoint {
  readonly address: string;
  /** Whether the address is only a default. A default may be shown, but a runbook must not connect to it. */
  readonly isGuess: boolean;
  readonly needsCertificates: boolean;
}

/** What the voters of the old cluster do if they are started again on their old data. */
export interface ReturningVoters {
  /** Whether the new cluster rejects their messages. If it does not, they have to be blocked. */
  readonly areIgnored: boolean;
  /** A sentence about what they do to the new cluster. */
  readonly effect: string;
}

/** Product-specific advice shown after a recovery: how to start the member, connect to it and add members again. */
export interface ProductRecovery {
  readonly hostAdvice: HostAdvice;
  /** After a recovery from a member's data, and after the restore of a snapshot. */
  readonly returningVoters: Readonly<Record<'recover' | 'restore', ReturningVoters>>;
  readonly copy: CopyConduct;
  /** The rules of findings about a file with which a server may refuse to start, and which it can do without. */
  readonly startBarriers: readonly string[];
  /** Programs that cache the cluster's data. A recovery restarts them where they are static pods. */
  readonly cachingPrograms: readonly string[];
  /** The flag or setting that names the data directory; null if no single flag or setting does. */
  readonly dataDirSetting: string | null;
  /** The default address of the server's HTTP API on its own host; null if the product has no such API. */
  readonly localApi: string | null;
  /** An endpoint to show in a hint. */
  readonly exampleEndpoint: string;
  /** The flags that start a server on a result built in `directory`, if `dataDirSetting` is not enough; else null. */
  startFlags(plan: RecoveryPlan, directory: string): string[] | null;
  /** Warnings about the result of a plan that only this product needs. */
  planFindings(plan: RecoveryPlan): Finding[];
  /** @param dataDir Where the result is stored, if that is known. */
  findEndpoint(plan: RecoveryPlan, dataDir: string | null): Promise<RecoveredEndpoint | null>;
  /**
   * Whether a data directory holds nothing but what the `cachingPrograms` write by themselves into a new cluster. It is
   * false in any doubt. Null if the product has no such clients.
   */
  readonly holdsOnlyDefaults: ((dataDir: string) => Promise<boolean>) | null;
  /** Whether empty servers found a cluster by themselves, and only its log shows that no client has written to it. */
  readonly foundsWithoutRevision: boolean;
  /** Loads a test for the commands that servers write without any client, as after an election. It is false in any doubt. */
  readonly loadHousekeepingTest: (() => Promise<(command: Uint8Array) => boolean>) | null;
  /** Whether the product's own way to force a cluster of one can cut entries from the log that its database has applied. */
  readonly forcingCutsLog: boolean;
  /** Null if every file is fetched whole, and has checksums. */
  readonly valueCheck: ValueCheck | null;
  /** The client addresses of the members by id, as far as a data directory records them. */
  readClientAddresses(dataDir: string): Promise<ReadonlyMap<string, readonly string[]>>;
}

/** Shell commands that present a data directory and a separate WAL directory as one directory. */
export const BIND_MOUNT_DATA_AND_WAL =
  'mkdir -p both/data both/wal && mount --bind <data directory> both/data && mount --bind <WAL directory> both/wal';
