import type { StoreReading, StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: false, // its revision is that of the newest live key, so it falls when that key is deleted
  alwaysSavesCommitIndex: false,
  hasEntryTimes: true,
  hasChainedChecksums: true,
  hasEntriesInFileOrder: false,
  hasHexIds: false,
  lowersUuidsIn: [],
  appliesMembershipOnAppend: false,
  hasExactSnapshotMembers: true,
  canChangeAddresses: false,
  firstSharedIndex: () => 1,
  isStateUnread: ({ state }) => state !== null && state.keys === null,
  lastResort: 'snapshot-file',
};

export const reading: StoreReading = {
  title: 'raft-inspector members: raft/ and state/ (LMDB environments), snapshots/',
  logTitle: 'native',
  looksFor: [
    'raft/data.mdb with our format record',
    'snapshots/ and state/ beside it',
    'data.mdb of a raft/ directory alone',
  ],
  mainFiles: [/^raft\/data\.mdb$/],
  findingEffects: {},
  loadReader: async () => (await import('./disk/reader.ts')).nativeReader,
  loadDecoders: async () => (await import('./disk/kv-commands.ts')).nativeDecoders,
};
