import type { StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: false,
  alwaysSavesCommitIndex: false,
  hasEntryTimes: true,
  hasChainedChecksums: true,
  hasEntriesInFileOrder: false,
  hasHexIds: false,
  appliesMembershipOnAppend: false,
  hasExactSnapshotMembers: true,
  canChangeAddresses: false,
  lastResort: 'snapshot-file',
};
