import type { Cause } from '../../model/troubles.ts';

export const HISTORY_COMPACTED: Cause = {
  id: 'history-compacted',
  summary: 'A client asks for a revision that has been compacted',
  check: 'Reads of the current revision work',
  repair: 'Let the client read the current state again, or keep more history. The cluster itself needs no repair',
  returns: 'itself',
};

export const DIRECTORY_VANISHED: Cause = {
  id: 'directory-vanished',
  summary: 'A directory of the member has disappeared while it was running',
  check: 'The path in the message does not exist, or has been created again since',
  repair:
    'Find what has moved, deleted or unmounted it, such as a restore under a running member or a cleaner of /tmp, ' +
    'and keep --data-dir in a permanent place. If the data still exists, put it back and start the member. ' +
    'Otherwise let recover run replace it, or restore a snapshot if it was the only one',
  returns: 'restart',
};

export const LEARNER_WAITING: Cause = {
  id: 'learner-waiting',
  summary: 'A member that was added earlier has not started or caught up',
  check: 'The member list shows a learner, or a member without a name',
  repair: 'Start that member and let it reach its peers, or remove it if it is no longer wanted. Then add the next one',
  returns: 'itself',
};

export const WRONG_CLUSTER_TOKEN: Cause = {
  id: 'wrong-cluster-token',
  summary: 'The token of k3s or RKE2 is not the one with which the cluster was created',
  check: 'It differs from the file server/token on a server of that cluster, or from the time of the snapshot',
  repair: 'Start the server with the original token. Do not delete the bootstrap data',
  returns: 'restart',
};

export const BOOTSTRAP_FILES_NEWER: Cause = {
  id: 'bootstrap-files-newer',
  summary: 'k3s or RKE2 has certificates or credentials on its disk that are newer than those in etcd',
  check: 'The message lists the files. They were changed by hand, or an older snapshot was restored',
  repair: 'Move only those files to a safe place, and start the server. It writes them again from etcd',
  returns: 'restart',
};

export const RESTORE_TARGET_EXISTS: Cause = {
  id: 'restore-target-exists',
  summary: 'The directory into which a snapshot is to be restored is not empty',
  check: 'It holds the data of a member, or that of an earlier restore',
  repair: 'Restore into a new directory, and keep the old one until the cluster works again',
  returns: 'itself',
};

export const NODE_PASSWORD: Cause = {
  id: 'node-password',
  summary: 'k3s or RKE2 knows the name of this node with another password',
  check: 'The node was reinstalled and has lost /etc/rancher/node/password, or another machine has the same name',
  repair:
    'If the old node is gone, delete it with kubectl delete node, which also deletes its password. Otherwise ' +
    'give this one another node-name',
  returns: 'restart',
};

export const LEASE_EXPIRED: Cause = {
  id: 'lease-expired',
  summary: 'A client uses a lease that has expired or was revoked',
  check: 'etcdctl lease timetolive says so. The client or the cluster has paused for longer than the lease lasts',
  repair: 'Let the client take a new lease, and give it a longer TTL. If it recurs, look for elections and slow disks',
  returns: 'itself',
};

export const ENCRYPTION_KEY_MISSING: Cause = {
  id: 'encryption-key-missing',
  summary: 'kube-apiserver lacks the key with which objects in etcd were encrypted',
  check: 'The stored value begins with k8s:enc: and a key name that --encryption-provider-config lacks or has changed',
  repair:
    'Put the old key back into the EncryptionConfiguration of every API server, and restart them. ' +
    'After a restore, use the keys from the time of the snapshot. etcd itself needs no repair',
  returns: 'itself',
};
