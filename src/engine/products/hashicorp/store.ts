import type { StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: false,
  alwaysSavesCommitIndex: false,
  hasEntryTimes: true,
  hasChainedChecksums: false,
  hasEntriesInFileOrder: true,
  hasHexIds: false,
  appliesMembershipOnAppend: true,
  hasExactSnapshotMembers: true,
  canChangeAddresses: true,
  lastResort: 'snapshot-as-source',
};
