import type { MemberList } from '../../live/member-list.ts';
import { hasNeverJoined, type MemberReport } from '../../model/member-report.ts';
import { type SnapshotFileReport, serversOf } from '../../model/snapshot-file.ts';
import { quorumOf } from '../../raft/core/types.ts';
import type { PickOutcome } from '../pick/pick-outcome.ts';
import type { DiskFacts } from './facts.ts';
import { findMember, type ReadDisk, type ServingCluster } from './members.ts';

// The comparisons of disks, clusters and snapshots on which the choice of a course rests.

/** A cluster that no client has written to has only the entries that made it, and one for each election. */
const BLANK_ENTRIES = 32;

/** Whether a server created this data when it was started on an empty directory, and no client has written since. */
export function isBlank({ evidence: { report }, fault, hasOnlyDefaults }: DiskFacts): boolean {
  if (report.health === 'unreadable') return false;
  if (hasOnlyDefaults) return true;
  if (report.lastEntry.index === 0) return hasNeverJoined(report);
  const revision = report.state?.revision ?? null;
  return fault === null && revision !== null && revision <= 1 && report.lastEntry.index <= BLANK_ENTRIES;
}

/** Decides what a stopped or leaderless host does about a cluster that serves. `problem` ends before that cluster's name. */
export function judgeDisk(disk: ReadDisk, cluster: ServingCluster): 'start' | 'rejoin' | { problem: string } {
  const { list } = cluster;
  const { host, fault } = disk;
  const { report } = disk.evidence;
  if (report.health === 'unreadable' || report.lastEntry.index === 0) return 'rejoin';
  const isMember =
    report.memberId === null
      ? findMember(list, host) !== undefined
      : list.members.some(({ id }) => id === report.memberId);
  const isRelated = belongsTo(report, list) ?? (fault !== null && report.lastEntry.index <= list.commitIndex);
  if (isBlank(disk) && (!isRelated || !isUnused(cluster))) return 'rejoin';
  if (!isRelated) return { problem: `${host.name} holds data of another cluster than` };
  const problem = findLead(disk, list, isMember);
  if (problem !== null) return { problem };
  const isStartable = isSameGeneration(report, list) && fault === null && host.state?.state !== 'removed';
  return isMember && isStartable ? 'start' : 'rejoin';
}

/** Null if the data does not tell, as when its configuration was in a snapshot that is lost. */
function belongsTo({ clusterId, confState }: MemberReport, list: MemberList): boolean | null {
  if (clusterId !== null) return clusterId === list.clusterId;
  if (!confState?.members.length) return null;
  return confState.members.some(({ id }) => list.members.some((member) => member.id === id));
}

function isSameGeneration(report: MemberReport, list: MemberList): boolean {
  return (report.generation ?? 0) === (list.generation ?? 0);
}

/** Says what a disk holds that the cluster cannot have given it. */
function findLead({ host, evidence: { report } }: ReadDisk, list: MemberList, isMember: boolean): string | null {
  // A member that runs may have received entries since the cluster was asked.
  if (report.commitFloor > list.commitIndex && !(host.isRunning && isMember))
    return `${host.name} holds committed entries up to ${report.commitFloor}, which is more than`;
  // Servers that found a cluster again get the same ids. A member cannot hold an entry of a term that is yet to come.
  if (isSameGeneration(report, list) && report.lastEntry.term > list.term && !host.isRunning)
    return `${host.name} holds entries of term ${report.lastEntry.term}, and so of another history than`;
  return null;
}

/** The pick takes the cluster that most disks belong to. Here a person decides, since the others would be set aside. */
export function hasSeveralClusters({ isMixed, clusters, findings }: PickOutcome): boolean {
  return (isMixed && clusters.length > 1) || findings.some(({ rule }) => rule === 'foreign-cluster');
}

/**
 * Whether a majority of the voters lacks entries that another disk proves committed, as when disks were put back from
 * older copies. Such a majority could elect a leader and overwrite those entries.
 */
export function isOutvoted(disks: readonly ReadDisk[], voters: number): boolean {
  // The logs of servers that follow a leader grow while they are read, so they cannot be compared.
  const reports = disks
    .filter(({ fault, host }) => fault === null && host.state?.state !== 'serving')
    .map(({ evidence }) => evidence.report);
  const committed = Math.max(0, ...reports.map(({ commitFloor }) => commitFloor));
  return reports.filter(({ lastEntry }) => lastEntry.index < committed).length >= quorumOf(voters);
}

export function hasLog({ evidence }: DiskFacts): boolean {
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

/** Every server that these disks know of, including former members. */
export function serversOn(disks: readonly DiskFacts[]): string[] {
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
