import crypto from 'node:crypto';
import { z } from 'zod';
import { UnknownStoreError, UsageError } from '../../errors.ts';
import { type Finding, finding } from '../../model/finding.ts';
import { isRecord, tryParseJson } from '../../model/is-record.ts';
import { parseHostPath } from '../../places/host-path.ts';
import type { LogIndex } from '../../raft/core/types.ts';
import { inParallel } from '../../system/parallel.ts';
import { DirectoryStore } from './directory-store.ts';
import { readLease } from './lease.ts';
import { type ObjectStore, readObject } from './object-store.ts';
import { LOG, parseSegment, type Segment } from './segment.ts';

export const SNAPSHOTS = 'snapshots';
export const FORMAT = 1;
export const REQUESTS_AT_ONCE = 8;
const MAX_RECORD_BYTES = 1 << 20;
/** How far the clocks of a shipper and of a machine that saves snapshots may differ. */
const SKEW_MS = 60_000;
/** A member's log has to agree with the ends of this many segments to continue them. */
const KEPT_TIPS = 4;

const count = z.int().nonnegative();
const RECORD = z.object({
  format: z.literal(FORMAT),
  /** The object with the snapshot, and its size and SHA-256 as it is stored. */
  object: z.string().regex(/^snapshots\/[\w-]+\.snap(?:\.age)?$/),
  bytes: count,
  sha256: z.string(),
  recipients: z.array(z.string()),
  takenAt: z.iso.datetime(),
  product: z.string(),
  clusterId: z.string().nullable(),
  members: z.array(z.string()),
  addresses: z.array(z.string()),
  index: count,
  term: count.nullable(),
  revision: count.nullable(),
  /** Set if a shipper took it, to begin this history. */
  history: z.string().nullable(),
});

/** Describes a stored snapshot. It is written after the snapshot and removed before it. */
export type SnapshotRecord = z.output<typeof RECORD>;

/** A snapshot, and how far the stored log carries it. */
export interface Backup {
  readonly record: SnapshotRecord;
  /** Null if no log is known to continue it. */
  history: string | null;
  /** The last entry that can be restored, and the last time at which the cluster was known to have no later one. */
  lastIndex: LogIndex;
  lastMs: number;
  /** The last entry that was shipped. It is above `lastIndex` if a segment is missing. */
  shippedTo: LogIndex;
  /** The name that precedes the segments that it needs. */
  listAfter: string;
}

export interface Catalog {
  /** The newest first. */
  readonly backups: readonly Backup[];
  /** The last segments of each history. */
  readonly ends: ReadonlyMap<string, readonly Segment[]>;
  readonly findings: readonly Finding[];
}

export async function openRepository(location: string, env = process.env): Promise<ObjectStore> {
  if (location.startsWith('s3://')) return new (await import('./s3-store.ts')).S3Store(location, env);
  if (location !== '' && parseHostPath(location) === null) return new DirectoryStore(location);
  throw new UsageError(
    '--repo takes a directory on this machine, or s3://bucket/prefix',
    'For another S3 server than that of AWS, set AWS_ENDPOINT_URL',
  );
}

export function recordName({ object }: Pick<SnapshotRecord, 'object'>): string {
  return object.replace(/\.snap(?:\.age)?$/, '.json');
}

/** A unique name that sorts by time, such as `20261227T041620123Z-5f3a9c1e`. */
export function nameByTime(atMs: number): string {
  return `${new Date(atMs).toISOString().replaceAll(/[-:.]/g, '')}-${crypto.randomBytes(4).toString('hex')}`;
}

export function timeInName(name: string): number {
  const [, date = '', ...time] = /(\d{8})T(\d\d)(\d\d)(\d\d)(\d{3})Z/.exec(name) ?? [];
  return Date.parse(
    `${date.slice(0, 4)}-${date.slice(4, 6)}-${date.slice(6)}T${time.slice(0, 3).join(':')}.${time[3]}Z`,
  );
}

/** Ends the name of a history. A history outlives the snapshot that began it, so its name has to identify its cluster. */
export function tagCluster({ clusterId, recipients }: Pick<SnapshotRecord, 'clusterId' | 'recipients'>): string {
  return crypto.hash('sha256', JSON.stringify([clusterId, recipients.toSorted()]), 'hex').slice(0, 8);
}

/** The newest first. A record that cannot be read becomes an error finding. */
export async function readRecords(store: ObjectStore): Promise<{ records: SnapshotRecord[]; findings: Finding[] }> {
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of store.list(SNAPSHOTS)) sizes.set(name, bytes);
  const names = [...sizes.keys()].filter((name) => name.endsWith('.json') && !Number.isNaN(timeInName(name)));
  const read = async (name: string) => ({ name, bytes: await readObject(store, name, MAX_RECORD_BYTES) });
  const [records, findings] = [[] as SnapshotRecord[], [] as Finding[]];
  for await (const { name, bytes } of inParallel(names.toReversed(), REQUESTS_AT_ONCE, read)) {
    // It was pruned after the listing.
    if (bytes === null) continue;
    const json = tryParseJson(bytes.toString('utf8'));
    if (isRecord(json) && Number(json['format']) > FORMAT)
      throw new UnknownStoreError(`${store.location} was written by a newer version of this tool`, 'Use that version');
    const record = RECORD.safeParse(json).data;
    if (record === undefined || recordName(record) !== name)
      findings.push(damageFinding(name, 'is not the record of a snapshot'));
    else records.push(record);
    if (record !== undefined && sizes.get(record.object) !== record.bytes)
      findings.push(
        damageFinding(record.object, sizes.has(record.object) ? 'does not have its recorded size' : 'is missing'),
      );
  }
  return { records, findings };
}

export function damageFinding(file: string, message: string): Finding {
  const fix =
    'Take a new snapshot with snapshot save --repo. What does not depend on this object can still be restored';
  return finding('repository-damaged', 'error', message, { file, fix });
}

export async function* listSegments(store: ObjectStore, history?: string, after?: string): AsyncGenerator<Segment> {
  for await (const object of store.list(history === undefined ? LOG : `${LOG}/${history}`, after)) {
    const segment = parseSegment(object);
    if (segment !== null) yield segment;
  }
}

/** Works out what can be restored. It reads only names and records, so it needs no key, and keeps no list of segments. */
export async function readCatalog(store: ObjectStore): Promise<Catalog> {
  // The lease comes first, so that it names nothing that was shipped after the listing.
  const shipped = (await readLease(store))?.shipped;
  const { records, findings } = await readRecords(store);
  const backups = records.map((record): Backup => {
    const { history, index, takenAt } = record;
    return { record, history, lastIndex: index, lastMs: Date.parse(takenAt), shippedTo: index, listAfter: '' };
  });
  const ends = new Map<string, Segment[]>();
  for await (const segment of listSegments(store)) {
    const earlier = ends.get(segment.history) ?? [];
    for (const backup of backups) extend(backup, segment, earlier.at(-1));
    ends.set(segment.history, [...earlier.slice(1 - KEPT_TIPS), segment]);
  }
  for (const backup of backups) {
    const { record, history } = backup;
    const takenMs = Date.parse(record.takenAt);
    // The history must have been alive after the snapshot, or the snapshot may be of a cluster that replaced it.
    if (record.history === null && (ends.get(history ?? '')?.at(-1)?.atMs ?? 0) < takenMs)
      Object.assign(backup, { history: null, lastIndex: record.index, shippedTo: record.index, lastMs: takenMs });
    if (shipped?.history !== backup.history) continue;
    backup.shippedTo = Math.max(backup.shippedTo, shipped.index);
    if (backup.lastIndex >= shipped.index) backup.lastMs = Math.max(backup.lastMs, shipped.completeAtMs);
  }
  const gaps = backups.filter(({ lastIndex, shippedTo }) => lastIndex < shippedTo);
  for (const { history, lastIndex } of new Map(gaps.map((gap) => [`${gap.history} ${gap.lastIndex}`, gap])).values())
    findings.push(damageFinding(`${LOG}/${history}`, `the segment with entry ${lastIndex + 1} is missing`));
  return { backups, ends, findings };
}

function extend(backup: Backup, segment: Segment, previous: Segment | undefined): void {
  const { record } = backup;
  if (segment.tip.index <= record.index) return;
  if (backup.shippedTo === record.index || backup.history !== segment.history) {
    if (record.history === null ? !mayContinue(record, segment, previous) : record.history !== segment.history) return;
    const start = { lastIndex: record.index, shippedTo: record.index, lastMs: Date.parse(record.takenAt) };
    Object.assign(backup, { ...start, history: segment.history, listAfter: previous?.name ?? '' });
  }
  backup.shippedTo = Math.max(backup.shippedTo, segment.tip.index);
  if (segment.first > backup.lastIndex + 1 || segment.tip.index <= backup.lastIndex) return;
  backup.lastIndex = segment.tip.index;
  backup.lastMs = Math.max(backup.lastMs, segment.atMs);
}

/** Whether a snapshot that no shipper took was taken from the cluster of this history, just before this segment ended. */
function mayContinue(record: SnapshotRecord, { history, tip, atMs }: Segment, previous: Segment | undefined): boolean {
  if ((previous?.tip.index ?? 0) > record.index || !history.endsWith(tagCluster(record))) return false;
  const takenMs = Date.parse(record.takenAt);
  const isInTerm = record.term === null || ((previous?.tip.term ?? 0) <= record.term && record.term <= tip.term);
  return isInTerm && timeInName(history) <= takenMs && takenMs <= atMs + SKEW_MS;
}

/** @throws {UnknownStoreError} If the repository holds no snapshot. */
export async function readExistingCatalog(store: ObjectStore): Promise<Catalog> {
  const catalog = await readCatalog(store);
  if (catalog.backups.length > 0) return catalog;
  const [damage] = catalog.findings;
  throw new UnknownStoreError(
    `the repository ${store.location} holds no backup${damage === undefined ? '' : `: ${damage.file} ${damage.message}`}`,
    'Check its name. snapshot save --repo and snapshot follow store backups',
  );
}
