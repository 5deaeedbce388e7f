import type { StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: true,
  alwaysSavesCommitIndex: true,
  hasEntryTimes: false,
  hasChainedChecksums: false,
  hasEntriesInFileOrder: true,
  hasHexIds: true,
  appliesMembershipOnAppend: false,
  hasExactSnapshotMembers: false,
  canChangeAddresses: false,
  lastResort: 'state-file',
};
