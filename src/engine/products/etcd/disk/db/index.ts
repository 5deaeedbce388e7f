import { CorruptDataError } from '../../../../errors.ts';
import type { Finding } from '../../../../model/finding.ts';
import type { Progress } from '../../../../model/reading.ts';
import type { PageFault, PageProblem } from '../../../../formats/bbolt/check.ts';
import { BoltFile } from '../../../../formats/bbolt/file.ts';
import type { FileSource } from '../../../../system/file-source.ts';
import { checkBucketShapes } from './bucket-shapes.ts';
import { DamageLog } from './damage-log.ts';
import { currentRevision, readLastRevision, MvccReading, type MvccState, type Compaction } from './mvcc.ts';
import { scanDb, type DbScan, type ScanOptions } from './scan.ts';
import { readSchema, type DbSchema } from './schema.ts';
import { crc32c } from '../../../../system/crc32c.ts';
import { type StoredConfState } from '../raft-messages.ts';

/** The backend of an etcd member (`member/snap/db`), or the image in a snapshot file. */
export interface EtcdDb extends Omit<DbSchema, 'compaction'> {
  bolt: BoltFile;
  /** Current revision; null when the `key` bucket cannot be read. */
  revision: number | null;
  /** -1 for never compacted, as the server reports it. */
  compactRevision: number;
  /** Null at depth `log`, and when damage hides some keys. */
  liveKeys: number | null;
  /** HashKV at `revision`; null as `liveKeys`. Compare only where revision and compactRevision agree. */
  hash: number | null;
  /** Further counts from the pass over an intact file. Null at depth `log`, or if anything was wrong. */
  scan: DbScan | null;
  findings: Finding[];
  /** The first damage that makes the content incomplete. Null if everything that was requested could be read. */
  problem: CorruptDataError | null;
  /** The first fault of each kind from the structural check. Null at depth `log`, which skips that check. */
  faults: PageFaults | null;
}

export type PageFaults = ReadonlyMap<PageFault, PageProblem>;

export interface EtcdDbOptions extends Pick<ScanOptions, 'onRow'> {
  /** `log` skips everything that needs all pages: live keys, the hash and the structural check. */
  depth: 'log' | 'full';
  /** The revision to hash at, for comparing members. It must be between the compaction and the current revision. */
  hashAt?: number;
  progress?: Progress | undefined;
}

/**
 * Reads an etcd backend. Damage inside becomes findings (`db-meta-bad`, `db-truncated`, `db-unreadable`, `db-page-bad`,
 * `db-value-bad`, `db-revision-gap`, `db-check`) and `problem`; what is still readable is given.
 * @throws {CorruptDataError} When both meta pages are bad: then nothing can be found in the file.
 * @throws {UnreadableError} On an I/O error.
 */
export function readEtcdDb(source: FileSource, options: EtcdDbOptions): EtcdDb {
  const bolt = BoltFile.open(source);
  const log = new DamageLog(source.name);
  noteMetas(bolt, log);
  if (!hasBuckets(bolt, log))
    return { bolt, ...NOTHING, findings: log.close(), problem: log.problem, faults: firstOfEach(bolt.checkPages()) };
  const { compaction, ...schema } = readSchema(bolt, log);
  if (options.depth === 'full') checkBucketShapes(bolt, log);
  const scan =
    options.depth === 'full' && options.hashAt === undefined ? scanIfIntact(bolt, compaction, log, options) : null;
  if (scan !== null)
    return { bolt, ...schema, ...scan.mvcc, scan, findings: log.close(), problem: log.problem, faults: new Map() };
  const state = readState(bolt, compaction, log, options);
  const faults = options.depth === 'full' ? noteChecks(bolt, log) : null;
  return { bolt, ...schema, ...state, scan, findings: log.close(), problem: log.problem, faults };
}

const NOTHING: Omit<EtcdDb, 'bolt' | 'findings' | 'problem' | 'faults'> = {
  consistentIndex: null,
  term: null,
  confState: null,
  storageVersion: null,
  members: [],
  removed: [],
  clusterVersion: null,
  downgrade: null,
  alarms: [],
  leases: 0,
  authEnabled: false,
  revision: null,
  compactRevision: -1,
  liveKeys: null,
  hash: null,
  scan: null,
};

function noteMetas(bolt: BoltFile, log: DamageLog): void {
  for (const { page, problem } of bolt.metas) {
    if (problem === null) continue;
    const message = `meta page ${page} is bad (${problem}); the other one, transaction ${bolt.txid}, is used`;
    log.add(
      'db-meta-bad',
      'warn',
      page * bolt.pageSize,
      message,
      'Prefer a member with both meta pages sound; etcd itself starts from the other page',
    );
  }
  if (!bolt.truncated) return;
  const { have, need } = bolt.truncated;
  log.problem = new CorruptDataError(log.file, have, `the file is cut short (${have} of ${need} bytes)`);
  log.add('db-truncated', 'error', have, log.problem.problem);
}

function hasBuckets(bolt: BoltFile, log: DamageLog): boolean {
  try {
    const names = bolt.bucketNames();
    if (names.includes('key') && names.includes('meta')) return true;
    throw new CorruptDataError(
      log.file,
      bolt.current.rootPage * bolt.pageSize,
      'has no buckets key and meta, so it is not an etcd backend',
    );
  } catch (error) {
    if (!(error instanceof CorruptDataError)) throw error;
    log.problem ??= error;
    log.add('db-unreadable', 'error', error.byteOffset, `no bucket can be read: ${error.problem}`);
    return false;
  }
}

/** Scans the file only if no problem has been found so far. */
function scanIfIntact(bolt: BoltFile, compaction: Compaction, log: DamageLog, options: EtcdDbOptions): DbScan | null {
  if (log.problem !== null) return null;
  try {
    const bucket = bolt.bucket('key');
    if (bucket === null) return null;
    const { progress, onRow } = options;
    return scanDb(bolt, bucket, { compaction, lastMain: readLastRevision(bucket), progress, onRow });
  } catch (error) {
    if (error instanceof CorruptDataError) return null; // the row-by-row reading reports it with its location
    throw error;
  }
}

type State = Pick<EtcdDb, keyof MvccState>;

function readState(bolt: BoltFile, compaction: Compaction, log: DamageLog, options: EtcdDbOptions): State {
  const unknown: State = {
    revision: null,
    compactRevision: Math.max(compaction.scheduled, compaction.finished),
    liveKeys: null,
    hash: null,
  };
  const bucket = log.attempt(() => bolt.bucket('key'));
  if (!bucket) return unknown;
  if (options.depth === 'full') {
    const { hashAt: at, progress } = options;
    return new MvccReading(bucket, compaction, log, {
      totalBytes: bolt.highWater * bolt.pageSize,
      at,
      progress,
    }).read();
  }
  return { ...unknown, revision: log.attempt(() => currentRevision(readLastRevision(bucket), compaction)) };
}

function firstOfEach(problems: readonly PageProblem[]): PageFaults {
  return new Map([...problems].reverse().map((problem) => [problem.fault, problem]));
}

function noteChecks(bolt: BoltFile, log: DamageLog): PageFaults {
  const problems = bolt.checkPages();
  for (const { byteOffset, problem } of problems) {
    if (!log.knows(byteOffset)) log.add('db-check', 'error', byteOffset, `bbolt check: ${problem}`);
  }
  return firstOfEach(problems);
}

/** What `snapshot status` prints, in both counts of keys. */
export interface SnapshotStatus {
  /** CRC-32C over every bucket's name, keys and values, in key order. */
  hash: number;
  /**
   * All rows of all buckets: `totalKey` of etcdctl up to 3.5. From 3.6 on `totalKey` is the number of live keys
   * instead.
   */
  totalRows: number;
  /** Pages below the high-water mark, in bytes: `totalSize`. */
  totalBytes: number;
}

/**
 * The hash of `etcdctl snapshot status` (etcd 3.5 etcdutl/snapshot/v3_snapshot.go Status). It covers all rows, so it
 * shows whether two files have the same content, whatever their page layout is.
 * @throws {CorruptDataError} At the first page that cannot be read, because a partial hash would mislead.
 */
export function readSnapshotStatus(bolt: BoltFile): SnapshotStatus {
  let hash = 0;
  let totalRows = 0;
  for (const bucket of bolt.buckets()) {
    hash = crc32c(Buffer.from(bucket.name), hash);
    for (const { key, value } of bucket.items()) {
      hash = crc32c(value, crc32c(key, hash));
      totalRows += 1;
    }
  }
  return { hash, totalRows, totalBytes: bolt.highWater * bolt.pageSize };
}

/**
 * The configuration that 3.5 stores, unless it names servers that are not members. `etcdutl snapshot restore` replaces
 * the members, and leaves the configuration of the old cluster until the next change.
 */
export function trustedConfState({ confState, members }: EtcdDb): StoredConfState | null {
  const isKnown = (id: string): boolean => members.some((member) => member.id === id);
  return confState !== null && (members.length === 0 || confState.voters.every(isKnown)) ? confState : null;
}

/** The configuration according to the `members` bucket. */
export function membersByRole({ members }: EtcdDb): StoredConfState {
  const ids = (isLearner: boolean) => members.filter((member) => member.isLearner === isLearner).map(({ id }) => id);
  return { voters: ids(false), learners: ids(true) };
}
