import type { Signature } from '../../formats/archives/signature.ts';
import type { MakeRoom } from '../../formats/archives/unpack.ts';
import type { Finding } from '../../model/finding.ts';
import type { Increments } from '../../model/increments.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { Progress } from '../../model/reading.ts';
import type { Keyring } from '../../model/keyring.ts';
import type { FileSource } from '../../system/file-source.ts';
import type { StateCopy } from '../../system/state-copy.ts';
import type { Verified } from './check-list.ts';

/** The snapshots of a store, as far as they are described without loading their reader. */
export interface StoreSnapshots {
  /** The formats that its reader reports, by the name in `snapshot verify --json`. */
  readonly formats: Readonly<Record<string, SnapshotFormat>>;
  /** Set if `snapshot restore` has to be given the id and the address of the restored server. */
  readonly restoreNeedsIdentity?: true;
  /** How many snapshots a server keeps, and after how many entries it takes the next one, by default. */
  schedule(software: MemberReport['software']): { readonly kept: number; readonly entries: number };
  /** The time that a server wrote into the name of a snapshot (RFC 3339), or null. */
  timeInName(name: string): string | null;
  loadReader(): Promise<SnapshotReader>;
}

interface SnapshotFormat {
  /** The product that writes it, or null if several do. */
  readonly product: string | null;
  /** Servers keep it in their data directory, so there may be a log to compare it with. */
  readonly isKeptByServer: boolean;
}

/** Finds and verifies the snapshots of a family of products. */
export interface SnapshotReader {
  readonly files: readonly SnapshotFileType[];
  /** The folders below a data directory that are searched for backup files. */
  readonly folders: readonly string[];
  /** The snapshots that a server wrote in or below `directory`, newest first. Unfinished ones become findings. */
  find(directory: string, findings: Finding[]): SnapshotLocation[];
  /** Verifies a snapshot that is itself a tar archive. Null if the products write none. */
  readonly verifyArchive: SnapshotFileType['verify'] | null;
  /**
   * Notes the stamp in the first bytes of a download, as far as the format does not say that by itself. Returns null for
   * other formats, and is null if there is never anything to note.
   */
  readonly stampHead: ((head: Buffer, stamp: Stamp) => StampedHead | null) | null;
  /** The incremental backups beside a snapshot that hold later changes. Null if no such backups are known. */
  readonly findIncrements: ((file: string, snapshot: SnapshotFileReport) => Increments | null) | null;
}

/** What only the program that takes a snapshot knows. */
export interface Stamp {
  readonly takenAt: Date;
  /** Whether it may lack acknowledged writes. */
  readonly isUnconfirmed: boolean;
}

export interface StampedHead {
  /** These replace as many bytes at the start of the file. */
  readonly bytes: Buffer;
  readonly holdsTime: boolean;
  /** Whether the file ends in the SHA-256 of all before it, which has to be renewed. */
  readonly endsInSha256: boolean;
}

/** `certain` if no other format can look like this, `likely` if one could, null if it does not match. */
export type Match = 'certain' | 'likely' | null;

/** A kind of snapshot that consists of one file. */
export interface SnapshotFileType {
  /** The format to report for a file that cannot be read. */
  readonly format: string;
  /** Set if it holds only changes, and is restored by another tool. */
  readonly isIncrement?: true;
  matchContent(source: FileSource, signature: Signature): Match;
  /** Asked when no content matches. A file with a `certain` name is verified anyway, to locate the damage. */
  matchName(name: string): Match;
  /** Whether such a file is a backup, and not a file that a member runs on. */
  isBackup(name: string): boolean;
  verify(source: FileSource, path: string, options: VerifyOptions): Verified | Promise<Verified>;
}

export interface SnapshotLocation {
  readonly path: string;
  /** The path relative to what the operator named. */
  readonly name: string;
  /** Set if the snapshot is a directory. The format of a file is told from its content. */
  readonly verifyDirectory?: (path: string, name: string, options: VerifyOptions) => Verified;
  /** The names of its files, if it is a backup that somebody has unpacked. Other backups may lie beside it. */
  readonly looseFiles?: readonly string[];
}

/** `count` steps over the content; `restore` also decodes all of it, as a restore would. */
export type ContentDepth = 'count' | 'restore';

/** Receives the records of a snapshot in order. A record replaces an earlier one with the same type and key. */
export interface RecordSink {
  put(type: string, key: string, value: Uint8Array): void;
  delete(type: string, key: string): void;
}

export interface VerifyOptions {
  progress?: Progress;
  /** For encrypted snapshots of the embedded engine. */
  keys?: Keyring;
  /** The default is `count`. */
  depth?: ContentDepth;
  /** Set by a caller that reads the content itself. A reader may then check only the checksum. */
  skipsContent?: boolean;
  /** Receives every record, at depth `restore` only. */
  records?: RecordSink | undefined;
  /** Whether to also find out which cluster the snapshot came from, which takes longer. */
  readsOrigin?: boolean;
  /** Whether to report incremental backups too. Without it, they are passed over in a directory, and refused alone. */
  listsIncrements?: boolean;
  /** Whether to count what fills the snapshot, by prefix. */
  countsUsage?: boolean;
  /** Gets the state as it is hashed, from a reader whose restore uses those bytes as they are. */
  stateCopy?: StateCopy | undefined;
  /** Provides space for unpacking. Without it, a packed snapshot is reported as unverifiable. */
  makeRoom?: MakeRoom;
}
