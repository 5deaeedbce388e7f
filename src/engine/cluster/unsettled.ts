import { quorumOf } from '../model/raft.ts';
import { lacksAnswers } from './election.ts';
import { findMember, groupClusters, type ServingCluster } from './situation/members.ts';
import { type HostFacts, provenCluster } from './view.ts';
import { hasMissedRequest } from '../live/endpoint-state.ts';

/**
 * Whether a slow answer or an election may explain what the servers have said. One such look must not decide that a
 * server has to be started or replaced, so they are asked again.
 * @param named The number of hosts, with those that cannot be reached.
 */
export function isUnsettled(hosts: readonly HostFacts[], named: number): boolean {
  const candidates = hosts.filter(mayServe);
  // Even one server may be a cluster that serves, if it was forced to be alone.
  if (hosts.some(({ state }) => state !== null && hasMissedRequest(state))) return true;
  const clusters = groupClusters(hosts);
  const unconfirmed = hosts.filter(({ state, cluster }) => state?.state === 'serving' && !cluster.isKnown);
  if (unconfirmed.length > 1 && unconfirmed.some(({ state }) => state?.isLeader)) return true;
  if (clusters.length === 0 && named === 1) return candidates.some(({ cluster }) => !cluster.isKnown);
  if (clusters.length === 0) return candidates.length >= quorumOf(named);
  return clusters.some((cluster) => lacksAnswers(cluster.list) || candidates.some((host) => isMissedBy(cluster, host)));
}

/** Whether a server runs, and has said nothing that would keep it from serving. */
export function mayServe({ state }: HostFacts): boolean {
  return state !== null && ['serving', 'no-leader', 'silent'].includes(state.state);
}

function isMissedBy({ list, hosts }: ServingCluster, host: HostFacts): boolean {
  const member = findMember(list, host);
  if (member === undefined) return false;
  if (hosts.includes(host)) return !member.healthy;
  return provenCluster(host) === null && (host.state?.memberId ?? member.id) === member.id;
}
