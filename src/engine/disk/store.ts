/** The facts in which stores differ, for the code that compares and judges members. */
export interface StoreTraits {
  /** The state machine numbers its changes with revisions, which clients see. */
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
  /** A membership change takes effect as soon as it is in the log, before it is committed. */
  readonly appliesMembershipOnAppend: boolean;
  /** A snapshot lists exactly the members at its index, and none that were removed before. */
  readonly hasExactSnapshotMembers: boolean;
  /** `recover plan --new-address` can change the addresses of the members. */
  readonly canChangeAddresses: boolean;
  /**
   * What is still useful of a member that cannot be started:
   * - `state-file`: its database, if that was read to the last key, is a snapshot that can be restored.
   * - `snapshot-file`: a snapshot file can be restored, unless the reader reports a `salvage`.
   * - `snapshot-as-source`: a recovery can start from its newest verified snapshot.
   */
  readonly lastResort: 'state-file' | 'snapshot-file' | 'snapshot-as-source' | null;
}
