import { UnknownStoreError } from '../../errors.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { countsRevisions } from '../../products/index.ts';
import { inParallel } from '../../system/parallel.ts';
import { LogSummary } from './history/logs.ts';
import { buildCatalog } from './history/model.ts';
import type { Catalog, Contents } from './history/types.ts';
import { readLease } from './lease.ts';
import { type ObjectStore, readObject, REQUESTS_AT_ONCE } from './object-store.ts';
import {
  EXPIRED,
  FORMAT,
  MAX_RECORD_BYTES,
  readJson,
  RECORD,
  recordName,
  REFUSAL,
  type SnapshotRecord,
  SNAPSHOTS,
  timeInName,
  withoutSuffix,
} from './record.ts';
import { listSegments } from './segment.ts';

/** Works out what can be restored. It reads only names and records, so it needs no key. */
export async function readCatalog(store: ObjectStore): Promise<Catalog> {
  const read = async (): Promise<Catalog> => buildCatalog(await readContents(store), Date.now());
  const catalog = await read();
  // A listing is not atomic, so a snapshot, a prune or a join that runs at the same time can look like damage.
  return catalog.findings.some(({ severity }) => severity === 'error') ? read() : catalog;
}

/** @throws {UnknownStoreError} If the repository holds no snapshot. */
export async function readExistingCatalog(store: ObjectStore): Promise<Catalog> {
  const catalog = await readCatalog(store);
  if (catalog.backups.length > 0) return catalog;
  const [damage] = catalog.findings;
  throw new UnknownStoreError(
    `the repository ${store.location} holds no backup${damage === undefined ? '' : `: ${damage.file} ${damage.message}`}`,
    catalog.strays.length > 0
      ? 'snapshot restore also takes that file by itself'
      : 'Check its name. snapshot save --repo and snapshot follow store backups',
  );
}

async function readContents(store: ObjectStore): Promise<Contents> {
  // The lease comes first, so that it names nothing that was shipped after the listing.
  const [lease, refusal, journal] = await Promise.all([
    readLease(store),
    readJson(store, REFUSAL),
    readJson(store, EXPIRED),
  ]);
  const expired = journal ?? { snapshots: [], logs: {} };
  const gone = new Set(expired.snapshots);
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of store.list(SNAPSHOTS)) if (!gone.has(withoutSuffix(name))) sizes.set(name, bytes);
  const { records, unreadable } = await readRecords(store, [...sizes.keys()]);
  const summary = new LogSummary(
    records.map(({ index }) => index),
    expired,
  );
  for await (const segment of listSegments(store)) summary.add(segment);
  const hasRevisions = records.some(({ product }) => countsRevisions(product));
  return {
    records,
    unreadable,
    sizes,
    logs: summary.logs,
    shipped: lease?.shipped ?? null,
    refusal,
    expired,
    hasRevisions,
  };
}

async function readRecords(store: ObjectStore, listed: readonly string[]) {
  const names = listed.filter((name) => name.endsWith('.json') && !Number.isNaN(timeInName(name)));
  const read = async (name: string) => ({ name, bytes: await readObject(store, name, MAX_RECORD_BYTES) });
  const [records, unreadable] = [[] as SnapshotRecord[], [] as string[]];
  for await (const { name, bytes } of inParallel(names, REQUESTS_AT_ONCE, read)) {
    // It was pruned after the listing.
    if (bytes === null) continue;
    const json = tryParseJson(bytes.toString('utf8'));
    if (isRecord(json) && Number(json['format']) > FORMAT)
      throw new UnknownStoreError(`${store.location} was written by a newer version of this tool`, 'Use that version');
    const record = RECORD.safeParse(json).data;
    if (record === undefined || recordName(record) !== name) unreadable.push(name);
    else records.push(record);
  }
  return { records, unreadable };
}
