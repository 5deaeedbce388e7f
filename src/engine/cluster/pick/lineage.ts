import type { Evidence } from '../../model/evidence.ts';
import { finding, type Finding } from '../../model/finding.ts';
import type { OperatorFacts } from './facts.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { PairComparison } from './divergence.ts';
import { splitUnrelated } from './kinship.ts';
import { type Ranking, rankMembers, type SeenPosition } from './rank.ts';
import type { SurveyedMember } from './survey.ts';

/** Members that belong to one cluster. */
export interface ClusterGroup {
  /** Null where the store has no cluster id. */
  clusterId: string | null;
  labels: string[];
  /** The recovery or restore that these members descend from; set if several groups have this cluster id. */
  lineage?: string;
  /** Set if another group has the same ids, so that only the names of its members can select it. */
  sharesIds?: true;
}

export interface Lineage {
  /** Every cluster that was read, including the selected one. */
  clusters: ClusterGroup[];
  /** The members of other clusters by label, each with the reason. */
  foreign: Map<string, string>;
  /** Set when it is unknown which cluster is meant. */
  conflict: string | null;
  /** Set if the clusters have the same ids, and only their logs show that they are unrelated. */
  isSplitByLogs?: true;
  clusterId: string | null;
  findings: Finding[];
}

/**
 * Groups the members by cluster id or, if the store has none, by configurations that share a server. A group is
 * selected only if it is larger than all the others together. Otherwise the operator has to name the cluster, as
 * also if the logs show that members with the same ids are unrelated.
 */
export function groupByLineage(
  evidences: readonly Evidence[],
  facts: OperatorFacts,
  pairs: readonly PairComparison[],
): Lineage {
  const groups = groupMembers(evidences);
  const groupId = (group: readonly Evidence[]): string | null =>
    group.find((evidence) => evidence.report.clusterId !== null)?.report.clusterId ?? null;
  const { clusterId: named } = facts;
  const wanted = named === undefined ? majorityGroup(groups) : groups.find((group) => matches(groupId(group), named));
  const clusters = groups.map((group): ClusterGroup => ({
    clusterId: groupId(group),
    labels: group.map((evidence) => evidence.report.label),
  }));
  const foreign = new Map<string, string>();
  const findings: Finding[] = [];
  if (!wanted) {
    const names = clusters.map(({ labels, clusterId }) => `${labels.join(', ')}: ${clusterId ?? 'no common server'}`);
    const conflict =
      facts.clusterId === undefined
        ? `the disks belong to different clusters (${names.join('; ')})`
        : `no disk belongs to cluster ${facts.clusterId} (${names.join('; ')})`;
    findings.push(finding('cluster-conflict', 'error', conflict, { fix: whichCluster(clusters) }));
    return { clusters, foreign, conflict, clusterId: null, findings };
  }
  const clusterId = groupId(wanted);
  const exclude = ({ label }: MemberReport, rule: string, reason: string, fix: string): void => {
    foreign.set(label, reason);
    findings.push(finding(rule, 'error', `${label} ${reason}`, { member: label, fix }));
  };
  for (const group of groups.filter((group) => group !== wanted)) {
    const other = groupId(group);
    const reason =
      other === null
        ? 'belongs to another cluster: its configurations share no server with the others'
        : `belongs to another cluster, ${other}`;
    for (const { report } of group)
      exclude(report, 'foreign-cluster', reason, 'Leave this disk out, or find the right one for this member');
  }
  const rivals = rivalLineages(wanted.map(({ report }) => report));
  if (rivals.length > 0) {
    const sides = rivals.map(({ labels, name }): ClusterGroup => ({
      clusterId,
      labels,
      lineage: name,
      sharesIds: true,
    }));
    const conflict = describeRivals(rivals);
    findings.push(finding('lineage-conflict', 'error', conflict, { fix: whichCluster(sides) }));
    return { clusters: sides, foreign, conflict, clusterId: null, findings };
  }
  // A forced recovery begins a new generation, which replaces the data of older ones, whatever their terms are.
  const newest = Math.max(...wanted.map(({ report }) => report.generation ?? 0));
  for (const { report } of wanted.filter(({ report }) => (report.generation ?? newest) !== newest))
    exclude(
      report,
      'older-generation',
      `belongs to generation ${report.generation} of its cluster, which a recovery replaced by generation ${newest}`,
      'Leave this disk out; to use its member again, set its data aside and let it join the recovered cluster under a new id',
    );
  const current = wanted.map(({ report }) => report.label).filter((label) => !foreign.has(label));
  const unrelated = splitUnrelated(current, pairs);
  if (unrelated.length > 1) {
    const sides = unrelated.map((labels): ClusterGroup => ({ clusterId, labels, sharesIds: true }));
    const ids = clusterId === null ? 'server ids' : `id, ${clusterId}`;
    const conflict =
      `the disks belong to different clusters that have the same ${ids}: ` +
      `they share no history (${unrelated.map((labels) => labels.join(', ')).join('; ')})`;
    findings.push(finding('cluster-conflict', 'error', conflict, { fix: whichCluster(sides) }));
    return { clusters: sides, foreign, conflict, isSplitByLogs: true, clusterId: null, findings };
  }
  return { clusters, foreign, conflict: null, clusterId, findings };
}

/**
 * Returns the sets of members whose data may be compared, which are those of one cluster, lineage and generation. Unlike
 * `groupByLineage`, it selects none of them.
 */
export function groupComparable(evidences: readonly Evidence[], pairs: readonly PairComparison[]): Evidence[][] {
  const split = (group: readonly Evidence[]): Evidence[][] => {
    const { clusters, foreign } = groupByLineage(group, {}, pairs);
    const named = clusters.map(({ labels }) =>
      group.filter(({ report }) => labels.includes(report.label) && !foreign.has(report.label)),
    );
    const rest = group.filter((evidence) => !named.some((each) => each.includes(evidence)));
    const parts = [...named, rest].filter((part) => part.length > 0);
    return parts.length > 1 ? parts.flatMap(split) : parts;
  };
  return split(evidences);
}

/** Asks the operator to choose a cluster, and lists the ids to choose from. */
export function whichCluster(clusters: readonly ClusterGroup[]): string {
  const choices = clusters.map(({ labels }) => labels.join(' ')).join('; or ');
  if (clusters.some(({ lineage }) => lineage !== undefined))
    return (
      `Name only the data directories of the lineage that was last in service: ` +
      `${choices}. Keep the others, which may hold other writes`
    );
  if (clusters.some(({ sharesIds }) => sharesIds)) return `Name the data directories of one cluster only: ${choices}`;
  const named = clusters.flatMap(({ clusterId, labels }) =>
    clusterId === null ? [] : [`--cluster-id ${clusterId} (${labels.join(', ')})`],
  );
  const others = clusters.length > 1 ? 'leave the disks of the other cluster out' : 'leave --cluster-id out';
  if (named.length === 0)
    return clusters.length > 1
      ? `The store has no cluster id: name the disks of one cluster only, ` +
          `${clusters.map(({ labels }) => labels.join(', ')).join('; or ')}`
      : 'The store has no cluster id: leave --cluster-id out';
  return `Choose a cluster: ${named.join(' or ')}; or ${others}`;
}

function matches(id: string | null, wanted: string): boolean {
  return id !== null && (id === wanted || (wanted.length >= 8 && id.startsWith(wanted)));
}

/** Returns the group that is larger than all the others together. */
function majorityGroup(groups: readonly Evidence[][]): Evidence[] | undefined {
  const total = groups.reduce((sum, group) => sum + group.length, 0);
  return groups.find((group) => group.length * 2 > total);
}

function groupMembers(evidences: readonly Evidence[]): Evidence[][] {
  const groups: { ids: Set<string>; servers: Set<string>; members: Evidence[] }[] = [];
  const unidentified: Evidence[] = [];
  for (const evidence of evidences) {
    const { clusterId } = evidence.report;
    const servers = new Set(
      clusterId === null
        ? evidence.configurations.flatMap((configuration) => [...configuration.voters, ...configuration.learners])
        : [],
    );
    if (clusterId === null && servers.size === 0) {
      unidentified.push(evidence);
      continue;
    }
    const related = groups.filter((group) =>
      clusterId === null ? [...servers].some((id) => group.servers.has(id)) : group.ids.has(clusterId),
    );
    const merged = related.shift() ?? { ids: new Set<string>(), servers: new Set<string>(), members: [] };
    for (const other of related) {
      for (const id of other.servers) merged.servers.add(id);
      merged.members.push(...other.members);
      groups.splice(groups.indexOf(other), 1);
    }
    if (!groups.includes(merged)) groups.push(merged);
    for (const id of servers) merged.servers.add(id);
    if (clusterId !== null) merged.ids.add(clusterId);
    merged.members.push(evidence);
  }
  // A member whose data names no cluster joins the group if there is only one. It never counts for a proof.
  if (groups.length === 0) return unidentified.length > 0 ? [unidentified] : [];
  const [first] = [...groups].sort((a, b) => b.members.length - a.members.length);
  if (groups.length === 1) first?.members.push(...unidentified);
  return groups.map((group) => group.members);
}

/** The members that descend from one recovery or restore, in a store that records generations. */
export interface LineageGroup {
  /** For example `generation 2, lineage 1f2e3d4c`. */
  readonly name: string;
  readonly labels: string[];
}

interface Descent extends LineageGroup {
  readonly generation: number;
  readonly id: string | null;
  readonly formerIds: Set<string>;
}

/**
 * Returns the lineages of one cluster that no other has replaced, or an empty list if there is only one. A later
 * generation replaces an earlier one only if it descends from it, because a backup of generation 1 can be restored
 * after generation 3 has run. Neither the terms nor the number of members show which lineage is in service.
 */
export function rivalLineages(reports: readonly MemberReport[]): LineageGroup[] {
  const byKey = new Map<string, Descent>();
  for (const { generation = null, lineage, label, lastEntry } of reports) {
    // A member that never received an entry does not belong to a lineage yet.
    if (generation === null || lastEntry.index === 0) continue;
    const { id = null, formerIds = [], unstartedPlanId = null } = lineage ?? {};
    const key = `${generation} ${id ?? unstartedPlanId ?? ''}`;
    const origin = id !== null ? `lineage ${id.slice(0, 8)}` : unstartedPlanId ? 'not started yet' : 'no lineage id';
    const name = `generation ${generation}, ${origin}`;
    const descent = byKey.get(key) ?? { name, labels: [], generation, id, formerIds: new Set() };
    byKey.set(key, descent);
    descent.labels.push(label);
    for (const former of formerIds) descent.formerIds.add(former);
  }
  const all = [...byKey.values()];
  const rivals = all.filter((earlier) => !all.some((later) => replaces(later, earlier)));
  return rivals.length > 1 ? rivals.map(({ name, labels }) => ({ name, labels })) : [];
}

export function describeRivals(rivals: readonly LineageGroup[]): string {
  const sides = rivals.map(({ labels, name }) => `${labels.join(', ')}: ${name}`);
  return `the data directories descend from different recoveries or restores (${sides.join('; ')})`;
}

/** If the earlier one has no id, only the generations can be compared. */
function replaces(later: Descent, earlier: Descent): boolean {
  return later.generation > earlier.generation && (earlier.id === null || later.formerIds.has(earlier.id));
}

/**
 * Ranks each cluster separately, for the case that it is unknown which cluster is meant. The floor belongs to one
 * lineage, so a member is never measured against what another cluster has committed. The floor of the result comes only
 * from what the operator saw.
 */
export function rankEachCluster(
  members: readonly SurveyedMember[],
  clusters: readonly ClusterGroup[],
  seen: readonly SeenPosition[],
): Ranking {
  const groups = clusters.map(({ labels }) => members.filter((member) => labels.includes(member.label)));
  const grouped = new Set(groups.flat());
  const unidentified = members.filter((member) => !grouped.has(member)).map((member) => [member]);
  const order = [...groups, ...unidentified].flatMap((group) => rankMembers(group).order);
  order.sort((a, b) => Number(a.disqualified !== null) - Number(b.disqualified !== null));
  return { ...rankMembers([], seen), order };
}

/** Completes the phrase "a candidate, …". Returns null if the member's cluster has no id. */
export function candidateCondition(label: string, clusters: readonly ClusterGroup[]): string | null {
  const { clusterId = null, lineage, sharesIds } = clusters.find((cluster) => cluster.labels.includes(label)) ?? {};
  if (lineage !== undefined) return `if its lineage is meant (${lineage})`;
  if (sharesIds) return 'if its cluster is meant';
  return clusterId === null ? null : `if cluster ${clusterId} is meant`;
}
