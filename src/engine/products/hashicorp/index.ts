import type { Product, ProductFamily, Store } from '../product.ts';
import { client, OPENBAO } from './client.ts';
import { membership } from './membership.ts';
import { drill, serverDriver } from './server-driver.ts';
import { upgrade } from './upgrade.ts';
import { healthRules } from './health.ts';
import { productRecovery, storeRecovery } from './recovery.ts';
import { host } from './host.ts';
import { snapshots } from './snapshot-formats.ts';
import { boltdbReading, traits, walReading } from './store.ts';
import type { HashicorpKind } from './live/api.ts';

function store(name: 'raft-boltdb' | 'raft-wal', reading: Store['reading']): Store {
  return {
    name,
    traits,
    reading,
    snapshots,
    recovery: storeRecovery,
  };
}

function product(name: HashicorpKind, title: string): Product {
  return {
    name,
    title,
    forks: name === 'vault' ? [OPENBAO] : [],
    client: client[name],
    membership: membership[name],
    loadJoinRules: async () => (await import('./join.ts')).joinRules[name],
    upgrade: upgrade[name],
    health: healthRules(name, title),
    server: serverDriver(name),
    drill: drill[name],
    recovery: productRecovery(name),
    data: {
      loadKeyRules: name === 'consul' ? async () => (await import('./data/keys.ts')).consulKeyRules : null,
      loadReplayRules: async () => (await import('./data/replay.ts')).replayRules(name),
      openStatusReader: async (connection) =>
        (await import('./live/status-reader.ts')).openStatusReader(name, connection),
      readClock: async (...asked) => (await import('./live/status-reader.ts')).readClock(name, ...asked),
      clusterIdFrom: name === 'vault' ? 'data' : 'settings',
      logIn:
        name === 'vault'
          ? async (connection, login) => (await import('./live/vault-token.ts')).logIn(connection, login)
          : null,
    },
    connect: async (connection) => (await import('./live/hashicorp-cluster.ts')).openHashicorpCluster(name, connection),
  };
}

export const hashicorp: ProductFamily = {
  // raft-boltdb comes first, because a server that has both stores uses raft.db.
  stores: [store('raft-boltdb', boltdbReading), store('raft-wal', walReading)],
  products: [product('consul', 'Consul'), product('nomad', 'Nomad'), product('vault', 'Vault')],
  host,
};
