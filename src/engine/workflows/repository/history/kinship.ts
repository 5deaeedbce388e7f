// Decides whether a cluster is the one in a repository, or comes from it. Its size and its addresses prove nothing.
import { PRODUCTS } from '../../../products/index.ts';
import type { Descent } from '../descent.ts';
import { type Refusal, type SnapshotRecord, tagCluster } from '../record.ts';
import type { Catalog } from './types.ts';

export type Identity = Pick<SnapshotRecord, 'product' | 'clusterId' | 'members'>;
type Position = Pick<SnapshotRecord, 'index' | 'revision'>;

/** The newest record that describes the cluster. */
export function findKnownRecord({ backups }: Pick<Catalog, 'backups'>): SnapshotRecord | undefined {
  return backups.find(({ defect }) => defect !== 'no-record')?.record;
}

export function haveOtherIds(a: Pick<Identity, 'clusterId'>, b: Pick<Identity, 'clusterId'>): boolean {
  return a.clusterId !== null && b.clusterId !== null && a.clusterId !== b.clusterId;
}

function overlap(a: readonly string[], b: readonly string[]): boolean {
  return a.some((each) => b.includes(each));
}

function findIdSource({ product }: Identity) {
  return PRODUCTS.find(({ name }) => name === product)?.data?.clusterIdFrom ?? 'settings';
}

export function hasIdsOf(own: Identity, known: Identity): boolean {
  if (own.product !== known.product || haveOtherIds(own, known)) return false;
  const hasEqualId = own.clusterId !== null && own.clusterId === known.clusterId;
  return overlap(own.members, known.members) || (hasEqualId && findIdSource(own) !== 'settings');
}

/**
 * Whether a cluster has the ids of the newest backups. That does not prove that it holds their data, because servers
 * that have lost their disks can found a cluster with the same ids.
 */
export function hasKnownIds({ timelines: [newest], contents }: Catalog, own: Identity): boolean {
  if (newest === undefined) return false;
  const { shipped, records } = contents;
  const isShipped = newest.histories.some(({ history }) => history === shipped?.history);
  const later = isShipped && shipped?.member !== undefined ? [shipped.member] : [];
  const known = findKnownRecord(newest);
  if (known !== undefined) return hasIdsOf(own, { ...known, members: [...known.members, ...later] });
  // Its records are lost. The name of a history still has a hash of the cluster id and the keys.
  const tags = [
    ...new Set(
      [[], ...records.map(({ recipients }) => recipients)].map((recipients) => tagCluster({ ...own, recipients })),
    ),
  ];
  const isNamed = newest.histories.some(({ history }) => tags.some((tag) => history.endsWith(tag)));
  const hasUniqueId = findIdSource(own) !== 'settings' && own.clusterId !== null;
  return (hasUniqueId && isNamed) || (findIdSource(own) !== 'data' && overlap(own.members, later));
}

/**
 * Whether the cluster's id is a part of its data, and that of the newest backups. A copy on other servers has that id
 * too, so one of the members has to be the same.
 */
export function hasKnownData(catalog: Catalog, own: Identity): boolean {
  const { clusterId = null, members = [] } = findKnownRecord(catalog) ?? {};
  return (
    findIdSource(own) === 'data' && clusterId !== null && own.clusterId === clusterId && overlap(own.members, members)
  );
}

/** Whether a cluster may be the one that was refused. However far that one has come since, it is still refused. */
export function mayBeRefused(refusal: Refusal, own: Pick<Identity, 'clusterId' | 'members'>): boolean {
  const { members = [] } = refusal;
  return !haveOtherIds(own, refusal) && (members.length * own.members.length === 0 || overlap(members, own.members));
}

/** The members of every cluster that the repository holds or that comes from one of those, and the records that say so. */
export function traceDescents({ contents, backups, refusal }: Catalog, descents: readonly Descent[]) {
  const members = new Set([...backups.flatMap(({ record }) => record.members), contents.shipped?.member ?? []].flat());
  const traced = new Set<Descent>();
  // A recovery keeps the data of its source, which may be the refused cluster with the ids of the backups.
  const isOfRefused = ({ kind, from }: Descent): boolean =>
    kind === 'recovery' &&
    refusal !== null &&
    from.index < refusal.index &&
    mayBeRefused(refusal, { clusterId: null, members: from.members });
  const products = [...new Set(contents.records.map(({ product }) => product))];
  const isNext = (descent: Descent): boolean =>
    !traced.has(descent) &&
    !isOfRefused(descent) &&
    products.every((product) => product === descent.product) &&
    descent.from.members.some((id) => members.has(id));
  for (let next = descents.find(isNext); next !== undefined; next = descents.find(isNext)) {
    traced.add(next);
    for (const id of next.to.members) members.add(id);
  }
  return { members: [...members], descents: [...traced] };
}

export function listSettled({ contents }: Catalog): Set<string> {
  return new Set(contents.records.flatMap(({ settles = [] }) => settles));
}

/**
 * The records that can still admit a cluster. A snapshot that was taken after one of them settles it: either the
 * backups have followed that change, or the old cluster has lived on, and the new one is only a copy.
 */
export function listOpenDescents(catalog: Catalog, descents: readonly Descent[]): Descent[] {
  const settled = listSettled(catalog);
  return traceDescents(catalog, descents).descents.filter(({ id }) => !settled.has(id));
}

/** The last rewind of the cluster itself that no snapshot has followed, and that was not undone. */
export function findOpenRewind(catalog: Catalog, descents: readonly Descent[]): Descent | undefined {
  const isUndone = ({ id }: Descent): boolean => descents.some((other) => other.id === `${id}-undone`);
  return listOpenDescents(catalog, descents)
    .filter((each) => each.kind === 'rewind' && each.hasStarted === true && !isUndone(each))
    .toSorted((a, b) => a.id.localeCompare(b.id))
    .at(-1);
}

/** The open records that name a member of this cluster. */
export function findNamingDescents(catalog: Catalog, descents: readonly Descent[], own: Identity): Descent[] {
  return listOpenDescents(catalog, descents).filter(
    ({ product, to }) => product === own.product && overlap(to.members, own.members),
  );
}

/** The open records that lead to this cluster. */
export function findDescents(catalog: Catalog, descents: readonly Descent[], own: Identity & Position): Descent[] {
  // A restore keeps every cluster id that does not come from the members.
  const keepsId = findIdSource(own) === 'members' || catalog.backups.some(({ record }) => !haveOtherIds(own, record));
  const revision = (catalog.contents.hasRevisions ? own.revision : null) ?? Infinity;
  const { refusal } = catalog;
  const passedOver = refusal !== null && mayBeRefused(refusal, own) ? (refusal.passedOver ?? []) : [];
  return findNamingDescents(catalog, descents, own).filter(
    ({ id, to }) => keepsId && !passedOver.includes(id) && own.index >= to.index && revision >= (to.revision ?? 0),
  );
}
