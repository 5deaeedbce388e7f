import { UnknownStoreError } from '../../errors.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { countsRevisions } from '../../products/index.ts';
import { inParallel } from '../../system/parallel.ts';
import { readCleared } from './cleared.ts';
import { readClockNotes } from './clock-notes.ts';
import { type Damage, readDamage } from './damage.ts';
import { FORMAT_MARK } from './format-mark.ts';
import { isExpired, LogSummary } from './history/logs.ts';
import { buildCatalog } from './history/model.ts';
import { type Catalog, type Contents, isThinned } from './history/types.ts';
import { readLease } from './lease.ts';
import { listWholeLog } from './list-log.ts';
import { type ListedObject, type ObjectStore, readObject, RECORDS_AT_ONCE } from './object-store.ts';
import {
  EXPIRED,
  MAX_RECORD_BYTES,
  NEWEST_FORMAT,
  RECORD,
  recordName,
  REFUSAL,
  type SnapshotRecord,
  SNAPSHOTS,
  timeInName,
  withoutSuffix,
} from './record.ts';
import { readReplaceable } from './replaceable.ts';

const ARCHIVED = 'is in an archive class of the bucket, and cannot be read until it is copied out of that';

/**
 * Works out what can be restored. It reads only names and records, so it needs no key.
 * @param damage The objects to do without. By default, they are those that the repository records as damaged.
 */
export async function readCatalog(store: ObjectStore, damage?: Damage): Promise<Catalog> {
  const read = async (isWhole: boolean) => buildCatalog(await readContents(store, damage, isWhole), Date.now());
  const catalog = await read(false);
  // A listing is not atomic, so a snapshot, a prune or a join that runs at the same time can look like damage. And an
  // object that was lost during the last prune may be back.
  return catalog.findings.some(({ severity }) => severity === 'error') ? read(true) : catalog;
}

/** @throws {UnknownStoreError} If the repository holds no snapshot. */
export async function readExistingCatalog(store: ObjectStore, known?: Damage): Promise<Catalog> {
  const catalog = await readCatalog(store, known);
  if (catalog.backups.length > 0) return catalog;
  const [damage] = catalog.findings;
  throw new UnknownStoreError(
    `the repository ${store.location} holds no backup${damage === undefined ? '' : `: ${damage.file} ${damage.message}`}`,
    catalog.strays.length > 0
      ? 'snapshot restore also takes that file by itself'
      : 'Check its name. snapshot save --repo and snapshot follow store backups',
  );
}

/** @param isWhole Also lists the log where the last prune has left nothing. */
async function readContents(store: ObjectStore, given: Damage | undefined, isWhole: boolean): Promise<Contents> {
  // The lease comes first, so that it names nothing that was shipped after the listing.
  const [lease, refusal, journal, cleared, damage] = await Promise.all([
    readLease(store),
    readReplaceable(store, REFUSAL),
    readReplaceable(store, EXPIRED),
    isWhole ? null : readCleared(store),
    given ?? readDamage(store),
  ]);
  const expired = journal ?? { snapshots: [], logs: {} };
  const gone = new Set(expired.snapshots);
  const sizes = new Map<string, number>();
  const damaged = new Map<string, string>();
  const isDamaged = ({ name, isArchived }: ListedObject): boolean => {
    const problem = isArchived === true ? ARCHIVED : damage.get(name);
    if (problem !== undefined) damaged.set(name, problem);
    return problem !== undefined;
  };
  const archived = new Set<string>();
  for await (const object of store.list(SNAPSHOTS)) {
    if (gone.has(withoutSuffix(object.name))) continue;
    sizes.set(object.name, object.bytes);
    if (isDamaged(object) && object.isArchived === true) archived.add(object.name);
  }
  const { records, unreadable } = await readRecords(
    store,
    [...sizes.keys()].filter((name) => !archived.has(name)),
  );
  const summary = new LogSummary(
    records.map(({ index }) => index),
    expired,
    await readClockNotes(store),
  );
  const [firstSnapshot = ''] = sizes.keys();
  const withLog = records.filter((record) => !isThinned({ sizes }, record));
  const listing = listWholeLog(store, {
    after: cleared !== null && cleared.firstSnapshot <= firstSnapshot ? cleared.log : '',
    named: new Set([...withLog, lease?.shipped].flatMap((each) => each?.history ?? [])),
    skip: (segment) => isExpired(segment, expired) || isDamaged(segment),
  });
  for await (const segment of listing) summary.add(segment);
  const hasRevisions = records.some(({ product }) => countsRevisions(product));
  return {
    records,
    unreadable,
    sizes,
    damaged,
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
  for await (const { name, bytes } of inParallel(names, RECORDS_AT_ONCE, read)) {
    // It was pruned after the listing.
    if (bytes === null) continue;
    const json = tryParseJson(bytes.toString('utf8'));
    if (isRecord(json) && Number(json['format']) > NEWEST_FORMAT)
      throw new UnknownStoreError(`${store.location} was written by a newer version of this tool`, 'Use that version');
    if (name === FORMAT_MARK.name) continue;
    const record = RECORD.safeParse(json).data;
    if (record === undefined || recordName(record) !== name) unreadable.push(name);
    else records.push(record);
  }
  return { records, unreadable };
}
