// Refuses a cluster that a repository does not know, and remembers that.
import { RefusedError } from '../../errors.ts';
import { showTime } from '../../model/measure-words.ts';
import type { FoundDescents } from './descent.ts';
import type { Rejected } from './history/admission.ts';
import { REFUSED_CLUSTER } from './history/findings.ts';
import { findKnownRecord, mayBeRefused } from './history/kinship.ts';
import type { Observed } from './history/placement.ts';
import type { Catalog } from './history/types.ts';
import type { ObjectStore } from './object-store.ts';
import { type Refusal, REFUSAL } from './record.ts';
import { writeReplaceable } from './replaceable.ts';

interface Refused {
  readonly verdict: Rejected['verdict'];
  readonly observed: Observed;
  /** Set if it has taken the place of the cluster that a shipper was following. */
  readonly endsShipping: boolean;
}

/**
 * The refusal of a namesake is stored, because it would seem to continue the backups once it has taken enough writes.
 * A command that was only given the wrong repository leaves nothing in it.
 */
export async function refuseCluster(
  store: ObjectStore,
  catalog: Catalog,
  found: FoundDescents,
  { verdict, observed, endsShipping }: Refused,
): Promise<RefusedError> {
  const [newest] = catalog.timelines;
  const standing = catalog.refusal !== null && mayBeRefused(catalog.refusal, observed) ? catalog.refusal : null;
  const known = found.descents.map(({ id }) => id);
  if (standing !== null && known.every((id) => standing.passedOver?.includes(id)))
    return describeRefusal(standing, found);
  if (newest === undefined || (standing === null && verdict === 'stranger' && !endsShipping))
    return describeStranger(store, catalog, found);
  const refusal: Refusal = {
    refusedAt: new Date(Date.now()).toISOString(),
    clusterId: observed.clusterId,
    members: observed.members,
    foundIndex: observed.index,
    timeline: newest.number,
    index: newest.end.index,
    ...standing,
    passedOver: [...new Set([...(standing?.passedOver ?? []), ...known])],
  };
  await writeReplaceable(store, REFUSAL, refusal);
  return describeRefusal(refusal, found);
}

export function describeRefusal({ refusedAt, foundIndex, index }: Refusal, found: FoundDescents): RefusedError {
  return new RefusedError(
    'other-cluster',
    `the cluster does not continue the backups, and no record shows that it was restored from them: at ${showTime(refusedAt)} it was at entry ${foundIndex}, and the repository reaches entry ${index}${listUnusable(found)}`,
    REFUSED_CLUSTER,
  );
}

function describeStranger({ location }: ObjectStore, catalog: Catalog, found: FoundDescents): RefusedError {
  const known = findKnownRecord(catalog);
  const owner =
    known === undefined
      ? 'another cluster'
      : `the ${known.product} cluster ${known.clusterId ?? `of ${known.members.join(', ')}`}`;
  return new RefusedError(
    'other-cluster',
    `${location} holds the backups of ${owner}, and nothing shows that this one comes from it${listUnusable(found)}`,
    `Give each cluster its own repository. ${REFUSED_CLUSTER}`,
  );
}

function listUnusable({ unusable }: FoundDescents): string {
  return unusable.map(({ problem }) => `; ${problem}`).join('');
}
