import { CorruptDataError } from '../../../errors.ts';
import type { Progress } from '../../../model/reading.ts';
import type { SnapshotFileReport, SnapshotNeed } from '../../../model/snapshot-file.ts';
import { BoltFile } from '../../../formats/bbolt/file.ts';
import { trustedConfState, readEtcdDb, readSnapshotStatus, type EtcdDb, membersByRole } from '../disk/db/index.ts';
import { readEncryptionKeys } from '../disk/db/encrypted-values.ts';
import { decodeRevision, userKeyOf } from '../disk/db/key-value.ts';
import { FileSha256 } from '../../../system/file-sha256.ts';
import type { FileSource } from '../../../system/file-source.ts';
import { KeyUsage, readKeyUsage } from './usage.ts';
import { isMarkedUnconfirmed, readStamp } from './stamp.ts';
import { readStoredSamples, sampleDigest, type Samples, type SnapshotOrigin } from '../../../disk/snapshots/origin.ts';
import type { RecordSink, VerifyOptions } from '../../../disk/snapshots/reader.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';
import { hasKubernetesPrefix, SEEN_KUBERNETES_KEYS } from '../disk/kubernetes.ts';
import { findDataDir } from '../disk/data-dir.ts';
import { boltCounter } from '../../../formats/bbolt/bytes.ts';

const HASH_BYTES = 32;
/** A bolt image is a multiple of 512 bytes, so a remainder shows the appended hash (etcd clientv3 snapshot). */
const SECTOR_BYTES = 512;
/** A script may give a file its name after it has verified it. */
const NAMED_LATER_MS = 3_600_000;
const TAKE_WITH_HASH =
  'Take the snapshot with `etcdctl snapshot save`, which appends a hash; a restore of this one needs --skip-hash-check';

/**
 * A file of `etcdctl snapshot save`: the bolt image and its SHA-256 (etcd 3.4 clientv3/snapshot/v3_snapshot.go, 3.6
 * etcdutl/snapshot). Without the hash the pages can still be walked, but bolt pages carry no checksums: a flipped bit
 * in a value stays unseen, so such a file is never more than unverifiable.
 */
export function verifyEtcdDbFile(source: FileSource, path: string, options: VerifyOptions = {}): Verified {
  const list = new CheckList(source.name);
  const blank = { ...blankReport(path, 'etcd-db', source.size), takenAt: readStamp(source) ?? timeInName(source) };
  if (source.size === 0) {
    list.fail('image', 'is empty', 0);
    return concluded(blank, list);
  }
  const hasHash = source.size % SECTOR_BYTES === HASH_BYTES;
  const copy = hasHash && options.stateCopy?.begin(source.size, path) === true ? options.stateCopy : undefined;
  using sha256 = new FileSha256(source, source.size - HASH_BYTES, copy);
  if (hasHash && options.skipsContent !== true && sha256.isWorthAThread) sha256.startThread();
  // The hash is known last, but is reported first.
  const imageList = new CheckList(source.name);
  const { origin = {}, ...image } = readImage(imageList, source, options);
  checkHash(list, source, sha256, options.progress);
  list.checks.push(...imageList.checks);
  list.findings.push(...imageList.findings);
  return { ...concluded({ ...blank, ...image }, list, isMarkedUnconfirmed(source)), origin };
}

/**
 * k3s and RKE2 name a snapshot `<name>-<node>-<unix seconds>`, and scripts use a time in UTC such as
 * `2026-12-26T055125Z`. A time without a zone is not used, and neither is one that is later than the file itself.
 */
function timeInName({ name, mtimeMs }: FileSource): string | null {
  const base = name.slice(name.lastIndexOf('/') + 1);
  const seconds = /-(\d{10})(?:\.(?:db|gz|zip|zlib|Z|final))*$/.exec(base)?.[1];
  const [, year, month, day, ...time] = /(\d{4})-?(\d\d)-?(\d\d)T(\d\d)[-:]?(\d\d)[-:]?(\d\d)Z/.exec(base) ?? [];
  const ms = seconds === undefined ? Date.parse(`${year}-${month}-${day}T${time.join(':')}Z`) : Number(seconds) * 1000;
  return ms <= mtimeMs + NAMED_LATER_MS ? new Date(Math.min(ms, mtimeMs)).toISOString() : null;
}

function checkHash(list: CheckList, source: FileSource, sha256: FileSha256, progress: Progress | undefined): void {
  const remainder = source.size % SECTOR_BYTES;
  if (remainder === 0)
    return list.unknown(
      'sha256',
      'has no appended SHA-256: a copied db, or a snapshot whose end is cut off',
      TAKE_WITH_HASH,
    );
  if (remainder !== HASH_BYTES)
    return list.fail(
      'sha256',
      `has ${source.size} bytes, neither whole pages nor pages and a hash: cut short`,
      source.size,
    );
  const imageBytes = source.size - HASH_BYTES;
  const digest = sha256.digest((done) => progress?.(done, source.size, source.name));
  if (digest.equals(source.read(imageBytes, HASH_BYTES))) list.pass('sha256', 'the appended SHA-256 matches the image');
  else list.fail('sha256', `the SHA-256 of the first ${imageBytes} bytes is not the appended one`, imageBytes);
}

type Image = Pick<
  SnapshotFileReport,
  'term' | 'index' | 'confState' | 'peerAddresses' | 'parts' | 'usage' | 'state' | 'formatVersion' | 'needs'
>;

function readImage(
  list: CheckList,
  source: FileSource,
  { progress, depth, records, readsOrigin, skipsContent, countsUsage }: VerifyOptions,
): Partial<Image> & { origin?: SnapshotOrigin } {
  try {
    const usage = countsUsage === true ? new KeyUsage() : undefined;
    let isKubernetes = false;
    const onRow: KeyUsage['add'] = (bytes, from, to, rowBytes) => {
      isKubernetes ||= hasKubernetesPrefix(bytes, from, to);
      usage?.add(bytes, from, to, rowBytes);
    };
    const db = readEtcdDb(source, {
      depth: skipsContent === true ? 'log' : 'full',
      progress,
      onRow: depth === 'restore' ? onRow : usage?.add,
    });
    const problem = firstProblem(db);
    if (skipsContent === true && problem === null)
      return { term: db.term, index: db.consistentIndex, formatVersion: db.storageVersion ?? db.clusterVersion };
    if (problem !== null) {
      list.fail('pages', problem.message, problem.byteOffset);
      return describeImage(db, list);
    }
    list.pass('pages', `all pages reachable, none twice; bolt transaction ${db.bolt.txid}`);
    if (depth === 'restore') tryRestore(db, list);
    if (records !== undefined) emitKeys(BoltFile.open(source), records);
    const image = describeImage(db, list);
    if (depth === 'restore' && db.scan !== null && image.state != null)
      SEEN_KUBERNETES_KEYS.set(image.state, isKubernetes);
    return {
      ...image,
      ...(usage && { usage: db.scan === null ? readKeyUsage(db.bolt) : usage.end() }),
      ...(readsOrigin === true && { origin: readOrigin(db) }),
    };
  } catch (error) {
    if (!(error instanceof CorruptDataError)) throw error;
    list.fail('pages', error.problem, error.byteOffset);
    return {};
  }
}

/** Passes the keys in revision order, so that each ends in its current state. Their revisions count as content. */
function emitKeys(bolt: BoltFile, records: RecordSink): void {
  for (const { key, value } of bolt.bucket('key')?.items() ?? []) {
    const name = userKeyOf(value)?.toString('utf8');
    if (name === undefined) continue;
    if (decodeRevision(key)?.isTombstone === true) records.delete('key', name);
    else records.put('key', name, value);
  }
}

/** Every row has already been decoded. A restore also needs the position that the server would start from. */
function tryRestore(db: EtcdDb, list: CheckList): void {
  const { revision, liveKeys, hash, consistentIndex } = db;
  if (revision === null || liveKeys === null || hash === null)
    list.fail('trial-restore', 'its keys cannot all be decoded', null);
  // Up to 3.4, etcd stores the index with the first write.
  else if (consistentIndex === null && revision > 1)
    list.fail('trial-restore', 'it does not say which entry it has applied', null);
  else
    list.pass(
      'trial-restore',
      `${liveKeys} live keys rebuilt at revision ${revision}, HashKV ${hash}, index ${consistentIndex ?? 0}`,
    );
}

function firstProblem(db: EtcdDb): { message: string; byteOffset: number | null } | null {
  if (db.problem !== null) return { message: db.problem.problem, byteOffset: db.problem.byteOffset };
  return db.findings.find((finding) => finding.severity === 'error') ?? null;
}

const LOGIN: SnapshotNeed = {
  kind: 'login',
  detail: 'the password that a user with the root role had when it was taken, or a client certificate of that user',
};

function describeImage(db: EtcdDb, list: CheckList): Partial<Image> {
  const state = { revision: db.revision, keys: db.liveKeys, hash: db.hash };
  const fields = {
    term: db.term,
    index: db.consistentIndex,
    confState: trustedConfState(db) ?? (db.members.length === 0 ? null : membersByRole(db)),
    ...(db.members.length > 0 && {
      peerAddresses: Object.fromEntries(db.members.map(({ id, peerUrls }) => [id, [...peerUrls]])),
    }),
    formatVersion: db.storageVersion ?? db.clusterVersion,
  };
  if (db.problem !== null) return { ...fields, state };
  const { hash: statusHash, totalRows } =
    db.scan === null ? readSnapshotStatus(db.bolt) : { hash: db.scan.statusHash, totalRows: db.scan.totalRows };
  const usedBytes = db.bolt.highWater * db.bolt.pageSize;
  list.pass('state', `revision ${db.revision}, ${totalRows} rows, ${usedBytes} bytes in use`);
  const totalKeys = countsLiveKeys(db) && db.liveKeys !== null ? db.liveKeys : totalRows;
  const needs = [...(db.scan?.encryptionKeys ?? readEncryptionKeys(db.bolt)), ...(db.authEnabled ? [LOGIN] : [])];
  return {
    ...fields,
    ...(needs.length === 0 ? {} : { needs }),
    parts: db.scan?.buckets ?? countBuckets(db.bolt),
    state: { ...state, statusHash: statusHash.toString(16), totalKeys },
  };
}

/**
 * `totalKey` of `snapshot status` counts rows up to 3.5, live keys from 3.6 on; only 3.6 writes a storage version of
 * its own.
 */
function countsLiveKeys(db: EtcdDb): boolean {
  const [major = 0, minor = 0] = (db.storageVersion ?? '').split('.').map(Number);
  return major > 3 || (major === 3 && minor >= 6);
}

function countBuckets(bolt: BoltFile): SnapshotFileReport['parts'] {
  const parts: SnapshotFileReport['parts'] = [];
  for (const bucket of bolt.buckets()) {
    const part = { type: bucket.name, count: 0, bytes: 0 };
    for (const { key, value } of bucket.items()) {
      part.count++;
      part.bytes += key.length + value.length;
    }
    parts.push(part);
  }
  return parts;
}

const SAMPLED_ROWS = 32;

/** Samples the oldest and the newest revisions. A revision is never rewritten, so one difference is proof enough. */
function readOrigin({ bolt, revision, compactRevision }: EtcdDb): SnapshotOrigin {
  const samples: Samples = new Map();
  const newest = boltCounter(Math.max(0, (revision ?? 0) - SAMPLED_ROWS + 1));
  for (const from of [boltCounter(0), newest]) {
    let rows = 0;
    for (const { key, value } of bolt.bucket('key')?.items({ from }) ?? []) {
      samples.set(key.toString('latin1'), sampleDigest(value));
      if (++rows === SAMPLED_ROWS) break;
    }
  }
  return {
    compactRevision,
    compareWithMember(directory) {
      const stored = [...readStoredSamples(findDataDir(directory)?.db?.path, 'key', samples)];
      if (stored.length === 0) return null;
      return stored.every(([key, digest]) => samples.get(key) === digest) ? 'same' : 'other';
    },
  };
}
