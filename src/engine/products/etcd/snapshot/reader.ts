import path from 'node:path';
import { type SnapshotLocation, type SnapshotReader, type VerifyOptions } from '../../../disk/snapshots/reader.ts';
import { type FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import { verifyEtcdDbFile } from './db-file.ts';
import { findInLayout, findLaterIncrements, incrementType } from './increments.ts';
import { stampHead } from './stamp.ts';
import { readBucketNames } from '../../../disk/snapshots/origin.ts';
import { parseSnapName, readSnapFile } from '../disk/snap-file.ts';
import { blankReport, CheckList, concluded, type Verified } from '../../../disk/snapshots/check-list.ts';

/** `<term>-<index>.snap` in hexadecimal, so the newest sorts last. */
const SNAP_FILE = /(?:^|\/)[0-9a-f]{16}-[0-9a-f]{16}\.snap$/;
const SNAP_FOLDERS = ['member/snap', 'data/member/snap', 'snap', '.'];

export const etcdSnapshotReader: SnapshotReader = {
  files: [
    {
      format: 'etcd-db',
      matchContent: (source, signature) => (signature === 'bolt' && hasEtcdBuckets(source) ? 'likely' : null),
      matchName: (name) => (name.endsWith('.db') ? 'likely' : null),
      isBackup: (name) => name !== 'db',
      verify: verifyEtcdDbFile,
    },
    {
      format: 'etcd-snap',
      matchContent: (source, signature) => (signature === 'unknown' && isSnapMessage(source) ? 'likely' : null),
      matchName: (name) => (SNAP_FILE.test(name) ? 'certain' : null),
      isBackup: () => true,
      verify: verifyEtcdSnap,
    },
    incrementType,
  ],
  // k3s and RKE2 keep their backups there.
  folders: ['db/snapshots', 'server/db/snapshots'],
  find: (directory) =>
    SNAP_FOLDERS.map((folder) => listSnapFiles(directory, folder)).find((found) => found.length > 0) ??
    findInLayout(directory),
  verifyArchive: null,
  stampHead,
  findIncrements: (file, { format, state }) =>
    format === 'etcd-db' && state?.revision != null ? findLaterIncrements(file, state.revision) : null,
};

/** A bbolt file that cannot be opened is treated as etcd's, because those checks report where it is broken. */
function hasEtcdBuckets(source: FileSource): boolean {
  return readBucketNames(source)?.some((name) => name === 'key' || name === 'meta') ?? true;
}

/**
 * `snappb.snapshot`: field 1 is the CRC as a varint of up to five bytes, and field 2 is the data (etcd
 * server/etcdserver/api/snap).
 */
function isSnapMessage(source: FileSource): boolean {
  const head = source.read(0, 16);
  if (head[0] !== 0x08) return false;
  for (let at = 1; at <= 5; at++) if (((head[at] ?? 0x80) & 0x80) === 0) return head[at + 1] === 0x12;
  return false;
}

function listSnapFiles(directory: string, folder: string): SnapshotLocation[] {
  return listDirectory(path.join(directory, folder))
    .map((name) => ({ path: path.join(directory, folder, name), name: path.join(folder, name) }))
    .filter((location) => SNAP_FILE.test(location.name) && isFile(location.path))
    .reverse();
}

/**
 * Verifies a `.snap` file of an etcd member, which holds the metadata of a Raft snapshot and the v2 store with the
 * members, under a CRC-32C. The keys are in the `db` next to it.
 */
function verifyEtcdSnap(source: FileSource, file: string, options: VerifyOptions = {}): Verified {
  const list = new CheckList(source.name);
  const snap = readSnapFile(file, source.name, { store: true });
  if (snap.problem !== null) list.fail('crc32c', snap.problem, 0);
  else {
    list.pass('crc32c', 'the CRC-32C matches the content');
    checkName(list, path.basename(file), snap.position);
  }
  if (options.depth === 'restore' && snap.problem === null) {
    if (snap.store === null)
      list.unknown(
        'trial-restore',
        'its v2 store is too large or no JSON this tool reads',
        'Start a copy of the member with it to be sure',
      );
    else
      list.pass(
        'trial-restore',
        `v2 store parsed: ${snap.store.members.length} members, cluster version ${snap.store.version ?? '-'}`,
      );
  }
  const { voters = [], learners = [] } = snap.confState ?? {};
  const report = {
    ...blankReport(file, 'etcd-snap', snap.bytes),
    ...(snap.position.term === 0 ? {} : snap.position),
    confState: snap.confState && { voters: [...voters], learners: [...learners] },
    parts:
      snap.store === null
        ? []
        : [counted('members', snap.store.members), counted('removed_members', snap.store.removed)],
    formatVersion: snap.store?.version ?? null,
  };
  return concluded(report, list);
}

function counted(type: string, rows: readonly unknown[]): { type: string; count: number; bytes: null } {
  return { type, count: rows.length, bytes: null };
}

/** etcd finds a snapshot by its name, so a wrong name hides it or makes it pass for another one. */
function checkName(list: CheckList, name: string, position: { term: number; index: number }): void {
  const named = parseSnapName(name);
  if (named !== null) list.checkName(`${named.term}/${named.index}`, `${position.term}/${position.index}`);
}
