import type { Product, ProductFamily, Store } from '../product.ts';
import { traits } from './store.ts';

const store: Store = {
  name: 'native',
  traits,
};

const product: Product = {
  name: 'native',
  title: 'the embedded engine',
  connect: async (connection) => (await import('./live/native-cluster.ts')).openNativeCluster(connection),
};

export const embedded: ProductFamily = { stores: [store], products: [product] };
