import type { LogIndex } from '../model/raft.ts';
import type { CheckLine } from '../model/check-line.ts';
import type { KubernetesFacts } from '../model/kubernetes.ts';
import type { MemberReading, Progress } from '../model/reading.ts';
import type { FileChange, Join, PlannedMember, PlannedOutcome, Swap, Fence } from '../model/plan.ts';
import type { Hopeless, Salvage } from '../model/salvage.ts';

/** Another copy of the cluster's data, from which a salvage may take what the source has lost. */
export interface Donor {
  /** A `member` is a data directory, which may be damaged too. A `backup` is a verified snapshot that is not compressed. */
  readonly kind: 'member' | 'backup';
  /** Its name in sentences. */
  readonly label: string;
  /** An absolute path on this machine. */
  readonly path: string;
}

/** What a salvage may use besides the files of its source. */
export interface SalvageInputs {
  /** They may be of another cluster or history, so a target has to check that before it uses one. */
  readonly donors: readonly Donor[];
  /** The operator's user, which takes the place of an administrator who is lost. */
  readonly login: { readonly name: string; readonly password: string } | null;
  readonly progress?: Progress | undefined;
}

/** The decisions that the pick, the flags and the stated facts have made before a target is asked. */
export interface Decision {
  readonly inDoubt: 'keep' | 'drop';
  /** Last entry to keep; never below the floor. */
  readonly keepTo: LogIndex;
  readonly floor: LogIndex;
  readonly newClusterId: 'auto' | 'keep' | 'new';
  /** The amount to add to the store's revision, so that watchers see a compaction; null if it was not requested. */
  readonly bumpRevision: number | null;
  /** The facts that decide the default bump. If absent, writes may be lost and the default applies. */
  readonly revisions?: {
    /** The operator gave `--bump-revision 0`. */
    readonly isBumpOff: boolean;
    /** False only if it is proven that the entries up to `keepTo` hold every committed write. */
    readonly mayLoseWrites: boolean;
    /** The revisions that disks, servers, records and clients have shown. */
    readonly known: readonly number[];
  };
  /** The address of the recovered member, if it changes. */
  readonly selfAddress: string | null;
  /** The new address of each voter by id, if all voters stay. Null if the source becomes a cluster of one. */
  readonly newAddresses: Readonly<Record<string, string>> | null;
  /** The raft protocol of a Consul or Nomad server, if the operator gave it. */
  readonly raftProtocol: 2 | 3 | null;
  /** The source's server id, for stores that do not record it. */
  readonly serverId: string | null;
  /** Members of the newest configuration, the source among them. */
  readonly members: readonly PlannedMember[];
  readonly targetMembers: number;
  /** How clients reach the recovered member, if that is known. */
  readonly connection?: { readonly endpoints: readonly string[]; readonly cacert: string | null } | null;
  /** Highest term seen on any surveyed disk. */
  readonly highestTerm: number;
  /** The reasons for the recovery, which a target may record in the log. */
  readonly why: {
    readonly verdict: string;
    readonly proof: string;
    readonly statement: string;
    readonly facts: readonly string[];
  };
  /** Set for a `SalvageTarget`. */
  readonly salvage?: SalvageInputs;
  readonly clusterId: string | null;
  readonly planId: string;
  readonly now: Date;
  /** Returns random lower-case hex. A draft draws all random values here and records them in `parameters`. */
  readonly randomHex: (chars: number) => string;
}

/** The data directory of the source, and what was read from it. */
export interface SourceDirectory {
  /** An absolute path. */
  readonly dataDir: string;
  readonly reading: MemberReading;
}

/** The changes that a target would make. Drafting writes nothing. */
export interface TargetDraft {
  /** The kind of the target that builds it, which may be another target of the same store. */
  readonly kind: string;
  /** Set if the target has to cut the log earlier than was decided. A note then says why. */
  readonly keepTo?: LogIndex;
  readonly changes: FileChange[];
  readonly swap: Swap;
  readonly parameters: Record<string, unknown>;
  readonly outcome: PlannedOutcome;
  readonly newClusterId: string | null;
  readonly fences: Fence[];
  readonly joins: Join[];
  readonly notes: string[];
  /** How to start the server afterwards, and which settings to avoid, one line each. */
  readonly startHints: string[];
  readonly kubernetes?: KubernetesFacts | undefined;
  readonly alarms?: string[];
  /** Names the source's server, if no real one of that kind has been tested on such a result. */
  readonly untestedServer?: string | undefined;
}

export interface BuildRequest {
  /** The original or a copy of it, which is only read. */
  readonly dataDir: string;
  /**
   * A directory with the same files, except those in `changes`. They may be hard links to the originals, so they must
   * not be written to. The target creates its own files here with `wx`, and syncs each.
   */
  readonly into: string;
  readonly parameters: Readonly<Record<string, unknown>>;
  readonly progress?: Progress | undefined;
}

/** The code of one way to recover a member. */
export interface RecoveryTarget {
  /** Whether this target can recover the source, which is known to be of its store. */
  serves(source: SourceDirectory): boolean;
  /** @throws {RefusedError} If no plan can be made. */
  draft(source: SourceDirectory, decision: Decision): Promise<TargetDraft>;
  /** Equal files and parameters give an equal result. */
  build(request: BuildRequest): Promise<void>;
  /** Reads the finished directory back, as its server would, and compares it with what was planned. */
  check(
    directory: string,
    outcome: PlannedOutcome,
    parameters: Readonly<Record<string, unknown>>,
  ): Promise<CheckLine[]>;
  /** Whether a server writes this entry by itself when it becomes leader. By default, only Raft's own entries count. */
  isHousekeeping?(command: Uint8Array): boolean;
}

/**
 * The last resort for a member whose database or log is damaged. `serves` says whether the other targets would refuse
 * the source, or keep less of it. `draft` is called with the inputs of an `examine` that was not hopeless.
 */
export interface SalvageTarget extends RecoveryTarget {
  /** Whether the other targets accept a source that this one serves, and only keep less of it. */
  isOptional?(source: SourceDirectory): boolean;
  /** Finds the best result without writing anything. Equal files and inputs give an equal result. */
  examine(source: SourceDirectory, inputs: SalvageInputs): Promise<Salvage | Hopeless>;
}

/** A random UUID (RFC 9562, version 4), drawn from `Decision.randomHex`. */
export function randomUuid(randomHex: Decision['randomHex']): string {
  const digits = randomHex(32);
  const variant = '89ab'[Number.parseInt(digits[16] ?? '0', 16) & 3] ?? '8';
  return digits.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, `$1-$2-4$3-${variant}$4-`);
}
