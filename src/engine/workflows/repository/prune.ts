import { RefusedError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { Progress } from '../../model/reading.ts';
import { inParallel } from '../../system/parallel.ts';
import {
  type Backup,
  listSegments,
  readExistingCatalog,
  readRecords,
  recordName,
  REQUESTS_AT_ONCE,
  SNAPSHOTS,
  timeInName,
} from './catalog.ts';
import { UNFINISHED } from './directory-store.ts';
import { chooseBackups } from './fetch.ts';
import { isHeld, readLease } from './lease.ts';
import type { ListedObject, ObjectStore } from './object-store.ts';
import { checkStoredSnapshot, findDamage } from './verify.ts';

/** An upload that has no record after this long was interrupted. */
const ABANDONED_MS = 86_400_000;

export interface PruneOptions {
  /** The number of intact snapshots to keep. */
  readonly keep: number | undefined;
  /** Every moment in this period stays restorable. */
  readonly keepWithinMs: number | undefined;
  readonly act: boolean;
  readonly progress?: Progress;
}

/** Why a snapshot stays. A damaged one stays until it is older than all that are kept. */
export type KeepReason = 'count' | 'age' | 'newest-restore' | 'shipper' | 'damaged';

export interface PruneReport {
  readonly snapshots: { object: string; takenAt: string; index: number; keptFor: KeepReason | null }[];
  readonly removed: { objects: number; bytes: number };
  readonly findings: Finding[];
}

/**
 * Removes the snapshots that no rule keeps, and the log that only they need. Records go first, so an interrupted run
 * leaves nothing that seems restorable and is not.
 * @throws {RefusedError} `no-good-backup`.
 */
export async function prune(store: ObjectStore, options: PruneOptions): Promise<PruneReport> {
  const catalog = await readExistingCatalog(store);
  const { backups } = catalog;
  const findings = [...catalog.findings];
  const kept = await chooseKept(store, backups, options, findings);
  const dropped = backups.filter((backup) => !kept.has(backup)).map(({ record }) => record);

  const firstNeeded = new Map([...catalog.ends.keys()].map((history) => [history, Infinity]));
  const keepFrom = (history: string | null, index: number): void => {
    if (history !== null) firstNeeded.set(history, Math.min(firstNeeded.get(history) ?? 0, index));
  };
  for (const { history, record } of kept.keys()) keepFrom(history, record.index);
  // A shipper may have begun a history after the records were first read.
  const { records, findings: unreadable } = await readRecords(store);
  for (const { object, history } of records)
    if (!backups.some(({ record }) => record.object === object)) keepFrom(history, 0);
  const hasUnknownRecord = unreadable.some(({ file }) => file?.endsWith('.json'));

  async function* garbage(): AsyncGenerator<ListedObject> {
    for (const { object, bytes } of dropped) yield { name: object, bytes };
    // Nothing shows what a damaged record needs.
    if (hasUnknownRecord) return;
    const abandonedAt = Date.now() - ABANDONED_MS;
    const known = new Set(records.map(({ object }) => object));
    for await (const object of store.list(SNAPSHOTS))
      if (
        /-[0-9a-f]{8}\.snap(?:\.age)?$/.test(object.name) &&
        !known.has(object.name) &&
        timeInName(object.name) < abandonedAt
      )
        yield object;
    for await (const object of store.list(UNFINISHED))
      if (Number(/\/(\d{13})-/.exec(object.name)?.[1]) < abandonedAt) yield object;
    // The segment that ends at a snapshot stays, because a shipper recognises its member's log by it.
    for await (const segment of listSegments(store))
      if (segment.tip.index < (firstNeeded.get(segment.history) ?? 0)) yield segment;
  }
  if (options.act) for (const record of dropped.toReversed()) await store.remove([recordName(record)]);
  const removed = { objects: 0, bytes: 0 };
  const remove = async ({ name, bytes }: ListedObject): Promise<number> => {
    if (options.act) await store.remove([name]);
    return bytes;
  };
  for await (const bytes of inParallel(garbage(), REQUESTS_AT_ONCE, remove)) {
    removed.objects++;
    removed.bytes += bytes;
  }
  const snapshots = backups.map((backup) => {
    const { object, takenAt, index } = backup.record;
    return { object, takenAt, index, keptFor: kept.get(backup) ?? null };
  });
  return { snapshots, removed, findings };
}

/** A snapshot was decoded completely before it was stored, so it is good as long as it has the same checksum. */
async function chooseKept(store: ObjectStore, backups: readonly Backup[], options: PruneOptions, findings: Finding[]) {
  const kept = new Map<Backup, KeepReason>();
  const checked = new Set<Backup>();
  async function keepFirst(count: number, candidates: readonly Backup[], reason: KeepReason): Promise<number> {
    let found = 0;
    for (const backup of candidates) {
      if (found === count) break;
      const { record } = backup;
      const damage = checked.has(backup)
        ? []
        : await findDamage(record.object, checkStoredSnapshot(store, record, options));
      checked.add(backup);
      if (!findings.some(({ file }) => file === record.object)) findings.push(...damage);
      kept.set(backup, damage.length > 0 ? 'damaged' : (kept.get(backup) ?? reason));
      if (kept.get(backup) !== 'damaged') found++;
    }
    return found;
  }
  await keepFirst(options.keep ?? 0, backups, 'count');
  if (options.keepWithinMs !== undefined) {
    const sinceMs = Date.now() - options.keepWithinMs;
    for (const backup of backups)
      if (Date.parse(backup.record.takenAt) >= sinceMs && !kept.has(backup)) kept.set(backup, 'age');
    // The beginning of the period is restored from the last snapshot before it.
    await keepFirst(
      1,
      chooseBackups(backups, { beforeMs: sinceMs }).filter(({ lastMs }) => lastMs >= sinceMs),
      'age',
    );
  }
  if ((await keepFirst(1, chooseBackups(backups, {}), 'newest-restore')) === 0)
    throw new RefusedError(
      'no-good-backup',
      `no snapshot in ${store.location} is intact`,
      'Nothing was removed. Take a new one with snapshot save --repo',
    );
  await keepFirst(
    1,
    chooseBackups(
      backups.filter((backup) => kept.get(backup) !== 'damaged'),
      {},
    ),
    'newest-restore',
  );
  const lease = await readLease(store);
  if (lease !== null && isHeld(lease))
    await keepFirst(
      1,
      backups.filter(({ history }) => history !== null),
      'shipper',
    );
  return kept;
}
