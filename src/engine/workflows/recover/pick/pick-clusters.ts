import type { PairComparison } from './divergence.ts';
import type { ClusterGroup } from './lineage.ts';
import { type Ranking, rankMembers, type SeenPosition } from './rank.ts';
import type { SurveyedMember } from './surveyed-member.ts';

/**
 * The ranking where it is unknown which cluster is meant: each cluster's disks stand by themselves, and no disk is
 * measured by what one of another cluster proves committed (the floor is one of a lineage). Only what the operator saw
 * counts for the intended cluster.
 */
export function rankApart(
  members: readonly SurveyedMember[],
  clusters: readonly ClusterGroup[],
  seen: readonly SeenPosition[],
): Ranking {
  const groups = clusters.map(({ labels }) => members.filter((member) => labels.includes(member.label)));
  const grouped = new Set(groups.flat());
  const silent = members.filter((member) => !grouped.has(member)).map((member) => [member]);
  const order = [...groups, ...silent].flatMap((group) => rankMembers(group).order);
  order.sort((a, b) => Number(a.disqualified !== null) - Number(b.disqualified !== null));
  return { ...rankMembers([], seen), order };
}

/** Whether two disks may be compared at all: no two clusters claim them. */
export function ofOneCluster({ a, b }: Pick<PairComparison, 'a' | 'b'>, clusters: readonly ClusterGroup[]): boolean {
  const of = (label: string): ClusterGroup | undefined => clusters.find((cluster) => cluster.labels.includes(label));
  const [first, second] = [of(a), of(b)];
  return first === undefined || second === undefined || first === second;
}

/** Completes "a candidate, "; null where the disk's cluster has no id. */
export function clusterName(label: string, clusters: readonly ClusterGroup[]): string | null {
  const { clusterId = null, lineage } = clusters.find((cluster) => cluster.labels.includes(label)) ?? {};
  if (lineage !== undefined) return `if its lineage is meant (${lineage})`;
  return clusterId === null ? null : `if cluster ${clusterId} is meant`;
}
