import { RefusedError } from '../errors.ts';
import { commandText } from '../model/command.ts';

export const MIXED_CLUSTERS = 'the endpoints belong to different clusters';

/** What one endpoint reports about its cluster. Facts that it does not report are null or empty. */
export interface ClusterView {
  readonly endpoint: string;
  readonly clusterId: string | null;
  readonly memberIds: readonly string[];
  /** The peer addresses of the members. */
  readonly addresses: readonly string[];
  readonly leader: string | null;
}

/** The endpoints of one of several clusters. */
export interface EndpointGroup {
  /** The id of the cluster, or its servers where it has no id. */
  readonly name: string;
  readonly endpoints: readonly string[];
}

/** The endpoints lead to more than one cluster. The tool never chooses between them. */
export class MixedClustersError extends RefusedError {
  constructor(readonly groups: readonly EndpointGroup[]) {
    super(
      'mixed-clusters',
      `${MIXED_CLUSTERS}: ${groups.map(showGroup).join('; ')}`,
      `Name endpoints of one cluster. See what each cluster holds: ${commandText('doctor')}`,
      { lines: [`mixed-clusters: ${MIXED_CLUSTERS}`, ...groups.map(showGroup)] },
    );
  }
}

export function showGroup({ name, endpoints }: EndpointGroup): string {
  return `${name} at ${endpoints.join(', ')}`;
}

/** Groups endpoints by cluster. The result does not depend on the order in which they were named. */
export function groupByCluster(views: readonly ClusterView[]): EndpointGroup[] {
  const detail = ({ clusterId, memberIds, leader }: ClusterView): number =>
    Number(leader !== null) * 4 + Number(memberIds.length > 0) * 2 + Number(clusterId !== null);
  const informative = views
    .filter(({ clusterId, addresses }) => clusterId !== null || addresses.length > 0)
    .toSorted((a, b) => detail(b) - detail(a) || a.endpoint.localeCompare(b.endpoint));
  const groups: [ClusterView, ...ClusterView[]][] = [];
  for (const view of informative) {
    const own = groups.find((group) => !group.some((other) => areDifferentClusters(view, other)));
    if (own === undefined) groups.push([view]);
    else own.push(view);
  }
  return groups
    .map((group) => ({
      name:
        group.find(({ clusterId }) => clusterId !== null)?.clusterId ??
        `servers ${group[0].addresses.toSorted().join(', ')}`,
      endpoints: group.map(({ endpoint }) => endpoint).toSorted(),
    }))
    .toSorted((a, b) => showGroup(a).localeCompare(showGroup(b)));
}

/** @throws {MixedClustersError} */
export function refuseMixed(views: readonly ClusterView[]): void {
  const groups = groupByCluster(views);
  if (groups.length > 1) throw new MixedClustersError(groups);
}

function areDifferentClusters(a: ClusterView, b: ClusterView): boolean {
  if (a.clusterId !== null && b.clusterId !== null && a.clusterId !== b.clusterId) return true;
  const haveIds = a.memberIds.length > 0 && b.memberIds.length > 0;
  const [own, other] = haveIds ? [a.memberIds, b.memberIds] : [a.addresses, b.addresses];
  if (own.length > 0 && other.length > 0 && !own.some((member) => other.includes(member))) return true;
  // A recovered member keeps its ids. It and the rest of its old cluster each have a leader, and one of the two does
  // not list the other as a member.
  if (!haveIds || a.leader === null || b.leader === null || a.leader === b.leader) return false;
  return !a.memberIds.includes(b.leader) || !b.memberIds.includes(a.leader);
}
