import type { Product, ProductFamily, Store } from '../product.ts';

const store: Store = {
  name: 'etcd',
};

const product: Product = {
  name: 'etcd',
  title: 'etcd',
  connect: async (connection) => (await import('./live/etcd-cluster.ts')).openEtcdCluster(connection),
};

export const etcd: ProductFamily = { stores: [store], products: [product] };
