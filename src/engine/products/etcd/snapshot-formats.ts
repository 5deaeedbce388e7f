import type { StoreSnapshots } from '../../disk/snapshots/reader.ts';

export const snapshots: StoreSnapshots = {
  formats: {
    'etcd-db': { product: 'etcd', isKeptByServer: false },
    'etcd-snap': { product: 'etcd', isKeptByServer: true },
  },
  // etcd 3.6 lowered the default of --snapshot-count. The value that a server was started with is not in its data.
  schedule(software) {
    const [major = 0, minor = 0] = (software?.version ?? '').split('.').map(Number);
    return { kept: 2, entries: major > 3 || (major === 3 && minor >= 6) ? 10_000 : 100_000 };
  },
  timeInName: () => null,
  loadReader: async () => (await import('./snapshot/reader.ts')).etcdSnapshotReader,
};
