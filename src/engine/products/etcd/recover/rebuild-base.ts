import path from 'node:path';
import type { SourceDirectory } from '../../../disk/recovery-target.ts';
import { RefusedError, CorruptDataError } from '../../../errors.ts';
import type { Finding } from '../../../model/finding.ts';
import type { MemberReading } from '../../../model/reading.ts';
import type { LogIndex, MemberId } from '../../../model/raft.ts';
import { FileSource } from '../../../system/file-source.ts';
import { readBackend } from '../disk/backend.ts';
import type { EtcdDb } from '../disk/db/index.ts';
import type { MemberParts } from '../disk/member-parts.ts';
import { isV2 } from '../disk/member-writes.ts';
import { readParts } from '../disk/reader.ts';
import { decodeEtcdEntry } from '../disk/requests.ts';
import type { SnapFile } from '../disk/snap-file.ts';
import { holdsV2Keys } from '../write/v2-store.ts';
import { filesIn } from './data-directory.ts';
import type { PageFault } from '../../../formats/bbolt/check.ts';
import { readBolt } from '../../../formats/bbolt/file.ts';
import { EntryHeader, SERVER_MAX_RECORD_BYTES } from '../disk/wal-frame.ts';
import { walkWal } from '../disk/wal-scan.ts';

/**
 * The page faults that do no harm. A rebuild makes the server recompute the freelist. If the db is kept as it is, a
 * wrong freelist would make the server overwrite pages that are in use.
 */
const HARMLESS: Readonly<Record<'kept' | 'rebuilt', ReadonlySet<PageFault>>> = {
  kept: new Set(['leak']),
  rebuilt: new Set(['freelist', 'free-pages', 'leak']),
};

/**
 * Returns why the member's db cannot be kept or rebuilt, as `use` requests, or null if it can. The whole file is read,
 * because a server would crash when it reached a bad page, and lose everything that it had accepted until then.
 */
export function dbFault(source: SourceDirectory, parts: MemberParts, use: 'kept' | 'rebuilt'): string | null {
  const [{ dataDir, reading }, { backend }] = [source, parts];
  if (backend.db === null || backend.name === null || backend.problem !== null)
    return backend.problem ?? 'there is no db';
  const foreign = reading.findings.find(({ rule }) => rule === 'db-of-other-cluster');
  // A db with a wrong value is still the best there is, unless the log can replace it.
  const differs = reading.findings.find(({ rule }) => rule === 'db-differs-from-log');
  const isLogWhole = parts.log.survey.forcedCutEnd === 0 && whyIncomplete(source, parts) === null;
  if (differs !== undefined && isLogWhole) return differs.message;
  // The check of the pages does not look into the rows.
  const row = reading.findings.find(({ rule }) => rule === 'db-page-bad' || rule === 'db-revision-gap');
  const inRow = row === undefined ? null : `its db is damaged (${row.message})`;
  return foreign?.message ?? findPageDamage(dataDir, backend.name, use) ?? inRow;
}

/** Checks only the pages of a db below the data directory. */
function findPageDamage(dataDir: string, name: string, use: 'kept' | 'rebuilt'): string | null {
  try {
    const problems = readBolt(path.join(dataDir, name), name, (bolt) => bolt.checkPages());
    const bad = problems.find(({ fault }) => !HARMLESS[use].has(fault));
    return bad === undefined ? null : `its db is damaged (${bad.problem})`;
  } catch (error) {
    if (error instanceof CorruptDataError) return `its db is damaged (${error.problem})`;
    throw error;
  }
}

/** Since 3.5.5, etcd reads records of any size. The data does not show which 3.5 release wrote it. */
const LAST_MINOR_WITH_LIMIT = 5;

export interface OversizedEntry {
  index: LogIndex;
  bytes: number;
}

/**
 * The last entry that etcd wrote but cannot read again, if any. Releases before 3.5.5 exit with "wal: max entry size
 * limit exceeded", wherever in the log such an entry is.
 * @see etcd v3.4.23, wal/decoder.go (decodeRecord)
 */
export function lastOversized({ directory, log }: MemberParts, minor: number): OversizedEntry | null {
  if (minor > LAST_MINOR_WITH_LIMIT) return null;
  let found: OversizedEntry | null = null;
  const header = new EntryHeader();
  for (const { damage, frame } of walkWal(directory.segments, { ends: log.ends })) {
    if (damage || frame.bodyTo - frame.bodyFrom < SERVER_MAX_RECORD_BYTES || !header.read(frame)) continue;
    found = { index: header.index, bytes: header.dataTo - header.dataFrom };
  }
  return found;
}

type BaseContent = Pick<EtcdDb, 'revision' | 'compactRevision' | 'term' | 'clusterVersion' | 'alarms'> &
  Partial<Pick<EtcdDb, 'authEnabled'>>;

/** The state on which the new log and snapshot are based. Paths are relative to the data directory. */
export interface RebuildBase {
  /** The db that is kept. If it is null, an empty one is created and the log fills it. */
  db: string | null;
  content: BaseContent | null;
  /** Set if the db is made by a salvage, so that no file shows it. */
  isKubernetes?: boolean;
  /** The last entry that the db has applied. */
  applied: LogIndex;
  /** The index of the new snapshot, which is at most `applied`. The entries after it are kept. */
  index: LogIndex;
  /** The `.snap` file whose v2 keys are kept; null if there are none. */
  store: string | null;
  notes: string[];
}

/** A db that a salvage is going to write. */
export type GivenBase = Required<Pick<RebuildBase, 'db' | 'content' | 'applied' | 'isKubernetes'>>;

/** Releases up to this one serve the v2 API if it is enabled. */
const LAST_MINOR_WITH_V2 = 5;
const LAST_MINOR_WITH_V2_AS_USUAL = 3;

/**
 * Chooses the base of a rebuild. The first choice is the member's db. The second is an empty db, if the log still
 * begins at entry 1. The third is a db that a leader sent and that the member had not yet installed.
 * @throws {RefusedError} `db-unusable` if none of them can be used.
 */
export function rebuildBase(
  source: SourceDirectory,
  parts: MemberParts,
  minor: number,
  oversized: OversizedEntry | null,
  given?: GivenBase,
): RebuildBase {
  if (given !== undefined)
    return { ...given, ...withV2Keys(source, parts, { applied: given.applied, minor, oversized }) };
  const { startable } = source.reading.report;
  const { db, name } = parts.backend;
  const applied = db?.consistentIndex ?? 0;
  refuseReplacedLog(source, parts);
  const fault = dbFault(source, parts, 'rebuilt') ?? (applied === 0 ? 'its db has applied nothing' : null);
  if (fault === null && db !== null && logContinuesFrom(parts, applied))
    return { db: name, content: db, applied, ...withV2Keys(source, parts, { applied, minor, oversized }) };
  const incomplete = whyIncomplete(source, parts);
  if (incomplete === null) return fromFirstEntry(source, parts);
  const received = receivedDb(source, parts);
  if (received !== null) {
    const note =
      `The db is taken from ${received.db}, which a leader had sent: ` +
      `${fault ?? 'the own one does not join the log'}.`;
    const { notes, ...rest } = withV2Keys(source, parts, { applied: received.applied, minor, oversized });
    return { ...received, ...rest, notes: [note, ...notes] };
  }
  const gap = startable.ok
    ? `its db ends at entry ${applied}, and the log does not continue from there`
    : startable.reason;
  throw new RefusedError(
    'db-unusable',
    `${fault ?? gap}, and the log cannot replace it: ${incomplete}`,
    'The keys are stored only in the db. Choose another member as the source, or restore a snapshot file with snapshot restore',
  );
}

/** If the end of a log is lost, entries may reappear that a later leader had replaced. They must not replace the db. */
function refuseReplacedLog({ reading }: SourceDirectory, { backend: { db }, log }: MemberParts): void {
  if (db?.members.some(({ id }) => id === reading.report.memberId) !== true) return;
  const applied = db.consistentIndex ?? 0;
  const logged = log.survey.run.termAt(applied);
  if (logged === null || logged >= (db.term ?? 0)) return;
  throw new RefusedError(
    'db-unusable',
    `its db has applied entry ${db.term}/${applied}, and its log holds only the older entry ${logged}/${applied}`,
    'The db is newer than the log. Choose another member as the source, or give member/snap/db to snapshot restore',
  );
}

const DB_DAMAGE = new Set([
  'db-unreadable',
  'db-truncated',
  'db-page-bad',
  'db-value-bad',
  'db-check',
  'db-revision-gap',
  'db-differs-from-log',
]);

/** The findings about damage inside the db. */
export function listDbErrors({ findings }: MemberReading): Finding[] {
  return findings.filter(({ rule, severity }) => severity === 'error' && DB_DAMAGE.has(rule));
}

/** Whether a rebuild would refuse the member's db or keep its wrong rows, because the log cannot replace it. */
export function needsSalvage(source: SourceDirectory): boolean {
  const { report } = source.reading;
  const errors = listDbErrors(source.reading);
  if (report.memberId === null || (report.startable.ok && errors.length === 0)) return false;
  if (source.reading.findings.some(({ rule }) => rule === 'db-of-other-cluster')) return false;
  const parts = readParts(source.dataDir, { depth: 'log' });
  if (parts.directory.shape !== 'member' || whyIncomplete(source, parts) === null) return false;
  if (!report.startable.ok || errors.some(({ rule }) => rule === 'db-differs-from-log')) return true;
  return dbFault(source, parts, 'rebuilt') !== null && receivedDb(source, parts) === null;
}

/** Whether the log has no gap after the last entry that a db has applied. An empty log has none. */
function logContinuesFrom({ log: { survey } }: MemberParts, applied: LogIndex): boolean {
  return survey.run.isEmpty || survey.run.first <= applied + 1;
}

/** Why the log cannot replace the db; null if it holds everything that the cluster ever wrote. */
function whyIncomplete({ reading }: SourceDirectory, { directory, log: { survey } }: MemberParts): string | null {
  const { run } = survey;
  if (directory.segments.length === 0 || run.isEmpty) return 'it is empty';
  if (directory.segments[0]?.firstIndex !== 0 || run.first !== 1)
    return `it begins with entry ${run.first}, not the first one`;
  if (survey.metadataConflict) return 'its segments name different members or clusters';
  if (survey.termFall) return `the term falls at entry ${survey.termFall.index}`;
  // A restore puts the keys into the db, and begins the log with the members followed by a snapshot.
  let members = 0;
  while (survey.confChanges[members]?.index === members + 1) members++;
  if (reading.report.restored === true || (members > 0 && survey.snapshots.some(({ index }) => index === members)))
    return 'the member was begun from a snapshot file, whose keys are not in the log';
  return null;
}

/** Starts from an empty db, to which the server applies the whole log at its next start. */
function fromFirstEntry({ reading }: SourceDirectory, parts: MemberParts): RebuildBase {
  const isForeign = reading.findings.some(({ rule }) => rule === 'db-of-other-cluster');
  const lost = isForeign ? 0 : (parts.backend.db?.consistentIndex ?? 0) - parts.log.survey.run.last;
  const notes = [
    'The db is rebuilt as well: the log holds every entry from the first one on, and etcd ' +
      'applies them all at its next start.',
  ];
  if (lost > 0) notes.push(`The old db had applied ${lost} entries more than the log holds: they are lost.`);
  if (parts.log.survey.forcedCutEnd > 0)
    notes.push('A forced start has cut entries from this log. If the old db had applied them, their writes are lost.');
  return { db: null, content: null, applied: 1, index: 1, store: null, notes };
}

/** The newest intact `<index>.snap.db` from which the log continues. */
function receivedDb(
  { dataDir, reading }: SourceDirectory,
  parts: MemberParts,
): { db: string; applied: LogIndex; content: EtcdDb } | null {
  const { snapDir, snapPrefix } = parts.directory;
  if (snapDir === null) return null;
  const files = filesIn(dataDir, snapPrefix.replace(/\/$/, '')).filter(({ name }) => name.endsWith('.snap.db'));
  for (const { path: name } of files.reverse()) {
    const backend = readBackend({ path: path.join(dataDir, name), name }, { depth: 'log' });
    const applied = backend.db?.consistentIndex ?? 0;
    if (backend.db === null || applied === 0 || !logContinuesFrom(parts, applied)) continue;
    const members = backend.db.members.map(({ id }) => id);
    if (!mayBelongToCluster(reading, members) || findPageDamage(dataDir, name, 'rebuilt') !== null) continue;
    return { db: name, applied, content: backend.db };
  }
  return null;
}

/**
 * The v2 keys are not in the db, but in the newest `.snap` and the entries after it. If there are any, the new snapshot
 * keeps them and is placed before those entries. A start then applies the entries as usual, and skips what the db
 * already has.
 */
function withV2Keys(
  { reading, dataDir }: SourceDirectory,
  { snaps, usable, log: { survey } }: MemberParts,
  { applied, minor, oversized }: { applied: LogIndex; minor: number; oversized: OversizedEntry | null },
): Pick<RebuildBase, 'index' | 'store' | 'notes'> {
  if (minor > LAST_MINOR_WITH_V2) return { index: applied, store: null, notes: [] };
  const { run } = survey;
  // Prefer a snapshot that the log names, because the directory may also hold files of another cluster.
  const snap = [...usable, ...snaps].find(
    ({ position, problem, confState }) =>
      problem === null && position.index <= applied && mayBelongToCluster(reading, confState?.voters ?? []),
  );
  const from = snap?.position.index ?? 0;
  const hasKeys = snap !== undefined && holdsKeys(dataDir, snap);
  const write = firstV2Write(reading, from + 1, applied);
  const store = hasKeys ? (snap?.file ?? null) : null;
  // The entries between the old snapshot and the new one are dropped. If possible, none of them should be a write.
  const least = Math.max(from, 1, run.isEmpty || run.last < applied ? applied : run.first - 1);
  const behindOversized = oversized !== null && oversized.index <= applied ? oversized.index : 0;
  const index = write === null ? applied : Math.min(applied, Math.max(least, write - 1, behindOversized));
  const isUnread = run.isEmpty || run.first > from + 1;
  const isBlind = isUnread && index > from && (snap === undefined || minor <= LAST_MINOR_WITH_V2_AS_USUAL);
  if (!hasKeys && write === null) return { index, store, notes: isBlind ? [V2_UNKNOWN] : [] };
  return { index, store, notes: [`Keys of the v2 API are taken over${describeV2Loss(from, index, write, isUnread)}.`] };
}

/**
 * Says what is lost with the entries between the old snapshot at `from` and the new one at `index`.
 * @param write The first entry after `from` that writes a v2 key.
 */
function describeV2Loss(from: LogIndex, index: LogIndex, write: LogIndex | null, isUnread: boolean): string {
  if (write !== null && index >= write)
    return ` as of entry ${from}: what was written to them up to entry ${index} is lost`;
  if (isUnread && index > from)
    return ` as of entry ${from}: entries up to ${index} cannot be read, and what they wrote to them is lost`;
  return '';
}

/** True if one of the members is known here, or if either side lists no members to compare. */
function mayBelongToCluster({ report, configurations }: MemberReading, members: readonly MemberId[]): boolean {
  const known = new Set([
    report.memberId,
    ...configurations.flatMap(({ voters, learners }) => [...voters, ...learners]),
  ]);
  return members.length === 0 || known.size <= 1 || members.some((id) => known.has(id));
}

const V2_UNKNOWN =
  'Keys of the v2 API, where that was used, are lost: they were in snapshots and entries that ' +
  'cannot be read. Those of v3 are in the db.';

function holdsKeys(dataDir: string, { file }: SnapFile): boolean {
  using source = FileSource.open(path.join(dataDir, file), file);
  return holdsV2Keys(source);
}

const WRITES = new Set(['v2 PUT', 'v2 POST', 'v2 DELETE']);

/** The first entry in the range that writes a v2 key, user or role. The cluster's own writes do not count. */
function firstV2Write(reading: MemberReading, from: LogIndex, to: LogIndex): LogIndex | null {
  if (from > to) return null;
  for (const record of reading.records({ from, to })) {
    if (record.type !== 'entry' || record.kind !== 'command' || !isV2(record.data, 0, record.data.length)) continue;
    const { op, key } = decodeEtcdEntry(record);
    if (WRITES.has(op) && key !== null && !key.startsWith('/0')) return record.index;
  }
  return null;
}
