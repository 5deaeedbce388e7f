import path from 'node:path';
import { MAX_SNAPSHOTS, type SnapshotLocation, type SnapshotReader } from '../../../disk/snapshots/reader.ts';
import { type FileSource, isFile, listDirectory } from '../../../system/file-source.ts';
import { verifyEtcdDbFile } from './db-file.ts';
import { verifyEtcdSnap } from './snap.ts';
import { withStamp } from './stamp.ts';
import { readBucketNames } from '../../../disk/snapshots/origin.ts';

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
  ],
  // k3s and RKE2 keep their backups there.
  folders: ['db/snapshots', 'server/db/snapshots'],
  find: (directory) =>
    SNAP_FOLDERS.map((folder) => listSnapFiles(directory, folder)).find((found) => found.length > 0) ?? [],
  verifyArchive: null,
  addTime: withStamp,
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
    .reverse()
    .slice(0, MAX_SNAPSHOTS);
}
