import { UsageError } from '../../errors.ts';
import type { ClusterKind, LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';

function openHashicorp(kind: 'consul' | 'nomad' | 'vault') {
  return async (connection: Connection): Promise<LiveCluster> =>
    (await import('../../products/hashicorp/live/hashicorp-cluster.ts')).openHashicorpCluster(kind, connection);
}

/** Every kind of running cluster and how it is opened; its library is loaded only when it is meant. */
const KINDS: Readonly<Record<ClusterKind, (connection: Connection) => Promise<LiveCluster>>> = {
  etcd: async (connection) => (await import('../../products/etcd/live/etcd-cluster.ts')).openEtcdCluster(connection),
  consul: openHashicorp('consul'),
  nomad: openHashicorp('nomad'),
  vault: openHashicorp('vault'),
  native: async (connection) =>
    (await import('../../products/embedded/live/native-cluster.ts')).openNativeCluster(connection),
};

export const CLUSTER_KINDS = Object.keys(KINDS) as readonly ClusterKind[];

/** Opens a running cluster. Nothing is asked of it yet. @throws {UsageError} For a kind that no adapter speaks. */
export async function openLiveCluster(kind: ClusterKind, connection: Connection): Promise<LiveCluster> {
  const open = KINDS[kind];
  if (open === undefined)
    throw new UsageError(
      `no adapter speaks to clusters of kind ${String(kind)}`,
      `Known kinds: ${CLUSTER_KINDS.join(', ')}`,
    );
  return open(connection);
}
