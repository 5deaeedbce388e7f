import type { Finding } from '../model/finding.ts';
import type { ReadOptions, ReplicatedEntry } from '../model/reading.ts';
import type { SnapshotFileReport, SnapshotNeed } from '../model/snapshot-file.ts';
import type { LogIndex, LogPosition } from '../model/raft.ts';
import type { RemoteFiles } from './live-files.ts';
import type { Sameness } from './snapshots/origin.ts';

/** The entries that directly follow a snapshot, without a gap. */
export interface ReplayedLog {
  readonly last: LogPosition;
  /** Reads them again on each call. */
  entries(): Iterable<ReplicatedEntry>;
}

/** The server's program on one of the cluster's own machines. */
export interface RemoteProgram {
  readonly host: string;
  /** Whether it runs in the container of a running server. Otherwise it starts in the copied directory. */
  readonly isContained: boolean;
  /**
   * Lets the program work on a copy of a directory until it ends by itself, and returns the end of its output. The
   * local file `result` is then replaced by that of the copy.
   */
  run(job: RemoteJob): Promise<string>;
}

export interface RemoteJob {
  readonly directory: string;
  readonly result: string;
  /** Is called first, with the path at which the program will find the directory. Returns the program's arguments. */
  readonly prepare: (place: string) => string[];
  readonly timeoutMs: number;
}

/** Returns a program whose version fits, or else what each host has said. */
export type FindRemoteProgram = (
  fits: (version: string) => boolean,
) => Promise<(RemoteProgram & { readonly version: string }) | { readonly reasons: readonly string[] }>;

/** The finding that says which host applies a log. */
export const REPLAYED_ON_HOST = 'replayed-on-host';

export interface ReplayJob {
  /** The unpacked snapshot. Null stands for the empty state of a new cluster. */
  readonly base: { readonly file: string; readonly report: SnapshotFileReport } | null;
  readonly log: ReplayedLog;
  /** An empty directory, which the caller removes. */
  readonly scratch: string;
  /** The value of `--binary`. */
  readonly binary: string | undefined;
  /** Is used if no program was named, and this machine has none that fits. */
  readonly findRemote?: FindRemoteProgram | undefined;
  /** Keeps the old versions of keys, where that cannot change the outcome of an entry. */
  readonly keepsHistory?: boolean;
}

/** The log of a running member. */
export interface LogTail {
  /** Whether the store has no checksums, so that a read that overlaps a write can go unnoticed. */
  readonly isUnchecked: boolean;
  /**
   * Yields the entries from `from` on, committed or not, and ends at the first one that cannot be read. It may also end
   * after `to`. The data of an entry is valid only until the next one is asked for.
   */
  entries(from: LogIndex, to: LogIndex): Iterable<ReplicatedEntry> | AsyncIterable<ReplicatedEntry>;
  /** The last applied entry according to the files, for a server that does not report its term. */
  readApplied?(): Promise<LogPosition | null>;
}

/** The directories of a member, as its settings name them. */
export interface MemberPlace {
  readonly dataDir: string;
  readonly walDir: string | null;
}

/** A change of the keys that unseal the data. */
export interface KeyChange {
  readonly from: LogIndex;
  /** Its last entry. Null if the entries end before that, where no key opens the data. */
  to: LogIndex | null;
  /** When it began, in RFC 3339, if the log shows that. */
  readonly at: string | null;
  /** What unseals the data after it. Null if the entries show no new keys. */
  needs: SnapshotNeed | null;
}

/** A write that no restore brings back. It is `hidden` if the servers do not list what it has written. */
export type OmittedWrite = 'listed' | 'hidden';

/** How a product's log is applied to a snapshot, and how it is followed. */
export interface ReplayRules {
  /** Whether one call of a client can be several entries. */
  readonly splitsCalls: boolean;
  /** Whether a restore into a running cluster leaves exactly one index out of the log. */
  readonly skipsIndexAtRestore: boolean;
  /** When an entry was written, in milliseconds, if it shows that. */
  readTime(entry: ReplicatedEntry): number | null;
  /** Whether a backup needs a new snapshot after this entry, because a replay cannot be relied on to cross it. */
  needsSnapshot(entry: ReplicatedEntry): boolean;
  /** Whether the tool cannot tell what an entry does. The answer of `needsSnapshot` is then unknown, and not "no". */
  isUndecodable(entry: ReplicatedEntry): boolean;
  /** Absent if a backup holds everything. */
  readonly findOmittedWrite?: (entry: ReplicatedEntry) => OmittedWrite | null;
  /** Null if the product has no seal. */
  readonly listKeyChanges: ((entries: Iterable<ReplicatedEntry>) => KeyChange[]) | null;
  /** The form that a command has in the log of a restored member. Null if a restore changes no command. */
  readonly toRestoredCommand: ((command: Uint8Array) => Uint8Array) | null;
  /** Compares the content of a snapshot with the entries that led to it. Null if the product offers no way to. */
  readonly compareWithLog: ((file: string, entries: Iterable<ReplicatedEntry>) => Sameness) | null;
  /** Returns warnings about the job. @throws {RefusedError} If it cannot be done. */
  review(job: Omit<ReplayJob, 'scratch'>, overrides: readonly string[]): Promise<Finding[]>;
  /**
   * Lets a scratch server apply the log, and returns the path of a snapshot of the result. If this is null, the entries
   * become the log of the restored member, whose server applies them when it starts.
   */
  readonly apply: ((job: ReplayJob) => Promise<string>) | null;
  openTail(directory: string, options: ReadOptions): LogTail;
  /** Follows the log of a member on another machine. Null if that cannot be done for this product. */
  readonly openRemoteTail: ((files: RemoteFiles, place: MemberPlace) => LogTail) | null;
}

/** The leader's clock, for the stores that record it. */
export function readAppendTime({ appendedAt }: ReplicatedEntry): number | null {
  return appendedAt === undefined ? null : Date.parse(appendedAt);
}
