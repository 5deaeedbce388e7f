import type { StoreReading, StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: false,
  alwaysSavesCommitIndex: false,
  hasEntryTimes: true,
  hasChainedChecksums: true,
  hasEntriesInFileOrder: false,
  hasHexIds: false,
  lowersUuidsIn: [],
  appliesMembershipOnAppend: false,
  hasExactSnapshotMembers: true,
  canChangeAddresses: false,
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
