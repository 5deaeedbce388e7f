import fs from 'node:fs';
import { showSize } from '../../../model/measure-words.ts';
import { type DoctorCheck, good, notKnown, warning, wrong } from '../check.ts';

/** What the system says of the file system that a directory lies on. */
export interface FileSystemFacts {
  /** `ext4`, `nfs`; null for one that is not known here. */
  readonly kind: string | null;
  readonly totalBytes: number;
  /** What any user may still write. */
  readonly freeBytes: number;
  /** Zero where it has no fixed number of files. */
  readonly files: number;
  readonly freeFiles: number;
}

/** By the numbers in `f_type`. @see man 2 statfs */
const KINDS: Readonly<Record<number, string>> = {
  0xef53: 'ext4',
  0x5846_5342: 'xfs',
  0x9123_683e: 'btrfs',
  0x2fc1_2fc1: 'zfs',
  0xf2f5_2010: 'f2fs',
  0x794c_7630: 'overlay',
  0x0102_1994: 'tmpfs',
  0x8584_58f6: 'ramfs',
  0x6969: 'nfs',
  0x517b: 'smb',
  0xff53_4d42: 'cifs',
  0xfe53_4d42: 'smb2',
  0x6573_5546: 'fuse',
  0x00c3_6400: 'ceph',
  0x5346_414f: 'afs',
  0x0102_1997: '9p',
  0x1983_0326: 'beegfs',
  0x4750_4653: 'gpfs',
  0x0bd0_0bd0: 'lustre',
  0x0116_1970: 'gfs2',
  0x7461_636f: 'ocfs2',
};
const IN_MEMORY: ReadonlySet<string> = new Set(['tmpfs', 'ramfs']);
const NETWORK: ReadonlySet<string> = new Set(
  'nfs smb cifs smb2 fuse ceph afs 9p beegfs gpfs lustre gfs2 ocfs2'.split(' '),
);

const MIB = 1024 * 1024;
/** etcd takes the next piece of its log whole, 64 MB, and ends when that fails; the database grows beside it. */
const NEEDED_BYTES = 128 * MIB;
const COMFORT_BYTES = 1024 * MIB;
const NEEDED_FILES = 100;

export function fileSystemOf(directory: string): FileSystemFacts {
  const { type, bsize, blocks, bavail, files, ffree } = fs.statfsSync(directory);
  return {
    kind: KINDS[type >>> 0] ?? null,
    totalBytes: blocks * bsize,
    freeBytes: bavail * bsize,
    files,
    freeFiles: ffree,
  };
}

/** Room, files and kind of the file system at `directory`. */
export function judgeFileSystem(facts: FileSystemFacts, directory: string): DoctorCheck[] {
  return [judgeSpace(facts, directory), judgeFiles(facts, directory), judgeKind(facts)];
}

function judgeSpace({ freeBytes, totalBytes }: FileSystemFacts, directory: string): DoctorCheck {
  const name = 'disk-space';
  if (totalBytes === 0) return notKnown(name, 'the file system does not tell');
  const share = (100 * freeBytes) / totalBytes;
  const detail = `${showSize(freeBytes)} of ${showSize(totalBytes)} free (${share < 10 ? share.toFixed(1) : Math.round(share)} %)`;
  if (freeBytes < NEEDED_BYTES)
    return wrong(name, `${detail}: the server ends when its log cannot grow`, `Free space on the disk of ${directory}`);
  return freeBytes < COMFORT_BYTES || share < 5
    ? warning(name, detail, `Free space on the disk of ${directory} before it is full`)
    : good(name, detail);
}

function judgeFiles({ files, freeFiles }: FileSystemFacts, directory: string): DoctorCheck {
  const name = 'inodes';
  if (files === 0) return good(name, 'this file system has no fixed number of files');
  const detail = `room for ${freeFiles} more files`;
  return freeFiles < NEEDED_FILES
    ? wrong(name, detail, `Many small files fill the disk of ${directory}: remove those that are not needed`)
    : good(name, detail);
}

function judgeKind({ kind }: FileSystemFacts): DoctorCheck {
  const name = 'file-system';
  if (kind === null) return notKnown(name, 'a kind that this tool has no name for');
  if (IN_MEMORY.has(kind))
    return warning(name, `${kind}: it is in memory, and gone after a restart of the host`, 'Move the data to a disk');
  if (NETWORK.has(kind))
    return warning(
      name,
      `${kind}: reached over a network, or through another program; locks and fsync may not hold`,
      'Move the data to a local disk',
    );
  if (kind === 'overlay')
    return warning(name, 'overlay: it is gone when the container is removed', 'Mount a directory of the host there');
  return good(name, kind);
}
