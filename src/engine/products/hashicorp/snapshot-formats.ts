import type { StoreSnapshots } from '../../disk/snapshots/reader.ts';
import { timeInName } from './snapshot/name.ts';

export const snapshots: StoreSnapshots = {
  formats: {
    'consul-archive': { product: 'consul', isKeptByServer: false },
    'nomad-archive': { product: 'nomad', isKeptByServer: false },
    'vault-archive': { product: 'vault', isKeptByServer: false },
    'raft-archive': { product: null, isKeptByServer: false },
    'file-snapshot': { product: null, isKeptByServer: true },
    'vault-state': { product: 'vault', isKeptByServer: true },
    'rqlite-snapshot': { product: null, isKeptByServer: true },
  },
  restoreNeedsIdentity: true,
  schedule: (software) => ({
    // Vault keeps a state file instead of snapshots, and rqlite keeps one full copy and the changes since.
    kept: software?.name === 'vault' || software?.name === 'rqlite' ? 1 : 2,
    entries: 8192, // SnapshotThreshold in hashicorp/raft
  }),
  timeInName,
  loadReader: async () => (await import('./snapshot/reader.ts')).hashicorpSnapshotReader,
};
