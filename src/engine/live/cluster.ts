import type { Finding } from '../model/finding.ts';
import type { MembershipChange } from '../raft/core/configuration.ts';
import type { KvClient, KvWatchOptions } from '../raft/client/kv-client.ts';
import type { LogIndex, MemberId, Term } from '../raft/core/types.ts';
import type { KvEvent } from '../raft/native/kv-query.ts';
import type { LeaderView, LiveMember, MemberList } from './member-list.ts';

/** The name of a product in the registry, as `--cluster-kind` takes it. */
export type ClusterKind = string;

/** Kinds where a member's id is given by the cluster when it is added; operators name members by name or id there. */
export const ASSIGNS_IDS: ReadonlySet<ClusterKind> = new Set(['etcd', 'consul', 'nomad', 'vault']);

/** Kinds whose servers join and get their votes by themselves: the operator starts them, and the tool waits. */
export const JOINS_BY_ITSELF: ReadonlySet<ClusterKind> = new Set(['consul', 'nomad', 'vault']);

/** A call ends by its deadline, whatever happens. */
export interface CallOptions {
  /** Milliseconds from the call on. */
  readonly timeoutMs: number;
}

export interface ChangeOptions extends CallOptions {
  /** The caller's id of this change: a retry with the same one gets the first outcome, and nothing is done twice. */
  readonly changeId: string;
  /** Index of the configuration the caller looked at: refused when another one is in force. Null: does not matter. */
  readonly expectedIndex: LogIndex | null;
}

/** What became of a change. */
export interface ChangeOutcome {
  /** The entry that holds it; null where the cluster does not say. */
  readonly index: LogIndex | null;
  readonly term: Term;
  /** The member it was about, where the cluster chose its id. */
  readonly id?: MemberId;
  /** What it leaves behind that the operator should know. */
  readonly warning?: Finding;
}

/** What one member's state looks like at a revision, as its own software computes it; equal on every member. */
export interface StateHash {
  readonly member: MemberId;
  readonly hash: number | string;
  /** The revision it is of; null where the kind has no revisions: then `index` says how far the state went. */
  readonly revision: number | null;
  readonly index: LogIndex | null;
  /**
   * Up to where history was removed when it was computed: only hashes with the same are comparable. Left out where that
   * does not matter.
   */
  readonly compactRevision?: number;
}

/** A snapshot taken by a running member, and its file as a stream. */
export interface SnapshotOffer {
  readonly id: string;
  readonly member: MemberId;
  /** What operators call the member; absent: by its id. */
  readonly memberName?: string;
  /** The last entry it covers; null where only the file says so. */
  readonly index: LogIndex | null;
  readonly term: Term | null;
  chunks(): AsyncIterable<Uint8Array>;
}

/** What a member works as, which after an upgrade may still be the version from before. */
export interface FeatureLevel {
  readonly member: MemberId;
  /** Of the protocol between members, and of the data on disk where that has one of its own. */
  readonly versions: readonly string[];
}

/** New abilities that are switched on once every member knows them, and never off again. */
export interface FeatureRaising {
  /** What is on, and the highest level that every member's software knows. */
  level(options: CallOptions): Promise<{ readonly current: number; readonly supported: number }>;
  /** Settles when it is committed. @throws {RefusedError} `old-member`, while one does not know it. */
  raise(level: number, options: Omit<ChangeOptions, 'expectedIndex'>): Promise<void>;
}

/** Room in the database of one member. */
export interface MemberSpace {
  readonly member: MemberId;
  readonly fileBytes: number;
  readonly usedBytes: number;
  /** At which size it takes no more writes; null where it does not tell. */
  readonly quotaBytes: number | null;
}

/** How much a cluster holds. */
export interface Contents {
  readonly revision: number;
  /** Null where this user may not count them. */
  readonly keys: number | null;
  readonly usedBytes: number;
}

/** What keeps room in the databases of a running cluster. */
export interface Maintenance {
  space(options: CallOptions): Promise<MemberSpace[]>;
  /** Removes the history of all keys. Gives the revision up to which it is gone. */
  compact(options: CallOptions): Promise<number>;
  /** Makes the database of one member anew, without its gaps. It answers nothing meanwhile. */
  defragment(id: MemberId, options: CallOptions): Promise<void>;
  /** Ends the alarm about space, and no other. */
  endSpaceAlarm(options: CallOptions): Promise<void>;
}

/** A write that was taken. */
export interface KvPut {
  readonly revision: number;
  /** Whether the key was there before; null when this user may not know. */
  readonly existed: boolean | null;
}

/** Keys and values of a running cluster. */
export interface KvAccess extends Pick<KvClient, 'get' | 'delete' | 'cas'> {
  put(key: Uint8Array, value: Uint8Array, options: CallOptions): Promise<KvPut>;
  /** Changes by revision, each once, whichever member leads or answers. */
  watch(options: KvWatchOptions): AsyncIterable<Exclude<KvEvent, { kind: 'lost' }>>;
}

/**
 * A running cluster of any kind, as the live commands use it. Every call rejects with an `InspectorError` that says
 * what is certain: `RefusedError` (a rule; nothing happened), `UnreachableError` (nothing happened),
 * `OutcomeUnknownError` (it may have happened).
 */
export interface LiveCluster {
  readonly kind: ClusterKind;
  /** False: the operator can ask the leader to step down, and not who leads next. Left out: true. */
  readonly choosesLeader?: boolean;
  /**
   * The members as a majority sees them; those that do not answer are in it.
   * @throws {UnreachableError} When none answers.
   */
  memberList(options: CallOptions): Promise<MemberList>;
  leader(options: CallOptions): Promise<LeaderView>;
  /** Settles when the change is committed. */
  changeMembership(change: MembershipChange, options: ChangeOptions): Promise<ChangeOutcome>;
  /** Settles when another member leads. `to` null: the voter that is furthest. */
  transferLeadership(
    to: MemberId | null,
    options: CallOptions,
  ): Promise<{ readonly leader: MemberId; readonly term: Term }>;
  /** A linearizable request without effect: it is answered only while a leader can reach its majority. */
  probe(options: CallOptions): Promise<void>;
  /** Changes nothing. Absent where it cannot be asked. @throws {RefusedError} When the caller may not move the leader. */
  checkMayOperate?(options: CallOptions): Promise<void>;
  /** Has a member take a snapshot now. */
  takeSnapshot(options: CallOptions): Promise<SnapshotOffer>;
  /**
   * The state of every member that answers, at `revision` where the kind keeps them (null: the newest that all of them
   * have).
   * @throws {RefusedError} `compacted`.
   */
  stateHashes?(revision: number | null, options: CallOptions): Promise<StateHash[]>;
  /**
   * Whether a caller under this id, which no present member has, is turned away by the leader; null where that
   * cannot be tried from here.
   */
  refusesMember?(id: MemberId, options: CallOptions): Promise<boolean | null>;
  /** How long the process of a member has been running; null if it does not say. Left out where no member does. */
  uptimeMs?(member: LiveMember, options: CallOptions): Promise<number | null>;
  /** Left out where members do not tell, or switch on features one by one. */
  features?(options: CallOptions): Promise<FeatureLevel[]>;
  /** Left out where members switch on by themselves what a new version brings. */
  raising?(): FeatureRaising;
  /** What the members raise an alarm about, one sentence each. */
  alarms?(options: CallOptions): Promise<string[]>;
  /** Left out where the cluster tells only its index. */
  contents?(options: CallOptions): Promise<Contents>;
  /** Left out where the members look after their room themselves. */
  maintenance?(): Maintenance;
  /** Whether it knows its clients as users: asked as nobody. Left out where there are none. */
  hasUsers?(options: CallOptions): Promise<boolean>;
  /** The key-value service it runs. @throws {UsageError} When it runs another one. */
  kv(): KvAccess;
  close(): Promise<void>;
}
