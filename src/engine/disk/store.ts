import type { FindingEffects } from '../model/assessment.ts';
import type { MemberReport } from '../model/member-report.ts';
import type { EntryDecoder, StoreReader } from '../model/reading.ts';

/** How the data directory of a member is recognised, read and judged. */
export interface StoreReading {
  /** The products, versions and files that can be read, for `inspect stores`. */
  readonly title: string;
  /** The name of the log format, for the last line of `inspect log`. */
  readonly logTitle: string;
  /** The files by which the reader recognises a directory, for `inspect stores`. */
  readonly looksFor: readonly string[];
  /** Paths of the database file that a server opens first, the most likely one first. */
  readonly mainFiles: readonly RegExp[];
  readonly findingEffects: FindingEffects;
  loadReader(): Promise<StoreReader>;
  loadDecoders(): Promise<EntryDecoders>;
}

export interface EntryDecoders {
  /** The decoders that `--decode` accepts by name. */
  readonly byName: Readonly<Record<string, EntryDecoder>>;
  /** The decoder to use without `--decode`. */
  forMember(member: Pick<MemberReport, 'software' | 'machine'>): EntryDecoder;
}

/** The facts in which stores differ, for the code that compares and judges members. */
export interface StoreTraits {
  /** The state machine has a revision that clients see. It never falls, and one entry raises it by at most one. */
  readonly hasRevisions: boolean;
  /** Every member saves its commit index as it runs, so a missing one means that nothing was committed or read. */
  readonly alwaysSavesCommitIndex: boolean;
  /** Entries can carry the time at which the leader appended them. */
  readonly hasEntryTimes: boolean;
  /** Each entry carries a hash over all entries before it, so equal entries can have different bytes. */
  readonly hasChainedChecksums: boolean;
  /** Within a file, later entries are read from higher offsets. If not, `--at-byte` has to walk the whole log. */
  readonly hasEntriesInFileOrder: boolean;
  /** Member and cluster ids are hexadecimal numbers, which can be written in either case and with `0x`. */
  readonly hasHexIds: boolean;
  /** The programs, by `software.name`, that convert a UUID to lower case when they use it as their id. */
  readonly lowersUuidsIn: readonly string[];
  /** The programs, by `software.name`, whose servers draw their ids at random, so that no two clusters share one. */
  readonly hasRandomIdsIn: readonly string[];
  /** A membership change takes effect as soon as it is in the log, before it is committed. */
  readonly appliesMembershipOnAppend: boolean;
  /** A snapshot lists exactly the members at its index, and none that were removed before. */
  readonly hasExactSnapshotMembers: boolean;
  /** `recover plan --new-address` can change the addresses of the members. */
  readonly canChangeAddresses: boolean;
  /** The entries before this index are not replicated. Each member writes its own, so they are never compared. */
  firstSharedIndex(software: MemberReport['software']): number;
  /** Whether a report shows that the state file exists and that its content was not read. */
  isStateUnread(report: MemberReport): boolean;
  /**
   * What is still useful of a member that cannot be started:
   * - `state-file`: its database, if that was read to the last key, is a snapshot that can be restored.
   * - `snapshot-file`: a snapshot file can be restored, unless the reader reports a `salvage`.
   * - `snapshot-as-source`: a recovery can start from its newest verified snapshot.
   */
  readonly lastResort: 'state-file' | 'snapshot-file' | 'snapshot-as-source' | null;
}
