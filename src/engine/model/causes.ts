// The causes that `doctor` can establish for any product. Those that only one product's log shows are in its folder.
import path from 'node:path';
import { shellCommand } from './command.ts';
import type { Cause } from './troubles.ts';

export const STOPPED: Cause = {
  id: 'stopped',
  summary: 'The server is not running',
  check: 'No process of the server exists, and its log shows no failed start',
  repair: 'Start it on its own data',
  returns: 'recover',
};

export const START_FAILED: Cause = {
  id: 'start-failed',
  summary: 'The server ends right after its start',
  check: 'The last lines of its log give a reason that no other cause explains',
  repair: 'Correct what its last message names, and start it',
  returns: 'restart',
};

export const UNIT_BLOCKED: Cause = {
  id: 'unit-blocked',
  summary: 'systemd refuses to start the server',
  check: 'The unit is masked, cannot be loaded, or needs a file that is missing',
  repair: 'Make the unit startable, and start it',
  returns: 'restart',
};

export const NOT_EXECUTABLE: Cause = {
  id: 'not-executable',
  summary: 'The server binary is not executable',
  check: 'The execute permission is missing, which is common after a download. SELinux and noexec have the same effect',
  repair: 'Make the program executable, and start the server. With SELinux, also run restorecon on it',
  returns: 'restart',
  remedy({ program }, line) {
    if (program === null || !line.includes(` ${program}: `)) return null;
    return {
      ...shellCommand('chmod', 'a+rx', program),
      test: ['[ $((~0$(stat -L -c %a "$1") & 0555)) = 0 ]', program],
    };
  },
};

export const SUSPENDED: Cause = {
  id: 'suspended',
  summary: 'The process of the server is suspended',
  check: 'The kernel lists the process as stopped by a signal',
  repair: 'Let the process continue',
  returns: 'itself',
};

export const NO_ANSWER: Cause = {
  id: 'no-answer',
  summary: 'The server runs, but requests to it fail or time out',
  check: 'Its port accepts connections, and a request gets an error or no answer',
  repair: 'Read the errors in its log, and check the load and the disk of its host',
  returns: 'restart',
};

export const MEMBER_DOWN: Cause = {
  id: 'member-down',
  summary: 'A member is down',
  check: 'The cluster has a leader, which does not hear from that member',
  repair: 'Start it. Replace it if its data is lost, or remove it if it is no longer needed',
  returns: 'recover',
};

export const HOST_UNREACHABLE: Cause = {
  id: 'host-unreachable',
  summary: 'A host does not answer',
  check: 'Neither a login nor its server answers',
  repair: 'Switch it on. If it is lost, name a new host in its place',
  returns: 'recover',
};

export const NODE_LOST: Cause = {
  id: 'node-lost',
  summary: 'Kubernetes has lost contact with the node of the pod',
  check: 'The node has stopped reporting. Its containers may still run and serve',
  repair:
    'Bring back the node or its kubelet. If the node cannot be brought back, switch it off and follow the advice of recover run',
  returns: 'recover',
};

export const POD_UNSCHEDULABLE: Cause = {
  id: 'pod-unschedulable',
  summary: 'No node takes the pod',
  check: 'The pod is pending, and the scheduler gives the reason',
  repair:
    'Make room on a node that can reach its volume. If that node or zone cannot be brought back, recover the cluster without it',
  returns: 'recover',
};

export const POD_STUCK: Cause = {
  id: 'pod-stuck',
  summary: 'The pod neither starts nor goes away',
  check: 'It waits for a finalizer, an image, a ConfigMap or a Secret',
  repair: 'Supply what it waits for. Remove a finalizer only if its owner is not about to finish',
  returns: 'restart',
};

export const SCALED_DOWN: Cause = {
  id: 'scaled-down',
  summary: 'The StatefulSet has fewer replicas than the cluster has voters',
  check: 'The claims of the other pods are still there, or the members include those pods',
  repair: 'Scale it back. To make a cluster smaller, remove each member before its pod',
  returns: 'itself',
};

export const PODS_UNREADY: Cause = {
  id: 'pods-unready',
  summary: 'The cluster works, but no pod is ready, so its Services send no client to it',
  check: 'The readiness probe of every pod fails',
  repair:
    'Correct what the probe reports. After a restore, it may use a password or a token that the restored data does not have',
  returns: 'itself',
};

export const MAJORITY_LOST: Cause = {
  id: 'majority-lost',
  summary: 'No leader can be elected, because too many voters are lost',
  check: 'Half of the voters or more are down, or have no usable data',
  repair:
    'Bring back every voter that still has its data. Otherwise recover from the best survivor, after reading the possible loss',
  returns: 'recover',
};

export const NO_LEADER: Cause = {
  id: 'no-leader',
  summary: 'The servers that were asked know no leader',
  check: 'They say so, and nothing shows why',
  repair: 'Look at all servers of the cluster together, because another one may have the cause, or a leader',
  returns: 'recover',
};

export const UNREACHABLE: Cause = {
  id: 'unreachable',
  summary: 'No server answers',
  check: 'Every connection is refused or times out',
  repair: 'Check the addresses, and start the servers that are down',
  returns: 'itself',
};

export const CUT_OFF: Cause = {
  id: 'cut-off',
  summary: 'The server does not exchange entries with the other members',
  check: 'It runs, and connections between the peer addresses fail in at least one direction',
  repair: 'Check the firewalls, routes and names between the peer addresses, in both directions',
  returns: 'itself',
};

export const SNAPSHOT_LOOP: Cause = {
  id: 'snapshot-loop',
  summary: 'A follower installs one snapshot after another, and never catches up',
  check: 'Each transfer succeeds, but meanwhile the leader has discarded the entries that follow the snapshot',
  repair:
    'Let the leader keep more entries after a snapshot than are written during one transfer, or pause the writes. ' +
    'A restart or new data does not help',
  returns: 'itself',
};

export const ADDRESS_CHANGED: Cause = {
  id: 'address-changed',
  summary: 'The server has another address than the cluster has recorded',
  check: 'Its settings or its host give an address that the member list does not have',
  repair: 'Give it back its address, or let the cluster learn the new one',
  returns: 'recover',
};

export const NOT_MOUNTED: Cause = {
  id: 'not-mounted',
  summary: 'The data disk is not mounted',
  check: '/etc/fstab lists a file system for the data directory that is not mounted',
  repair: 'Mount it, and start the server',
  returns: 'restart',
};

export const READ_ONLY_DISK: Cause = {
  id: 'read-only-disk',
  summary: 'The data disk is read-only',
  check: 'The mount table lists it as read-only',
  repair: 'Read the kernel log for disk errors. Repair the file system and mount it for writing, or replace the disk',
  returns: 'restart',
};

export const DISK_FULL: Cause = {
  id: 'disk-full',
  summary: 'The data disk is full',
  check: 'It has almost no free space or no free inodes',
  repair: 'Free space or enlarge the disk, and start the server. Do not delete its log files',
  returns: 'restart',
};

export const WRONG_OWNER: Cause = {
  id: 'wrong-owner',
  summary: 'The server may not use its own files',
  check: 'They belong to another user than the one that runs the server',
  repair: "Give the files to the server's user, and start the server. In a pod, set fsGroup",
  returns: 'restart',
};

export const WRONG_MODE: Cause = {
  id: 'wrong-mode',
  summary: 'The permissions of the data keep the server out',
  check: 'The owner may not read and write a file or a directory',
  repair: 'Correct the permissions, and start the server',
  returns: 'restart',
};

export const KEY_UNREADABLE: Cause = {
  id: 'key-unreadable',
  summary: 'The server may not read its private key',
  check: 'The key belongs to another user, and only that user may read it',
  repair: 'Give the key to the user that runs the server, and start it',
  returns: 'restart',
};

export const SETTINGS_UNREADABLE: Cause = {
  id: 'settings-unreadable',
  summary: 'The server cannot read its configuration file',
  check: 'The file in its last log message belongs to another user, for example because it was replaced with sudo',
  repair: 'Let the user that runs the server read the file, and start the server',
  returns: 'restart',
  remedy({ user, settingsPaths }, line) {
    const file = path.posix.normalize(/open (\/[^:]+): permission denied/.exec(line)?.[1] ?? '');
    // Others can write to a log, so a path from it is trusted only if it is one of the server's own.
    const isOwn = settingsPaths.includes(file) || settingsPaths.includes(path.posix.dirname(file));
    if (!isOwn || user === null) return null;
    return { ...shellCommand('chown', '-h', user, file), test: ['[ "$(stat -c %U "$1")" = "$2" ]', file, user] };
  },
};

export const KEY_WRONG: Cause = {
  id: 'key-wrong',
  summary: 'The key file does not hold the private key of the certificate',
  check: 'It holds certificates, an encrypted key, or the key of another certificate',
  repair:
    "Point the setting for the key file at the certificate's own private key, in PEM and without a passphrase, or issue a new pair. Then start the server",
  returns: 'restart',
};

export const PORT_IN_USE: Cause = {
  id: 'port-in-use',
  summary: 'Another process has a port of the server',
  check: 'The list of listening sockets names that process',
  repair: 'Stop that process or give the server another port, and start the server',
  returns: 'restart',
};

export const CLIENTS_SHUT_OUT: Cause = {
  id: 'clients-shut-out',
  summary: 'The server does not listen at the address that it advertises to clients',
  check: 'Its own host is refused at that address, although the server is a healthy member',
  repair: 'Let it listen at that address, or advertise the one at which it listens. Then restart the server',
  returns: 'restart',
};

export const PRIVILEGED_PORT: Cause = {
  id: 'privileged-port',
  summary: 'The server is not allowed to listen on its port',
  check: 'The port is below 1024, and the server does not run as root',
  repair: 'Grant it the capability NET_BIND_SERVICE or give it a higher port, and start it',
  returns: 'restart',
  remedy: (_site, line) =>
    Number(/:(\d+): bind/.exec(line)?.[1]) < 1024 ? { unitLines: ['AmbientCapabilities=CAP_NET_BIND_SERVICE'] } : null,
};

export const DATA_LOCKED: Cause = {
  id: 'data-locked',
  summary: 'Another process has the data open',
  check: 'A second server runs on the same directory, or the old one has not ended',
  repair: 'Stop the other process, and start the server. Do not delete any file',
  returns: 'restart',
};

export const BAD_SETTINGS: Cause = {
  id: 'bad-settings',
  summary: 'The server refuses its settings',
  check: 'Its last message names the file or the setting',
  repair: 'Correct that setting, and start the server',
  returns: 'restart',
};

export const SETTINGS_DIFFER: Cause = {
  id: 'settings-differ',
  summary: 'The settings of the server name another cluster than those of the others',
  check: 'It has never joined, and its datacenter or region differs from theirs',
  repair: 'Give the empty servers one value, and restart them. If other servers have data, use their value',
  returns: 'restart',
};

export const WRONG_VERSION: Cause = {
  id: 'wrong-version',
  summary: 'The program does not fit the version of the data',
  check: 'The data was written by a newer version, or an upgrade has skipped one',
  repair: 'Run the version that wrote the data, and upgrade one minor version at a time',
  returns: 'restart',
};

export const MIXED_VERSIONS: Cause = {
  id: 'mixed-versions',
  summary: 'The members run different versions',
  check: 'The member list shows more than one version',
  repair: 'Finish the upgrade',
  returns: 'itself',
};

export const RECOVERY_LEFTOVER: Cause = {
  id: 'recovery-leftover',
  summary: 'A file or setting from an earlier recovery is in the way',
  check: 'There is a peers.json, or force-new-cluster is set',
  repair: 'Take it away unless a recovery is under way, and start the server',
  returns: 'restart',
};

export const CHANGE_INTERRUPTED: Cause = {
  id: 'change-interrupted',
  summary: 'A command of this tool was interrupted while it replaced the data',
  check: 'The database has been replaced by a short text file, which keeps the server from starting on incomplete data',
  repair:
    'Do not delete or move any file. Run the interrupted command again from the same directory. If that is not possible and the cluster still serves, replace the member',
  returns: 'recover',
};

export const OUT_OF_FILES: Cause = {
  id: 'out-of-files',
  summary: 'The server has run out of file descriptors',
  check: 'It uses almost all that its limit allows',
  repair: 'Raise LimitNOFILE in its unit and restart it. Look for clients that do not close their connections',
  returns: 'restart',
  remedy: (_site, line) => (line.includes('in system') ? null : { unitLines: ['LimitNOFILE=1048576'] }),
};

export const OUT_OF_MEMORY: Cause = {
  id: 'out-of-memory',
  summary: 'The server has run out of memory',
  check: 'The kernel has killed a process of its control group',
  repair: 'Give it more memory, and start it',
  returns: 'restart',
};

export const SLOW_DISK: Cause = {
  id: 'slow-disk',
  summary: 'The disk is too slow, or the host is overloaded',
  check: 'doctor host measures more than the advised time for a synced write',
  repair: 'Give the log a faster disk that no other program uses',
  returns: 'itself',
};

export const CLOCK_SKEW: Cause = {
  id: 'clock-skew',
  summary: 'The clocks of the hosts differ',
  check: 'A host reports that its clock is not synchronised',
  repair: 'Synchronise the clocks with chrony or systemd-timesyncd',
  returns: 'itself',
};

export const CERTIFICATE_EXPIRED: Cause = {
  id: 'certificate-expired',
  summary: 'A certificate has expired',
  check: 'The end date of the certificate or of its authority has passed',
  repair: 'Renew it, and restart the server',
  returns: 'restart',
};

export const CERTIFICATE_NOT_LOADED: Cause = {
  id: 'certificate-not-loaded',
  summary: 'A certificate was renewed on disk, and the server still uses the old one',
  check: 'It presents another certificate than its file holds, or refuses one that an authority in its file has issued',
  repair: 'Let the server load the file. Restart it only if it cannot reload that, and then one server at a time',
  returns: 'itself',
};

export const CERTIFICATE_WRONG: Cause = {
  id: 'certificate-wrong',
  summary: 'A certificate is missing or does not fit',
  check: 'It lacks a name, does not match its key, or comes from another authority than the other side trusts',
  repair:
    'If a name is missing, reissue the certificate of the server that was called, or call it by a name that it has. ' +
    'If the authority is unknown, let the caller trust the one that issued the certificate. Restart what you changed',
  returns: 'restart',
};

export const TLS_MISMATCH: Cause = {
  id: 'tls-mismatch',
  summary: 'One side uses TLS and the other does not',
  check: 'The TLS settings or the schemes of the addresses differ',
  repair: 'Use the same TLS settings and schemes on all servers and clients',
  returns: 'restart',
};

export const CREDENTIALS_REFUSED: Cause = {
  id: 'credentials-refused',
  summary: 'The servers do not accept the token or the certificate of the client',
  check: 'Other credentials work. A restore replaces all tokens and users with those in the snapshot',
  repair: 'Use credentials of this cluster. After a restore, use those from the time of the snapshot',
  returns: 'itself',
};

export const DATA_LOST: Cause = {
  id: 'data-lost',
  summary: 'The server has lost its data',
  check: 'The cluster knows it as a member that has run before, and its log is gone or has become shorter',
  repair: 'If its disk is only unmounted, mount it. Otherwise add the server again as a new member',
  returns: 'replace',
};

export const DELETED_FILES: Cause = {
  id: 'deleted-files',
  summary: 'The server runs on deleted or replaced files',
  check: 'The database or the log that its process has open is not the file that is at that path now',
  repair: 'Do not stop or restart it. Save a snapshot, and then replace the member or restore that snapshot',
  returns: 'replace',
};

export const NEVER_JOINED: Cause = {
  id: 'never-joined',
  summary: 'The server has not joined a cluster',
  check: 'It has no data, or only the files that every first start creates',
  repair: 'Check whether other servers have the data, and join it to them. Create a new cluster only if none has',
  returns: 'recover',
};

export const DATA_DAMAGED: Cause = {
  id: 'data-damaged',
  summary: 'The data of the server is damaged',
  check: 'Reading its log, snapshots and database finds damage or a missing file',
  repair:
    'Set its data aside, and let it copy the data of the others. If it is the last member, recover what its files still hold',
  returns: 'replace',
};

export const MEMBER_REMOVED: Cause = {
  id: 'member-removed',
  summary: 'The server was removed from its cluster',
  check: 'The member list no longer has its id',
  repair: 'Set its data aside, and add it as a new member. If it was retired, leave it stopped',
  returns: 'recover',
};

export const WRONG_IDENTITY: Cause = {
  id: 'wrong-identity',
  summary: 'The id of the server is missing, or is not its own',
  check:
    'The id in its settings or its id file is missing from the configuration in its data, or belongs to another member',
  repair: 'Give it back its id, or add it as a new member',
  returns: 'replace',
};

export const WRONG_JOIN_SETTINGS: Cause = {
  id: 'wrong-join-settings',
  summary: 'The settings for joining do not match the cluster',
  check: 'The server was not added first, or its settings list other members than the cluster has',
  repair: 'Add it with the settings that the cluster expects',
  returns: 'recover',
};

export const OTHER_CLUSTER: Cause = {
  id: 'other-cluster',
  summary: 'The servers belong to different clusters',
  check: 'Their data or their answers have different cluster ids',
  repair: 'Choose the cluster with the right data, which need not be the larger one, and add the other servers to it',
  returns: 'recover',
};

export const OTHER_HISTORY: Cause = {
  id: 'other-history',
  summary: 'The data of the server has another history than the cluster',
  check: 'Its log holds committed entries that the others lack, as after a forced start or a restore on one of them',
  repair: 'Do not start it by hand. Choose the history to keep, which need not be the one that serves',
  returns: 'recover',
};

export const OLD_VOTER_BACK: Cause = {
  id: 'old-voter-back',
  summary: 'A voter of the cluster before its recovery runs again',
  check:
    'The members remember the voters that the recovery could not reach, and the peer port of one takes connections',
  repair:
    'Stop that server, because clients that reach it get the old cluster. recover run with its host compares its data, ' +
    'sets it aside, and makes it a member',
  returns: 'recover',
};

export const BLOCK_UNEVEN: Cause = {
  id: 'block-uneven',
  summary: 'Not every member blocks the voters of the cluster before its recovery',
  check:
    'A member lacks the rules, has lost them to a reload of its firewall, or blocks a machine that is a member now',
  repair: 'recover run gives all members the same block, and stops no server for that',
  returns: 'recover',
};

export const DIVERGED: Cause = {
  id: 'diverged',
  summary: 'The members hold different data',
  check: 'Their hashes differ at the same revision, or the corruption alarm is raised',
  repair: 'Save a snapshot of each member, and replace the one that differs',
  returns: 'itself',
};

export const QUOTA_FULL: Cause = {
  id: 'quota-full',
  summary: 'The database has used up its quota, or soon will',
  check: 'The alarm NOSPACE is raised, or the file is close to the quota',
  repair: 'Defragment it, compact its history if that is not enough, and end the alarm. doctor --execute does that',
  returns: 'itself',
};

export const SEALED: Cause = {
  id: 'sealed',
  summary: 'The server is sealed',
  check: 'It says so. Without automatic unsealing, it is sealed after every start',
  repair:
    'If it has unseal keys, unseal it. With auto-unseal, correct what its log says about its key service or its peers',
  returns: 'itself',
};

export const AUDIT_BLOCKED: Cause = {
  id: 'audit-blocked',
  summary: 'The server refuses requests, because it cannot write its audit log',
  check: 'Its log names the audit device and the error. It answers a request only if one device has recorded it',
  repair:
    'Let the audit device accept writes again, for example by freeing space on its volume. A restart does not help, and seals the server',
  returns: 'itself',
};

export const UNKNOWN: Cause = {
  id: 'unknown',
  summary: 'The server has failed, and the reason is not known',
  check: 'Its log has a fatal error that fits no other cause',
  repair: 'Read the quoted error, and correct what it names. Leave the data as it is until the reason is known',
  returns: 'restart',
};
