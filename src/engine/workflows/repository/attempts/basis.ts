// Says whether an earlier proof is still about the present backup.
import crypto from 'node:crypto';
import type { Basis } from '../../../model/proof.ts';
import { PRODUCTS } from '../../../products/index.ts';
import { findNewest } from '../history/target.ts';
import { type Backup, type Catalog, isUsable } from '../history/types.ts';

export async function loadReplayRules({ backups }: Catalog) {
  return PRODUCTS.find(({ name }) => name === backups[0]?.record.product)?.data?.loadReplayRules();
}

/** The backup from which the newest state is restored, or would be if it were intact. */
export function findPresentBackup({ timelines: [newest] }: Catalog): Backup | undefined {
  const backups = newest?.backups ?? [];
  return findNewest(backups.filter(isUsable))[0] ?? backups[0];
}

/** Returns null if the newest timeline has no snapshot. */
export async function findBasis(catalog: Catalog, backup = findPresentBackup(catalog)): Promise<Basis | null> {
  if (backup === undefined) return null;
  const hasSeal = (await loadReplayRules(catalog))?.listKeyChanges != null;
  return {
    clusterId: backup.record.clusterId,
    timeline: backup.timeline,
    recipients: backup.record.recipients.toSorted(),
    seal: hasSeal ? (backup.record.sealId ?? guessSeal(catalog, backup)) : null,
  };
}

/** The last history that a shipper began in a timeline. */
export function findLastHistory({ timelines }: Catalog, timeline: number): string | undefined {
  const histories = timelines.find(({ number }) => number === timeline)?.histories ?? [];
  return histories
    .map(({ history }) => history)
    .sort()
    .at(-1);
}

/** For the records of versions up to 0.4.0. A shipper begins a new history wherever the log changes the seal. */
function guessSeal(catalog: Catalog, { timeline, record }: Backup): string {
  return crypto.hash('sha256', JSON.stringify([findLastHistory(catalog, timeline), record.needs]), 'hex').slice(0, 16);
}

/** Without both ids, only an unbroken timeline shows it. */
export function isSameCluster(a: Basis, b: Basis): boolean {
  return a.clusterId == null || b.clusterId == null ? a.timeline === b.timeline : a.clusterId === b.clusterId;
}

/** Completes "it does not count, because ". Returns null if the proof counts. */
export function findChange(proven: Basis | undefined, present: Basis | null): string | null {
  if (present === null) return 'the repository holds no snapshot of the present cluster';
  if (proven === undefined) return 'nothing shows that it was about the present backup';
  if (proven.timeline !== present.timeline) return 'the cluster has begun another timeline since';
  if (!isSameCluster(proven, present)) return `it is of the cluster ${proven.clusterId}`;
  if (proven.recipients.join() !== present.recipients.join()) return 'the age recipients have changed since';
  return proven.seal === present.seal ? null : 'the keys of the seal may have changed since';
}
