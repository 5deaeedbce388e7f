import type { CallTime, ReadOptions } from '../model/calls.ts';
import type { Finding } from '../model/finding.ts';
import type {
  ConditionalChange,
  KvAttributes,
  KvHeld,
  KvEvent,
  KvRead,
  KvWatchOptions,
  KvExpectation,
  KvSwapped,
  KvWritten,
} from '../model/kv.ts';
import type { LogIndex, MemberId, Term, MembershipChange } from '../model/raft.ts';
import type { AlarmKind, LeaderView, LiveMember, MemberList } from './member-list.ts';
import type { ObjectAccess } from './objects.ts';
import type { RegistryCounts } from '../model/registry-counts.ts';

/** The name of a product in the registry, as `--cluster-kind` takes it. */
export type ClusterKind = string;

export type PartKind = 'audit formats' | 'built-in logins' | 'built-in engines';

/** Every call ends within its timeout, whatever the cluster does. */
export interface CallOptions {
  readonly timeoutMs: number;
  /** Multiplies the time that each member gets for its status, after this process was stalled. */
  readonly slowdown?: number;
  /** A call that changes the cluster calls this after its own questions, just before each request. It may throw. */
  readonly beforeSend?: (() => void) | undefined;
}

export interface ChangeOptions extends CallOptions {
  /** A retry with the same id gets the outcome of the first attempt, so nothing is done twice. */
  readonly changeId: string;
  /** The change is refused unless the configuration at this index is still in force. Null skips that check. */
  readonly expectedIndex: LogIndex | null;
  /**
   * Set if the caller stops and starts the member's server itself. A removal then does not wait until the cluster has
   * noticed the stop, and a version without learners may add a voter.
   */
  readonly controlsServer?: boolean;
}

export interface ChangeOutcome {
  /** The index of the change in the log, or null if the cluster does not report it. */
  readonly index: LogIndex | null;
  readonly term: Term;
  /** The id of the member, if the cluster chose it. */
  readonly id?: MemberId;
  /** A side effect that the operator should know about. */
  readonly warning?: Finding;
}

/** A hash of one member's state, computed by the member itself. It should be equal on all members. */
export interface StateHash {
  readonly member: MemberId;
  readonly hash: number | string;
  /** Null if the product has no revisions. Then `index` is the last entry that the hash covers. */
  readonly revision: number | null;
  readonly index: LogIndex | null;
  /**
   * The revision up to which history was compacted, if that affects the hash. Only hashes that agree on it can be
   * compared.
   */
  readonly compactRevision?: number;
}

export interface DownloadWatch {
  /** Ends the download. */
  readonly signal: AbortSignal;
  /** Is called when data has arrived that cannot be passed on yet. */
  readonly onProgress: () => void;
}

/** A snapshot taken by a running member, and its file as a stream. */
export interface SnapshotOffer {
  readonly id: string;
  /** Its address, if the caller may take snapshots but not list the members. */
  readonly member: MemberId;
  /** The name of the member, if it is not its id. */
  readonly memberName?: string;
  /** The last entry that it covers, or null if only the file records that. */
  readonly index: LogIndex | null;
  readonly term: Term | null;
  /** Whether a majority has confirmed that it holds every write that was acknowledged before it was requested. */
  readonly isCurrent: boolean;
  /** The revision that the member had before it was requested, if the product has revisions. */
  readonly revision?: number;
  /** The time limit of `takeSnapshot` does not apply to the bytes. Read them with `receiveSnapshot`, which watches them. */
  chunks(watch?: DownloadWatch): AsyncIterable<Uint8Array>;
  /** Throws unless a download that ends at this revision is the state of the member. Absent if there is no doubt. */
  vouchFor?(revision: number | null): Promise<void>;
}

/** How long a majority may take to confirm a snapshot. */
export const CONFIRM_MS = 10_000;

/** The versions that a member operates at. After an upgrade they may be older than its software. */
export interface FeatureLevel {
  readonly member: MemberId;
  /** The version of the peer protocol, followed by that of the storage format if it has its own. */
  readonly versions: readonly string[];
}

/** Features that are enabled once every member supports them, and cannot be disabled again. */
export interface FeatureRaising {
  /** Returns the enabled level, and the highest level that all members support. */
  level(options: CallOptions): Promise<{ readonly current: number; readonly supported: number }>;
  /** Resolves once the change is committed. @throws {RefusedError} `old-member`, if a member lacks support. */
  raise(level: number, options: Omit<ChangeOptions, 'expectedIndex'>): Promise<void>;
}

/** How a member was started, as far as it tells. */
export interface ServerSetup {
  readonly member: MemberId;
  /** The names of the flags on its command line, or null if it does not show them. */
  readonly flags: readonly string[] | null;
  /** The top keys that it serves over an earlier API, or null if it does not serve that API. */
  readonly legacyKeys: readonly string[] | null;
}

/** A feature of some editions, which moves the votes to servers of a newer version by itself. */
export interface VoteMigration {
  /** Null if the servers do not show their edition. */
  isEnterprise(options: CallOptions): Promise<boolean | null>;
  isEnabled(options: CallOptions): Promise<boolean>;
}

/** How long a server has to be healthy before its cluster gives it a vote. */
export interface PromotionDelay {
  readonly ms: number;
  readonly setting: string;
  /** The command of the product's own client that sets the usual delay. */
  readonly shorten: string;
}

/** The space that the database of one member uses. */
export interface MemberSpace {
  readonly member: MemberId;
  readonly fileBytes: number;
  readonly usedBytes: number;
  /** The size at which it rejects writes, or null if it does not report one. */
  readonly quotaBytes: number | null;
}

/** The amount of data in a cluster. */
export interface Contents {
  readonly revision: number;
  /** Null if this user may not count them. */
  readonly keys: number | null;
  readonly usedBytes: number;
}

export interface RaisedAlarm {
  readonly kind: AlarmKind;
  /** Null if the alarm names no member. */
  readonly member: MemberId | null;
}

/** Operations that free space in the databases of a running cluster. */
export interface Maintenance {
  space(options: CallOptions): Promise<MemberSpace[]>;
  /** Removes the history of all keys, and returns the revision up to which it was removed. */
  compact(options: CallOptions): Promise<number>;
  /** Rewrites the database of one member without its free pages. The member answers no requests meanwhile. */
  defragment(id: MemberId, options: CallOptions): Promise<void>;
  /** Clears the alarm about space, and no other alarm. */
  endSpaceAlarm(options: CallOptions): Promise<void>;
  alarms(options: CallOptions): Promise<RaisedAlarm[]>;
  /** Clears the alarm that says that this member's data is corrupt. */
  endCorruptionAlarm(id: MemberId, options: CallOptions): Promise<void>;
}

/** The result of a successful write. */
export interface KvPut {
  readonly revision: number;
  /** Whether the key existed before, or null if this user may not read it. */
  readonly existed: boolean | null;
}

/** Keys and values of a running cluster. */
export interface KvAccess {
  delete(key: Uint8Array, options: CallTime): Promise<KvWritten>;
  cas(key: Uint8Array, expected: KvExpectation, value: Uint8Array, options: CallTime): Promise<KvSwapped>;
  get(key: Uint8Array, options: ReadOptions): Promise<KvRead & KvAttributes>;
  /** Reads up to 100 keys linearizably, in few round trips. It needs the same rights as `get` for each. */
  getMany(keys: readonly Uint8Array[], options: CallTime): Promise<KvHeld[]>;
  /**
   * Makes up to 100 changes to different keys, in few round trips. Returns the revision of each, or null if its key was
   * at another revision. If it fails, any of them may have been made.
   */
  changeIf(changes: readonly ConditionalChange[], options: CallOptions): Promise<(number | null)[]>;
  put(key: Uint8Array, value: Uint8Array, options: CallOptions): Promise<KvPut>;
  /** Yields each change once, in order of revision, even if the leader or the connected member changes. */
  watch(options: KvWatchOptions): AsyncIterable<Exclude<KvEvent, { kind: 'lost' }>>;
}

/** The calls with which a drill writes its own keys. `revision` is 0 if the cluster does not number its writes. */
export interface DrillKeyStore {
  put(key: Uint8Array, value: Uint8Array, options: CallOptions): Promise<Pick<KvPut, 'revision'>>;
  get: KvAccess['get'];
  delete(key: Uint8Array, options: CallOptions): Promise<unknown>;
}

/** The calls that keep the lock of a cluster in one key. */
export interface LockStore {
  get(key: Uint8Array, options: ReadOptions): Promise<Pick<KvRead, 'found'>>;
  cas: KvAccess['cas'];
  delete(key: Uint8Array, options: CallOptions): Promise<unknown>;
  /** The product's own command that deletes a key. Absent if `kv delete` does. */
  describeDeletion?(key: string): string;
}

export interface ReplicaComparison {
  /** `what` is a plural noun, such as `keys`. */
  readonly differing: readonly { readonly endpoint: string; readonly what: string }[];
  /** Why a part of the data could not be compared. */
  readonly doubt: string | null;
}

/**
 * A running cluster of any product. A failed call rejects with an `InspectorError` whose class tells whether it had an
 * effect: none after `RefusedError` and `UnreachableError`, and possibly after `OutcomeUnknownError`.
 */
export interface LiveCluster {
  readonly kind: ClusterKind;
  /** False if the leader can be asked to step down, but its successor cannot be chosen. The default is true. */
  readonly choosesLeader?: boolean;
  /**
   * Lists the members as the majority sees them, including those that do not answer.
   * @throws {UnreachableError} When no member answers.
   */
  memberList(options: CallOptions): Promise<MemberList>;
  /**
   * Waits until these followers of a list that was just read are seen to work, and returns those that are not. Absent if
   * the health in the member list proves that.
   */
  findSilent?(list: MemberList, ids: readonly MemberId[], options: ConfirmOptions): Promise<SilentMember[]>;
  leader(options: CallOptions): Promise<LeaderView>;
  /** Resolves once the change is committed. */
  changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome>;
  /** Resolves once another member leads. If `to` is null, the most up-to-date voter is chosen. */
  transferLeadership(
    to: MemberId | null,
    options: CallOptions,
  ): Promise<{ readonly leader: MemberId; readonly term: Term }>;
  /** Sends a linearizable read, which is answered only while a leader can reach a majority. */
  probe(options: CallOptions): Promise<void>;
  /**
   * Checks the caller's rights, where the product allows that, and changes nothing.
   * @throws {RefusedError} When the caller may not transfer the leadership.
   */
  checkMayOperate?(options: CallOptions): Promise<void>;
  /** How many keys a server needs after a start: 0 if it unseals itself or has no seal, and null if none answers. */
  unsealKeysNeeded?(options: CallOptions): Promise<number | null>;
  /** Has a member take a snapshot now. */
  takeSnapshot(options: CallOptions): Promise<SnapshotOffer>;
  /**
   * Hashes the state of every member that answers. A product with revisions does so at `revision`, or if that is null
   * at the newest one that all members have.
   * @throws {RefusedError} `compacted`.
   */
  stateHashes?(revision: number | null, options: CallOptions): Promise<StateHash[]>;
  /** Compares the data of each endpoint with the leader's, where there are no hashes. Null if that is not possible. */
  compareWithLeader?(options: CallOptions): Promise<ReplicaComparison | null>;
  /** Whether the leader rejects a peer with this id, which no current member has. Null if that cannot be tested. */
  refusesMember?(id: MemberId, options: CallOptions): Promise<boolean | null>;
  /** The uptime of a member's process, or null if the member does not report it. */
  uptimeMs?(member: LiveMember, options: CallOptions): Promise<number | null>;
  /** Absent if members do not report their versions, or enable features one by one. */
  features?(options: CallOptions): Promise<FeatureLevel[]>;
  /** Absent if members do not tell how they were started. */
  serverSetups?(options: CallOptions): Promise<ServerSetup[]>;
  /** The versions of the agents that run workloads and are not down. Null if there are no such agents, or no answer. */
  clientVersions?(options: CallOptions): Promise<string[] | null>;
  /** The names of one kind of part that the cluster uses. Null if the product has no such parts, or does not answer. */
  listInUse?(kind: PartKind, options: CallOptions): Promise<string[] | null>;
  /** Absent if no edition of the product has it. */
  voteMigration?(): VoteMigration;
  /** Absent if the operator promotes the members. */
  promotionDelay?(options: CallOptions): Promise<PromotionDelay>;
  /** Absent if members enable the features of a new version by themselves. */
  raising?(): FeatureRaising;
  /** The active alarms, one sentence each. */
  alarms?(options: CallOptions): Promise<string[]>;
  /** Absent if the cluster reports only its index. */
  contents?(options: CallOptions): Promise<Contents>;
  /** The totals of the embedded service registry, or null if the leader does not report them in time. */
  registryCounts?(options: CallOptions): Promise<RegistryCounts | null>;
  /** Absent if the members reclaim space by themselves. */
  maintenance?(): Maintenance;
  /** Sends an anonymous request to find out whether authentication is on. Absent if the product has no users. */
  hasUsers?(options: CallOptions): Promise<boolean>;
  /** @throws {UsageError} When the cluster does not run a key-value store. */
  kv(): KvAccess;
  /** What `kv restore` puts back into a cluster that has no `kv`. Null if it has. */
  objects?(): ObjectAccess | null;
  /** Where a drill writes on a cluster that has no `kv`. */
  drillKeyStore?(): DrillKeyStore;
  /** Where the lock is kept on a cluster that has no `kv`. Null if it is kept there. */
  lockStore?(): LockStore | null;
  close(): Promise<void>;
}

export interface ConfirmOptions extends CallOptions {
  /** Set before a change. Where only a new entry shows that a follower works, one is made that stores no data. */
  readonly mayWrite?: boolean;
  /**
   * Set by a caller that only reports. It returns what the followers say about themselves, which spares the wait for
   * those that serve and have every entry.
   */
  readonly askFollowers?: () => Promise<ReadonlyMap<MemberId, { readonly index: number | null }>>;
}

/** A follower that its cluster calls healthy, and that was not seen to work. */
export interface SilentMember extends Pick<LiveMember, 'id' | 'movedTo'> {
  readonly problem: string;
}
