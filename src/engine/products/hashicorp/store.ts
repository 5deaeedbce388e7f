import type { StoreReading, StoreTraits } from '../../disk/store.ts';
import type { FindingEffects } from '../../model/assessment.ts';

export const traits: StoreTraits = {
  hasRevisions: false,
  alwaysSavesCommitIndex: false,
  hasEntryTimes: true,
  hasChainedChecksums: false,
  hasEntriesInFileOrder: true,
  hasHexIds: false,
  lowersUuidsIn: ['consul', 'nomad'], // `setupNodeID` in their agents
  hasRandomIdsIn: ['consul', 'nomad'],
  appliesMembershipOnAppend: true,
  hasExactSnapshotMembers: true,
  canChangeAddresses: true,
  // A Vault node that joins starts its own log with the current members, and the leader never replaces that entry.
  firstSharedIndex: (software) => (software?.name === 'vault' ? 2 : 1),
  isStateUnread: ({ software, state, appliedIndex }) =>
    software?.name === 'vault' && state === null && appliedIndex !== null,
  lastResort: 'snapshot-as-source',
};

export const findingEffects: FindingEffects = {
  'log-missing': {
    isNotWhole: true,
    whyNotCounted: 'its log is lost: what it acknowledged after its snapshot is not on it',
  },
  'log-older-than-snapshot': {
    isNotWhole: true,
    whyNotCounted: 'its log is an older copy: what it acknowledged after its snapshot is not on it',
  },
  'bolt-commit-lost': { whyNotCounted: 'its newest entries are lost with a page of its log' },
  'vault-state-missing': { isStateLost: true, namesWayOut: true },
  'vault-state-unreadable': { isStateLost: true, namesWayOut: true },
  'vault-state-damaged': { isStateLost: true, namesWayOut: true },
  'vault-state-differs': { isStateLost: true, namesWayOut: true },
  'vault-state-older': { isStateLost: true, namesWayOut: true },
  'node-id-missing': { isNotWhole: true },
};

const loadDecoders: StoreReading['loadDecoders'] = async () => (await import('./disk/commands.ts')).hashicorpDecoders;

export const boltdbReading: StoreReading = {
  title:
    'hashicorp/raft on raft-boltdb (Consul, Nomad, Vault, rqlite): raft.db, or raft-log.db and raft-stable.db, and file snapshots',
  logTitle: 'raft-boltdb',
  looksFor: [
    'raft.db',
    'raft-log.db',
    'raft-stable.db',
    'raft/raft.db',
    'server/raft/raft.db',
    'a Bolt file with the buckets logs and conf',
  ],
  // Vault opens its state before its log.
  mainFiles: [/^vault\.db$/, /(?:^|\/)raft-log\.db$/, /(?:^|\/)raft\.db$/, /^[^/]+\.db$/],
  findingEffects,
  loadReader: async () => (await import('./disk/raft-boltdb/reader.ts')).raftBoltdbReader,
  loadDecoders,
};

export const walReading: StoreReading = {
  title: 'hashicorp/raft on raft-wal (Consul, Nomad, Vault): wal/ with wal-meta.db and segments, and file snapshots',
  logTitle: 'raft-wal',
  looksFor: ['wal/wal-meta.db', 'wal/<base index>-<id>.wal', 'raft/wal/', 'server/raft/wal/'],
  mainFiles: [/^vault\.db$/, /(?:^|\/)wal-meta\.db$/],
  findingEffects,
  loadReader: async () => (await import('./disk/raft-wal/reader.ts')).raftWalReader,
  loadDecoders,
};
