// What a member of etcd says about its directories, its write-ahead log and its database.
import * as causes from '../../../model/causes.ts';
import type { Reading } from '../../../model/troubles.ts';

export const STORAGE_READINGS: readonly Reading[] = [
  {
    of: [causes.BAD_SETTINGS],
    record: /wal.*(?:resource busy|cross-device link)/i,
    summary: 'The directory of the write-ahead log is a mount point, which etcd cannot replace when it creates the log',
    repair: 'Mount the volume one level higher, and point --wal-dir at a subdirectory of it',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /unknown wal version/,
    summary: 'This old release of etcd finds files in its data directory that it does not know',
    repair:
      'Give --data-dir a directory of its own, without hidden files or lost+found. If another version has written ' +
      'the data, run that version',
  },
  {
    of: [causes.DATA_LOCKED],
    record: /being used by another process/,
    summary: 'Windows does not let etcd rename or remove a file that is open',
    repair:
      'Upgrade etcd, because old releases keep their own files open. Stop any second etcd, and exclude the data ' +
      'directory from virus scanners and backups',
  },
  {
    of: [causes.WRONG_OWNER],
    record: /(?:mkdir|open) (?:\.\/)?[\w.-]+\.etcd[:/]/,
    summary: 'etcd keeps its data in its working directory, where it may not write',
    check: 'The path in the message is relative, as it is if --data-dir is not set',
    repair:
      'Set --data-dir or ETCD_DATA_DIR to an absolute path that belongs to the user of etcd. If the member has run ' +
      'before, that must be the directory with its data',
  },
  {
    of: [causes.WRONG_OWNER],
    record: /wal\.tmp: permission denied/,
    repair:
      'Give the directory above that of the write-ahead log to the user of etcd too, because the log is first ' +
      'created beside its final place. Or point --wal-dir at a subdirectory of one that this user owns',
  },
  {
    of: [causes.WRONG_OWNER, causes.KEY_UNREADABLE],
    record: /open \S+\.(?:pem|crt|key): permission denied/,
    summary: 'A certificate or a key may not be read',
    check: 'namei -l <path> shows who may read the file and enter the directories above it',
    repair:
      'Let the user that runs the program read the file and enter its directories, with chown or a group, or with ' +
      'fsGroup in a pod. Run etcdctl with sudo if the files belong to root. If the permissions are right, run ' +
      'restorecon on the files for SELinux',
  },
  {
    of: [causes.WRONG_OWNER],
    record: /data dir|member directory|\/member\b|\/bitnami\/etcd/,
    repair:
      'Give the whole data directory to the user of etcd with chown -R, because a restore or a start as root leaves ' +
      'files of root. In a pod, set fsGroup, or change the owner on the node for a hostPath or NFS volume. ' +
      "Bitnami's image runs as user 1001, and its chart has volumePermissions.enabled. If the owner is right, check " +
      'the directories above it and the SELinux label (restorecon, or :Z for a container)',
  },
  {
    of: [causes.WRONG_MODE],
    record: /without desired file permission/,
    summary: 'This release of etcd demands mode 700 on its data directory',
    repair:
      'Run chmod 700 on the directory, or upgrade to the latest patch release, which only warns. In a pod, fsGroup ' +
      'widens the mode at each mount, so change it in an init container',
  },
  {
    of: [causes.WRONG_MODE, causes.WRONG_OWNER],
    record: /not a directory/,
    causes: [causes.BAD_SETTINGS],
    summary: 'The path of the data directory leads to a file',
    repair:
      'Point --data-dir at the directory that contains member. A snapshot file must first be restored into a ' +
      'directory with etcdutl snapshot restore',
  },
  {
    of: [causes.DATA_DAMAGED],
    record: /snapshot file doesn.t exist|SNAPSHOT-INDEX|does not match with snapshot|of the backend is missing/,
    summary: 'The database of the member is missing, or is older than its last Raft snapshot',
    check: 'member/snap/db was deleted, replaced or not fully written, as after a power failure',
    repair:
      'Delete no file in the data directory. recover run replaces the member while the others have a leader, ' +
      'and otherwise saves what its files still hold. If this follows an upgrade from etcd 2, go back to the ' +
      'previous version, and write one v3 key under 3.0 before upgrading further',
  },
  {
    of: [causes.DATA_DAMAGED],
    record: /max entry size limit exceeded/,
    summary: 'The write-ahead log has a record that is cut off, or is larger than this release reads',
    repair:
      'Keep a copy of the data directory, and try the latest patch release, which reads large records and ' +
      'repairs a torn last one. If it still fails, recover run replaces the member while the others have a ' +
      'leader, and otherwise saves what its files still hold',
  },
  {
    of: [causes.DATA_DAMAGED],
    record: /\bwal(?:pb)?: |(?:read|repair|open) wal/i,
    summary: 'The write-ahead log of the member is damaged or incomplete',
    repair:
      'Check that its disk has space, and delete no file of the log. recover run replaces the member while the ' +
      'others have a leader, and otherwise saves what its files still hold, which is often more than the last ' +
      'backup',
  },
  {
    of: [causes.DATA_DAMAGED],
    record: /freepages|freelist|already freed|self identifies|page type|open database/,
    repair:
      'Delete no file in the data directory. recover run replaces the member while the others have a leader, ' +
      'and otherwise saves what its files still hold. If this follows a power failure, check that the disk or ' +
      'the hypervisor honours syncs',
  },
  {
    of: [causes.OUT_OF_MEMORY],
    record: /open database.*cannot allocate memory/,
    summary: 'etcd cannot map its database into memory',
    check: 'It reserves 10 GB of address space by default, whatever the size of the file',
    repair:
      'Remove any limit on virtual memory (ulimit -v, LimitAS), and run a 64-bit build for the architecture of the ' +
      'host, without emulation. A smaller --quota-backend-bytes also reserves less',
  },
  {
    of: [causes.DISK_FULL],
    record: /defrag|db\.tmp/,
    summary: 'The disk has no room for the copy of the database that defragmentation writes',
    repair:
      'Free or add as much space as the database uses, start the member if it has ended, and defragment again. Do ' +
      'not delete its log files',
  },
  {
    of: [causes.QUOTA_FULL],
    repair:
      'Compact the history with etcdctl compact <current revision>, run etcdctl defrag on one member at a time, and ' +
      'then etcdctl alarm disarm. doctor --execute does that. To keep it from returning, set ' +
      '--auto-compaction-retention, and raise --quota-backend-bytes if the current keys need the space',
  },
  {
    of: [causes.DIVERGED],
    repair:
      'Save a snapshot of each member, and find the one that differs with etcdctl endpoint hashkv --cluster. Set ' +
      'its data aside, replace it with etcdctl member remove and member add, and run etcdctl alarm disarm. Then ' +
      'upgrade to the latest patch release: 3.5.0 to 3.5.2 can lose writes in a crash, and others raise false ' +
      'alarms',
  },
];
