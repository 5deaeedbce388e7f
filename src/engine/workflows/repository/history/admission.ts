// Decides whether a repository takes a new snapshot.
//
// The newest timeline is what a restore uses, and prune removes the older ones in time. The snapshot of another cluster,
// or of one that has lost its data, must therefore never be stored unless the operator has overridden the guard.
import type { Descent } from '../descent.ts';
import {
  findDescents,
  findKnownRecord,
  findNamingDescents,
  hasIdsOf,
  hasKnownData,
  hasKnownIds,
  mayBeRefused,
} from './kinship.ts';
import { type Observed, type Placement, placeSnapshot } from './placement.ts';
import type { Catalog } from './types.ts';

export interface Rejected {
  /** A `namesake` has the ids of the backups or of a record, and not their state. It could pass for that cluster later. */
  readonly verdict: 'stranger' | 'namesake';
}

export interface Admitted {
  readonly verdict: 'admitted';
  readonly placement: Placement;
  /** If the cluster does not show its id, a snapshot inherits that of the backups that it continues. */
  readonly clusterId: string | null;
  /** Whether it ends a standing refusal. A snapshot that could not be placed proves nothing about the cluster. */
  readonly liftsRefusal: boolean;
}

/**
 * @param descents The records of descent that were read before the snapshot was taken.
 * @param isGuarded False with `--override other-cluster`.
 */
export function judgeSnapshot(
  catalog: Catalog,
  observed: Observed,
  descents: readonly Descent[],
  isGuarded: boolean,
): Admitted | Rejected {
  const known = findKnownRecord(catalog);
  const isNamesake = hasKnownIds(catalog, observed);
  const index = Math.max(observed.index, observed.applied?.index ?? 0);
  const recorded = findDescents(catalog, descents, { ...observed, index });
  const placement = placeSnapshot(catalog, observed, isKnownToDiffer(catalog, observed, recorded));
  const { relation } = placement;

  const isProven = recorded.length > 0 || hasKnownData(catalog, observed) || (isNamesake && observed.sharesEntries);
  const isAccepted =
    relation === 'unplaced'
      ? isNamesake || catalog.backups.some(({ record }) => hasIdsOf(observed, record))
      : relation !== 'replaces';
  if (isGuarded && !isAccepted && !isProven)
    return {
      verdict: isNamesake || findNamingDescents(catalog, descents, observed).length > 0 ? 'namesake' : 'stranger',
    };

  const inheritedId = relation === 'continues' ? known?.clusterId : null;
  return {
    verdict: 'admitted',
    placement,
    clusterId: observed.clusterId ?? inheritedId ?? null,
    liftsRefusal: catalog.refusal !== null && relation !== 'unplaced',
  };
}

/** Whether a cluster does not continue the backups, whatever its position. Only the entries of its log outweigh that. */
function isKnownToDiffer(catalog: Catalog, observed: Observed, recorded: readonly Descent[]): boolean {
  if (observed.sharesEntries && !observed.hasDiverged) return false;
  const { refusal } = catalog;
  if (refusal !== null && mayBeRefused(refusal, observed)) return true;
  if (recorded.some(({ leavesEntries }) => leavesEntries)) return true;
  return !hasKnownIds(catalog, observed);
}
