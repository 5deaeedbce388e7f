import type { LogIndex } from '../raft/core/types.ts';
import type { CheckLine } from '../model/check-line.ts';
import type { KubernetesFacts } from '../model/kubernetes.ts';
import type { MemberReading, Progress } from '../model/reading.ts';
import type { FileChange, Join, PlannedMember, PlannedOutcome, Swap, Fence } from '../model/plan.ts';

/** What was decided before the target is asked: by the pick, the flags and the facts. */
export interface Decision {
  readonly inDoubt: 'keep' | 'drop';
  /** Last entry to keep; never below the floor. */
  readonly keepTo: LogIndex;
  readonly floor: LogIndex;
  readonly newClusterId: 'auto' | 'keep' | 'new';
  /** Adds this to the store's revision, so that watchers see a compaction; null: not asked for. */
  readonly bumpRevision: number | null;
  /** What decides the default bump of Kubernetes data. Absent: writes may be lost, and the default is on. */
  readonly revisions?: {
    /** The operator gave `--bump-revision 0`. */
    readonly isBumpOff: boolean;
    /** False only if it is proven that the entries up to `keepTo` hold every committed write. */
    readonly mayLoseWrites: boolean;
    /** The highest revision on any surveyed disk, or seen by a client. */
    readonly highestSeen: number;
  };
  /** The address of the new single member, where it changes. */
  readonly selfAddress: string | null;
  /**
   * Address of each voter by server id, when all voters live and only their addresses changed: every voter stays, and
   * no cluster of one is made. Null: the source becomes a cluster of one.
   */
  readonly newAddresses: Readonly<Record<string, string>> | null;
  /**
   * The raft protocol the server is set to (Consul, Nomad), where the operator says it; null: what its data shows, else
   * today's.
   */
  readonly raftProtocol: 2 | 3 | null;
  /** The source's server id, where the store does not say. */
  readonly serverId: string | null;
  /** Members of the newest configuration, the source among them. */
  readonly members: readonly PlannedMember[];
  readonly targetMembers: number;
  /** Highest term seen on any surveyed disk. */
  readonly highestTerm: number;
  /** For the recovery entry: verdict, statement, facts. */
  readonly why: {
    readonly verdict: string;
    readonly proof: string;
    readonly statement: string;
    readonly facts: readonly string[];
  };
  readonly clusterId: string | null;
  readonly planId: string;
  readonly now: Date;
  /** Random lower-case hex of that many characters: everything random is drawn here and ends in `parameters`. */
  readonly randomHex: (chars: number) => string;
}

/** The source's files: the directory as the server sees it. */
export interface SourceDirectory {
  /** Absolute. */
  readonly dataDir: string;
  readonly reading: MemberReading;
}

/** What a target would do, worked out without writing anything. */
export interface TargetDraft {
  /** The kind of the target that builds it, which may be another target of the same store. */
  readonly kind: string;
  /** Where the target has to cut earlier than was decided, with a note that says why; absent: as decided. */
  readonly keepTo?: LogIndex;
  readonly changes: FileChange[];
  readonly swap: Swap;
  readonly parameters: Record<string, unknown>;
  readonly outcome: PlannedOutcome;
  readonly newClusterId: string | null;
  readonly fences: Fence[];
  readonly joins: Join[];
  readonly notes: string[];
  /** What starts the server afterwards, and what must not be given; one line each. */
  readonly startHints: string[];
  /** As in the plan. */
  readonly kubernetes?: KubernetesFacts | undefined;
  readonly alarms?: string[];
}

export interface BuildRequest {
  /** The original, or a copy of it: only read. */
  readonly dataDir: string;
  /**
   * A directory of the same shape in which the files of `changes` are missing and all others are there (perhaps as hard
   * links to the originals: they must not be written to). The target creates its files in it, opened with `wx`, and
   * syncs each.
   */
  readonly into: string;
  readonly parameters: Readonly<Record<string, unknown>>;
  readonly progress?: Progress | undefined;
}

/** One way to make a cluster of one. */
export interface RecoveryTarget {
  /** Whether this target can recover the source, which is known to be of its store. */
  serves(source: SourceDirectory): boolean;
  /** @throws {RefusedError} With its rule, when no plan can be made. */
  draft(source: SourceDirectory, decision: Decision): Promise<TargetDraft>;
  /** Equal files and parameters give an equal result. */
  build(request: BuildRequest): Promise<void>;
  /** Reads the finished directory back, as its server would, and compares it with what was planned. */
  check(
    directory: string,
    outcome: PlannedOutcome,
    parameters: Readonly<Record<string, unknown>>,
  ): Promise<CheckLine[]>;
  /**
   * Whether an entry is one that a server writes on its own as soon as it leads; left out: none but those of Raft
   * itself are.
   */
  isHousekeeping?(command: Uint8Array): boolean;
}

/** A random UUID (RFC 9562, version 4), drawn from `Decision.randomHex`. */
export function randomUuid(randomHex: Decision['randomHex']): string {
  const digits = randomHex(32);
  const variant = '89ab'[Number.parseInt(digits[16] ?? '0', 16) & 3] ?? '8';
  return digits.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, `$1-$2-4$3-${variant}$4-`);
}
