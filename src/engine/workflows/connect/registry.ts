import type { ClusterKind, LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import { productNamed } from '../../products/index.ts';

export { CLUSTER_KINDS } from '../../products/index.ts';

export function openLiveCluster(kind: ClusterKind, connection: Connection): Promise<LiveCluster> {
  return productNamed(kind).connect(connection);
}
