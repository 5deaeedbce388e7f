import type { CallTime } from '../../model/calls.ts';
import type { LogIndex, MemberId } from '../../model/raft.ts';
import type { DrillKeyStore } from '../cluster.ts';
import type { StartedServer, Tool } from './child-server.ts';
import type { BackupRules, NotRehearsable, Rehearsable, ServerCopy } from './rehearsal.ts';
import type { BenchSettings } from '../../model/bench-record.ts';

/** The default timeout of a call in a benchmark. */
export const CALL_MS = 10_000;
export const START_MS = 60_000;

export type ReadConsistency = 'linearizable' | 'stale';

/** The certificates for mutual TLS among a benchmark's members on 127.0.0.1, and with their client, as PEM. */
export type BenchTls = Readonly<Record<'member' | 'client', Readonly<Record<'ca' | 'certificate' | 'key', string>>>>;

/**
 * Starts a cluster that is configured for this benchmark in an empty directory, which the caller removes. The embedded
 * engine always uses mutual TLS, and another product only if it gets `tls`.
 */
export type StartBench = (directory: string, settings: BenchSettings, tls?: BenchTls) => Promise<BenchCluster>;

/** Real servers on loopback and one client, started for a measurement. Members are numbered from 0. */
export interface BenchCluster {
  readonly software: string;
  readonly pids: readonly number[];
  /** The calls that the snapshot benchmark makes. Null if the servers do not support them. */
  readonly snapshotClient: SnapshotClient | null;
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

/**
 * Starts real servers of a product for rehearsals, drills and benchmarks. The servers listen on loopback only, and must
 * never dial an address that they find in their data.
 */
export interface ServerDriver {
  /** The environment variable that names the server's program. Null if this tool is the server. */
  readonly binaryVariable: string | null;
  /** @param binary The value of `--binary`. */
  isInstalled(binary: string | undefined): Promise<boolean>;
  /** Whether a server serves only after the operator has given it keys. */
  readonly startsSealed?: boolean;
  /** Checks whether a server can be started on a recovered or restored copy. It starts nothing yet. */
  prepareRehearsal(copy: ServerCopy): Promise<Rehearsable | NotRehearsable>;
  /** Absent if a recovery cannot be rehearsed on the host of its data. */
  readonly onHost?: HostRehearsalRules;
  /** Absent if the server of a restored copy can run only on this machine. */
  readonly elsewhere?: {
    /** The names that its program may have. */
    readonly programs: readonly string[];
    /** The memory that it takes for each byte of its state. */
    readonly memoryPerByte: number;
  };
  /** Loads the checks that compare a restored server with its snapshot. */
  loadBackupRules(): Promise<BackupRules>;
  /** Resolves to null if the program is not installed. Null if drills do not start servers through this driver. */
  readonly openDrill: (() => Promise<DrillDriver | null>) | null;
  /** Resolves to null if the program is not installed. Null if the product cannot be benchmarked. */
  readonly openBench: ((tool: Tool) => Promise<StartBench | null>) | null;
}

/** How a script starts the server on the directory `data`, in a network namespace without any interface that is up. */
export interface HostRehearsalRules {
  /** The name of the server's process. */
  readonly processName: string;
  readonly versionFlag: string;
  /** `NAME=value` for each variable of its environment, which holds no others. */
  readonly variables: readonly string[];
  readonly args: readonly string[];
  /** What the server logs once it has committed an entry and serves. */
  readonly servingLine: string;
  /** The line of its log that says why it has ended contains one of these. */
  readonly fatalMarks: readonly string[];
}

/** `fast` has short election timeouts. `calm` suits slow links and busy machines. */
export type DrillTiming = 'fast' | 'calm';

/** Facts that every drill needs, including a drill on the operator's own cluster, which starts no server. */
export interface DrillProfile {
  /** The time that an election may take, for scenarios whose own limit is shorter. */
  readonly electionMs: Readonly<Record<DrillTiming, number>>;
  /**
   * Whether a drill that only stops the operator's members writes keys. If not, its clients only check that the cluster
   * answers. A recovery drill always writes, because it counts the writes that are lost.
   */
  readonly writesKeys: boolean;
  /** Whether clients learn the index or revision of a write. If not, order and repetition cannot be checked. */
  readonly numbersWrites: boolean;
}

/** One server of a drill. Its ports stay the same across restarts. */
export interface DrillMember {
  readonly name: string;
  readonly dataDir: string;
  readonly ports: { readonly client: number; readonly peer: number; readonly gossip: number };
}

/** Why a server of a drill is started, and with which timing. */
export type DrillStart = { readonly timing: DrillTiming } & (
  | { readonly kind: 'bootstrap'; readonly all: readonly DrillMember[] }
  /** `settings` are those that a recovery plan gives for the member. After a restore there are none. */
  | { readonly kind: 'join'; readonly running: readonly DrillMember[]; readonly settings: readonly string[] }
  /** On existing data, which may have been recovered or restored. */
  | { readonly kind: 'restart' }
);

/** The Raft status that a server reports. */
export interface ServerStatus {
  /** Identifies this server in the same form as `leader`. */
  readonly self: string;
  readonly leader: string | null;
  readonly role: 'leader' | 'candidate' | 'follower' | null;
  readonly term: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
}

/** The result of a linearizable read of all keys below a prefix. */
export interface KeyListing {
  /** In the order of their last write. `writes` is above 1 for a key that was written more than once. */
  readonly keys: readonly { readonly key: string; readonly writes: number }[];
  readonly revision: number;
}

/** Only states that have the same `at` can be compared by their hashes. */
export interface MemberState {
  readonly hash: string;
  readonly at: string;
}

/** Starts and queries the servers of one drill. An `endpoint` is the `http://` URL of a member's client port. */
export interface DrillDriver {
  /** The name and version of the servers, such as `etcd 3.4.23`. */
  readonly software: string;
  /** How long a new cluster may take to elect its first leader. */
  readonly firstLeaderMs: number;
  /** The reason why this version cannot add members to a recovered cluster. Null if it can. */
  readonly whyNoGrowth: string | null;
  /** The token of the drill's clients, once the cluster has started. It must not get into a record. */
  token(): string | null;
  /** A member's command line, as the report shows it. */
  commandLine(member: DrillMember, how: DrillStart): readonly string[];
  /** The members of a new cluster are started together, and need not have a leader yet when this resolves. */
  start(member: DrillMember, how: DrillStart): Promise<StartedServer>;
  /** Resolves once a new cluster, which has a leader and all its voters, accepts the drill's writes. */
  prepareKeys(endpoints: readonly string[]): Promise<void>;
  /** Null if the drill's clients write through the product's `LiveCluster`. */
  readonly openKeys: ((endpoints: readonly string[]) => Pick<DrillKeyStore, 'put'>) | null;
  /** Converts the key of a log entry to the key that the client wrote. */
  clientKey(storedKey: string): string;
  /** Whether `snapshot restore` takes the member's name, or the id that `readPlanName` returns. */
  readonly restoresBy: 'name' | 'id';
  /** The address under which the member appears in the cluster's configuration. */
  peerAddress(member: DrillMember): string;
  /** The id by which a recovery plan refers to a member that has run. */
  readPlanName(member: DrillMember): string;
  /** Resolves to null if the server does not answer. */
  status(endpoint: string, member: DrillMember): Promise<ServerStatus | null>;
  /** `endpoints` are those of the running members. The prefix ends with a slash. */
  listKeys(endpoints: readonly string[], prefix: string, timeoutMs: number): Promise<KeyListing>;
  /** Hashes one server's own copy of the keys below a prefix. Null if the servers report a hash, or cannot be asked. */
  readonly hashKeys: ((endpoint: string, prefix: string) => Promise<MemberState>) | null;
  close(): void;
}

/** The calls with which a benchmark times a snapshot. Without a `member`, they go to the leader. */
export interface SnapshotClient {
  takeSnapshot(call: CallTime & { member?: MemberId }): Promise<{ member: MemberId; index: LogIndex }>;
  compact(call: CallTime & { member?: MemberId }): Promise<{ firstIndex: LogIndex }>;
  status(call: CallTime): Promise<{ members: readonly { id: MemberId }[] }>;
}
