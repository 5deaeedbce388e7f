import type { StoreReading, StoreTraits } from '../../disk/store.ts';

export const traits: StoreTraits = {
  hasRevisions: true,
  alwaysSavesCommitIndex: true,
  hasEntryTimes: false,
  hasChainedChecksums: false,
  hasEntriesInFileOrder: true,
  hasHexIds: true,
  lowersUuidsIn: [],
  appliesMembershipOnAppend: false,
  hasExactSnapshotMembers: false,
  canChangeAddresses: false,
  firstSharedIndex: () => 1,
  isStateUnread: ({ state }) => state !== null && state.hash === null,
  lastResort: 'state-file',
};

export const reading: StoreReading = {
  title: 'etcd 3.3 to 3.6: write-ahead log, .snap files, db (bbolt)',
  logTitle: 'etcd WAL',
  looksFor: ['member/wal/*.wal', 'member/snap/db', 'wal/*.wal beside data/member/snap', '<seq>-<index>.wal', 'db'],
  mainFiles: [/(?:^|\/)snap\/db$/],
  findingEffects: {
    'wal-end-missing': { whyNotCounted: 'its newest log segment is full, and the next one is missing' },
    'db-page-bad': { isStateLost: true },
    'db-unreadable': { isStateLost: true },
    'wal-repaired': { whyNotCounted: 'etcd cut intact entries off its log' },
  },
  loadReader: async () => (await import('./disk/reader.ts')).etcdReader,
  async loadDecoders() {
    const { decodeEtcdEntry } = await import('./disk/requests.ts');
    return { byName: { etcd: decodeEtcdEntry }, forMember: () => decodeEtcdEntry };
  },
};
