// The repairs for etcd in the image and the Helm chart of Bitnami.
import * as causes from '../../../model/causes.ts';
import * as logged from '../../../model/log-causes.ts';
import type { Reading } from '../../../model/troubles.ts';

export const BITNAMI_READINGS: readonly Reading[] = [
  {
    of: [causes.UNREACHABLE],
    clues: ['Unable to list members, are all members healthy'],
    summary: 'The job that runs before a Helm upgrade cannot list the members',
    repair:
      'Check that the pods of etcd run, and that the job has their endpoints, certificates and password. On a ' +
      'first install, as with Argo CD, or with one replica, set preUpgradeJob.enabled to false',
  },
  {
    of: [causes.MEMBER_REMOVED],
    record: /member not found/,
    clues: ['Updating member in existing cluster'],
    summary: 'The pod has the data of a member that the cluster no longer has',
    repair:
      'While the other pods have a leader and your keys, keep a copy of its volume, delete its claim and the ' +
      'pod, and let it join with initialClusterState existing. Set removeMemberOnContainerTermination to false ' +
      'if the chart has it',
  },
  {
    of: [causes.WRONG_OWNER, causes.WRONG_MODE],
    record: /\/bitnami\/etcd.*(?:permission denied|not permitted)/i,
    summary: 'The user of the container, by default 1001, may not use the volume',
    repair:
      'Run chown -R 1001 on the directory that is mounted. With the chart, set volumePermissions.enabled to true, ' +
      'which does that for volumes that ignore fsGroup, such as hostPath and NFS',
  },
  {
    of: [causes.BAD_SETTINGS],
    record: /ETCD_ROOT_PASSWORD/,
    summary: 'The image does not start without a password for the user root',
    repair: 'Set ETCD_ROOT_PASSWORD, or auth.rbac.rootPassword in the chart',
  },
  {
    of: [logged.NAME_UNRESOLVED],
    record: /Headless service domain/,
    summary: 'The headless Service does not resolve to an address for each pod',
    repair:
      'Check that all pods are scheduled, that clusterDomain in the chart is the domain of the Kubernetes cluster, ' +
      'and that DNS works from the pod. The Service needs publishNotReadyAddresses, and the StatefulSet ' +
      'podManagementPolicy Parallel',
  },
  {
    of: [causes.WRONG_IDENTITY],
    record: /member_id|properly stored|bad member ID arg.*parsing \W+: /,
    summary: 'The start script has no member id for the data of this pod',
    repair:
      'Look for the pod in etcdctl member list. If it is there, write its id into the file member_id in its data ' +
      'directory. Otherwise, while the others have a leader, move its data aside and let it join with ' +
      'initialClusterState existing. Later releases of the chart do not need that file',
  },
  {
    of: [causes.MEMBER_REMOVED],
    clues: ['Starting etcd setup', '/bitnami/etcd', 'Detected data from previous deployments'],
    summary: 'The pod has the data of a member that the cluster no longer has',
    repair:
      'While the other pods have a leader, move the data on its volume aside, and restart the pod with ' +
      'initialClusterState existing, so that its script adds it again. Set removeMemberOnContainerTermination to ' +
      'false if the chart has it, because that removes a member whenever its pod stops',
  },
  {
    of: [causes.DATA_LOST],
    record: /already been bootstrapped/,
    clues: ['Starting etcd setup', '/bitnami/etcd', 'There is no data at all'],
    repair:
      'Check that the pod has its volume, and that persistence.enabled is true. If its data is lost, let ' +
      'recover run add it again as a new member',
  },
  {
    of: [causes.MAJORITY_LOST],
    record: /no snapshot to restore/,
    summary: 'The pod is to restore a snapshot, and finds none',
    repair:
      'With startFromSnapshot, check existingClaim and snapshotFilename, and that the user 1001 may read the file. ' +
      'With disasterRecovery, the job has not saved one yet: if the pods still have their data, set ' +
      'disasterRecovery.enabled to false and start them together',
  },
  {
    of: [causes.MAJORITY_LOST],
    record: /not adding self to cluster|No active endpoints in cluster/,
    summary: 'The pod wants to join a running cluster, and finds no healthy member',
    repair:
      'If the cluster has never formed, as when a first install was run as an upgrade, set initialClusterState to ' +
      'new. Otherwise start the pods that have data, and read their logs. If they are healthy, check that this pod ' +
      'resolves their names and has the right root password and certificates',
  },
];
