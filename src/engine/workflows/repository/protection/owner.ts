import { findKnownRecord, hasKnownIds, haveOtherIds } from '../history/kinship.ts';
import type { Catalog } from '../history/types.ts';
import { type BackedUpCluster, STATUS_MS } from '../source.ts';

/** Whether the newest backups are of this cluster. Null if there are none, or if its servers show too little. */
export async function isOwnBackup(cluster: BackedUpCluster, catalog: Catalog): Promise<boolean | null> {
  const known = findKnownRecord(catalog);
  if (known === undefined) return null;
  if (cluster.kind !== known.product) return false;
  const [listed, states] = await Promise.all([
    cluster.readMembers(),
    Promise.all(cluster.endpoints.map((endpoint) => cluster.ask(endpoint, STATUS_MS))),
  ]);
  const ids = states.flatMap(({ clusterId }) => clusterId ?? []);
  const own = {
    product: cluster.kind,
    clusterId: ids.find((id) => id === known.clusterId) ?? ids[0] ?? null,
    members: [...listed.map(({ id }) => id), ...states.flatMap(({ memberId }) => memberId ?? [])],
  };
  if (hasKnownIds(catalog, own)) return true;
  return own.members.length > 0 || haveOtherIds(own, known) ? false : null;
}
