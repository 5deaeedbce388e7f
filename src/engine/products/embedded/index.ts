import type { Product, ProductFamily, Store } from '../product.ts';
import { client } from './client.ts';
import { membership } from './membership.ts';
import { drill, server } from './server-driver.ts';
import { upgrade } from './upgrade.ts';
import { health } from './health.ts';
import { productRecovery, storeRecovery } from './recovery.ts';
import { host } from './host.ts';
import { snapshots } from './snapshot-formats.ts';
import { reading, traits } from './store.ts';

const store: Store = {
  name: 'native',
  traits,
  reading,
  snapshots,
  recovery: storeRecovery,
};

const product: Product = {
  name: 'native',
  title: 'the embedded engine',
  client,
  membership,
  upgrade,
  health,
  server,
  drill,
  recovery: productRecovery,
  connect: async (connection) => (await import('./live/native-cluster.ts')).openNativeCluster(connection),
};

export const embedded: ProductFamily = { stores: [store], products: [product], host };
