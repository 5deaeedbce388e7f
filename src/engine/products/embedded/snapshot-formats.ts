import type { StoreSnapshots } from '../../disk/snapshots/reader.ts';

export const snapshots: StoreSnapshots = {
  formats: { native: { product: 'native', isKeptByServer: true } },
  schedule: () => ({ kept: 2, entries: 8192 }),
  timeInName: () => null,
  loadReader: async () => (await import('./snapshot.ts')).nativeSnapshotReader,
};
