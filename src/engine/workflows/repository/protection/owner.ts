import { isStranger } from '../history/placement.ts';
import type { SnapshotRecord } from '../record.ts';
import { type BackedUpCluster, STATUS_MS } from '../source.ts';

/** Whether a backup is of this cluster. Null if its servers show too little, for want of an answer or of a right. */
export async function isOwnBackup(cluster: BackedUpCluster, known: SnapshotRecord): Promise<boolean | null> {
  if (cluster.kind !== known.product) return false;
  const [addresses, states] = await Promise.all([
    cluster.readAddresses(),
    Promise.all(cluster.endpoints.map((endpoint) => cluster.ask(endpoint, STATUS_MS))),
  ]);
  const ids = states.flatMap(({ clusterId }) => clusterId ?? []);
  const members = states.flatMap(({ memberId }) => memberId ?? []);
  if (known.clusterId !== null && ids.length > 0) {
    // Two installations of one Helm chart have the same addresses.
    if (!ids.includes(known.clusterId)) return false;
    // A server that shows no more than that has a unique id, and not just the name of a datacenter.
    if (members.length === 0) return true;
  }
  if (members.length === 0 && addresses.length === 0) return null;
  return !isStranger({ product: cluster.kind, clusterId: null, members, addresses }, known);
}
