import type { RuleId } from '../../errors.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { KeySource } from '../../model/keyring.ts';
import type { SnapshotFileReport, SnapshotNeed } from '../../model/snapshot-file.ts';
import type { Isolation } from '../../model/verify-report.ts';
import type { CallOptions, ClusterKind, LiveCluster } from '../cluster.ts';
import type { Connection } from '../connection.ts';
import type { AskedProgram, Guard, Launch, StartedServer, Tool } from './child-server.ts';

/** The rule that keeps a server sealed where it cannot be cut off from the network. */
export const NOT_ISOLATED = 'not-isolated';

/** The operator's choices for the server of a rehearsal. */
export interface RehearsalServerOptions {
  readonly program: Tool['program'];
  /** The server's program. By default it is taken from the driver's variable, and then from PATH. */
  readonly binary?: string | undefined;
  /** For the embedded engine: the module that creates a service's own state machine. */
  readonly machineModule?: string | undefined;
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** How long the server may take to start. The default can depend on the size of the data. */
  readonly startMs?: number | undefined;
  /** Needed to read and write if authentication is enabled in the data. */
  readonly user?: Connection['user'] | undefined;
  /** Asked only by a product whose tokens cannot be turned off. */
  readonly token?: ((kind: ClusterKind) => string | null) | undefined;
  /** The source of the keys for an encrypted member. */
  readonly encryption?: KeySource | undefined;
  /** The operator's command that unseals a server. Neither it nor its output may be shown or stored. */
  readonly unsealCommand?: string | undefined;
  /** If set, the operator unseals the server by hand, and is shown how. */
  readonly askToUnseal?: ((step: { readonly text: string; readonly command: string }) => void) | undefined;
  readonly overrides?: readonly string[] | undefined;
}

/** Keeps the server of a rehearsal from reaching anything else. */
export interface Isolator {
  readonly isolation: Isolation;
  /** Whether the server sees only the files of its confinement. */
  readonly isConfined: boolean;
  /** Set if it has no namespace. Its driver then has to configure it accordingly. */
  readonly guard: Guard | null;
  readonly launch: Launch;
}

/** A disposable data directory of a cluster of one, which was recovered or restored. */
export interface ServerCopy extends RehearsalServerOptions {
  readonly directory: string;
  /** Holds `directory`, and takes the other files of the server. The caller removes it. */
  readonly scratch: string;
  readonly member: {
    readonly id: string | null;
    readonly name: string | null;
    readonly clusterId: string | null;
    readonly generation: number | null;
  };
  /** Set in a preview of a restore, whose `directory` does not exist yet. It is what the snapshot needs. */
  readonly needs?: readonly SnapshotNeed[];
  /** The quota of the operator's server, if it is known. */
  readonly quotaBytes?: number | undefined;
  /** Set if the server runs on another machine, which gets a copy of `scratch` at the same path when it is launched. */
  readonly elsewhere?: { readonly program: AskedProgram; readonly isolator: Isolator };
}

export interface Rehearsable {
  /** The name and version of the server, such as `etcd 3.4.23`. */
  readonly software: string;
  /** Set if it is known beforehand that the server will start, but not serve. */
  readonly whyNotServing?: string;
  /** Starts the server and connects to it. The connection must reach no other address. @throws {UnprovenError} */
  start(): Promise<RunningCopy>;
}

export interface NotRehearsable {
  readonly why: string;
}

export interface RunningCopy {
  readonly server: StartedServer;
  readonly cluster: LiveCluster;
  readonly isolation: Isolation;
  readonly guard: Guard | null;
  /** Absent if the server asks its clients for none. */
  readonly credentials?: Pick<Connection, 'user' | 'token'>;
  /** Null if the server serves as soon as it has started. */
  readonly seal: {
    /** What the server has shown while it is still sealed. */
    readonly check: CheckLine;
    /** Resolves once the server serves. @throws {UnprovenError} @throws {KeysRejectedError} */
    unseal(): Promise<string>;
  } | null;
  /** Writes something, reads it back and deletes it. Null if the cluster has keys to do that with. */
  readonly checkWrite: ((options: CallOptions) => Promise<CheckLine>) | null;
}

/** The rehearsal cannot go any further, for a reason that says nothing against the data. */
export class UnprovenError extends Error {
  /** @param rule Refuses a command that needs the copy to serve. */
  constructor(
    message: string,
    readonly rule: Extract<RuleId, 'no-copy' | 'copy-sealed' | 'not-isolated'> = 'no-copy',
  ) {
    super(message);
  }
}

/** The server is still sealed after the operator's command. The keys, the command or the data may be at fault. */
export class KeysRejectedError extends UnprovenError {}

/** A snapshot and the directory that it was restored to. */
export interface RestoredCopy extends ServerCopy {
  readonly snapshot: SnapshotFileReport;
  /** Passes on the records of the snapshot, or of another snapshot file. @throws {CheckFailedError} If it is damaged. */
  readRecords(onRecord: (type: string, key: string, value: Uint8Array) => void, file?: string): Promise<void>;
}

/** How the state of a restored server is compared with its snapshot. */
export interface BackupRules {
  /** The peer address of the restored server. Nothing listens there, and a cluster of one never dials itself. */
  readonly address: string;
  /** Runs before the server starts, and may change the copy. Returns what the rehearsal will leave untested. */
  prepare(copy: RestoredCopy): Promise<string[]>;
  /** Compares the files before the server starts, for a state that cannot be compared afterwards. */
  checkFiles?(copy: RestoredCopy): Promise<CheckLine[]>;
  /** Runs before anything is written to the server. */
  checkState(copy: RestoredCopy, running: RunningCopy, options: CallOptions): Promise<CheckLine[]>;
}

export const UNUSED_ADDRESS = '127.0.0.1:1';
