// Decides whether a repository takes a new snapshot.
//
// The newest timeline is what a restore uses, and prune removes the older ones in time. The snapshot of another cluster,
// or of one that has lost its data, must therefore never be stored unless the operator has overridden the guard.
import type { SnapshotRecord } from '../record.ts';
import { isStranger, type Observed, type Placement, placeSnapshot, seemsEmptied } from './placement.ts';
import type { Catalog, Timeline } from './types.ts';

export type Rejected =
  /** The repository holds the backups of another cluster, which `known` describes. */
  | { readonly verdict: 'stranger'; readonly known: SnapshotRecord }
  /** The cluster would replace the timeline `newest`, and has only a small part of its writes. */
  | { readonly verdict: 'emptied'; readonly newest: Timeline };

export interface Admitted {
  readonly verdict: 'admitted';
  readonly placement: Placement;
  /** If the cluster does not show its id, a snapshot inherits that of the backups that it continues. */
  readonly clusterId: string | null;
  /** Whether it ends a standing refusal. A snapshot that could not be placed proves nothing about the cluster. */
  readonly liftsRefusal: boolean;
}

/** @param isGuarded False with `--override other-cluster`. */
export function judgeSnapshot(catalog: Catalog, observed: Observed, isGuarded: boolean): Admitted | Rejected {
  const known = findKnownRecord(catalog);
  if (isGuarded && known !== undefined && isStranger(observed, known)) return { verdict: 'stranger', known };

  const placement = placeSnapshot(catalog, observed);
  const { relation } = placement;
  const [newest] = catalog.timelines;
  if (isGuarded && newest !== undefined && relation === 'replaces' && seemsEmptied(catalog, newest, observed))
    return { verdict: 'emptied', newest };

  const inheritedId = relation === 'continues' ? known?.clusterId : null;
  return {
    verdict: 'admitted',
    placement,
    clusterId: observed.clusterId ?? inheritedId ?? null,
    liftsRefusal: catalog.refusal !== null && relation !== 'unplaced',
  };
}

/** The newest record that describes the cluster. */
export function findKnownRecord({ backups }: Catalog): SnapshotRecord | undefined {
  return backups.find(({ defect }) => defect !== 'no-record')?.record;
}
