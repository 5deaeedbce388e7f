import type { SnapshotFileReport } from '../../../model/snapshot-file.ts';
import { type HostDisk } from './disks.ts';
import { type HostsPick, isBlank } from './ranking.ts';
import { findMember, type ServingCluster } from './survey.ts';

// The comparisons of disks, clusters and snapshots on which the choice of a course rests.

/** Decides what a stopped or leaderless host does about a cluster that serves. `problem` ends before that cluster's name. */
export function judgeDisk(disk: HostDisk, cluster: ServingCluster): 'start' | 'rejoin' | { problem: string } {
  const { list } = cluster;
  const { host, fault } = disk;
  const { report } = disk.evidence;
  if (report.health === 'unreadable' || report.lastEntry.index === 0) return 'rejoin';
  const ids = new Set(list.members.map(({ id }) => id));
  const isRelated =
    (report.clusterId === null || report.clusterId === list.clusterId) &&
    (report.clusterId !== null || (report.confState?.members ?? []).some(({ id }) => ids.has(id)));
  if (isBlank(disk) && (!isRelated || !isUnused(cluster))) return 'rejoin';
  if (!isRelated) return { problem: `${host.name} holds data of another cluster than` };
  const isMember = report.memberId === null ? findMember(list, host) !== undefined : ids.has(report.memberId);
  // A member that runs may have received entries since the cluster was asked.
  if (report.commitFloor > list.commitIndex && !(host.isRunning && isMember))
    return { problem: `${host.name} holds committed entries up to ${report.commitFloor}, which is more than` };
  // Servers that found a cluster again get the same ids. A member cannot hold an entry of a term that is yet to come.
  const isSameGeneration = (report.generation ?? 0) === (list.generation ?? 0);
  if (isSameGeneration && report.lastEntry.term > list.term && !host.isRunning)
    return { problem: `${host.name} holds entries of term ${report.lastEntry.term}, and so of another history than` };
  return isMember && isSameGeneration && fault === null && host.state?.state !== 'removed' ? 'start' : 'rejoin';
}

/** The pick takes the cluster that most disks belong to. Here a person decides, since the others would be set aside. */
export function hasSeveralClusters({ outcome: { isMixed, clusters, findings } }: HostsPick): boolean {
  return (isMixed && clusters.length > 1) || findings.some(({ rule }) => rule === 'foreign-cluster');
}

export function hasLog({ evidence }: HostDisk): boolean {
  return evidence.report.lastEntry.index > 0;
}

/** Whether no client has ever written to a cluster. It is false if the product cannot tell. */
export function isUnused({ contents, hasOnlyDefaults = false }: ServingCluster): boolean {
  return hasOnlyDefaults || (contents !== null && contents.revision <= 1);
}

/** Compares by revision if both have one, because a restore begins a new log and keeps the revision. */
export function isAhead(snapshot: SnapshotFileReport, index: number, revision: number | null | undefined): boolean {
  const own = snapshot.state?.revision ?? null;
  return own !== null && revision != null ? own > revision : (snapshot.index ?? 0) > index;
}

export function describeAmount(index: number, revision: number | null | undefined): string {
  return revision == null ? `entry ${index}` : `revision ${revision}`;
}

export function serversOf({ confState }: SnapshotFileReport): string[] {
  return [...(confState?.voters ?? []), ...(confState?.learners ?? [])];
}

/** Every server that these disks know of, including former members. */
export function serversOn(disks: readonly HostDisk[]): string[] {
  return disks.flatMap(({ evidence }) => [
    ...evidence.configurations.flatMap(({ voters, learners }) => [...voters, ...learners]),
    ...(evidence.report.confState?.voters ?? []),
  ]);
}

/** Indexes and revisions can be compared only within one cluster. It is false if either side names no servers. */
export function isForeign(snapshot: SnapshotFileReport, servers: readonly string[]): boolean {
  const own = serversOf(snapshot);
  return own.length > 0 && servers.length > 0 && !own.some((id) => servers.includes(id));
}
