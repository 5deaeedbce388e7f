// Chooses the servers whose data is compared with their leader's. Each function returns the difference, or null if none
// has been shown. A server without a leader may belong to another history, which has a diagnosis of its own.
import { findOddReplicas } from './compare-states.ts';
import type { EndpointRow, Look, Surveyed } from './endpoints.ts';
import type { LiveCluster } from '../live/cluster.ts';
import type { MemberList } from '../live/member-list.ts';
import { withConnection } from '../live/with-connection.ts';

type Access = Surveyed & { readonly only: (endpoints: readonly string[]) => Promise<LiveCluster> };
type Sample = Extract<Look, { list: MemberList }>;

export async function compareServing(
  cluster: LiveCluster,
  { list, rows }: Sample,
  access: Access,
  timeoutMs: number,
): Promise<string | null> {
  if (cluster.compareWithLeader === undefined || list.leader === null || list.members.length < 2) return null;
  // A sample has no rows if all members are well.
  return compare(rows.length === 0 ? access.endpoints : listServing(rows), access, timeoutMs);
}

/** A server that has found its leader only after the first sample was left out of its comparison. */
export async function compareAfterElection(
  cluster: LiveCluster,
  first: Sample,
  list: MemberList,
  access: Access,
  timeoutMs: number,
): Promise<string | null> {
  if (cluster.compareWithLeader === undefined || list.leader === null) return null;
  const wasLeftOut = ({ state, isMute }: EndpointRow): boolean =>
    (state === 'no-leader' && isMute !== true) || (state === 'serving' && first.list.leader === null);
  const endpoints = first.rows.filter(wasLeftOut).flatMap(({ endpoint }) => endpoint ?? []);
  const states = await Promise.all(endpoints.map((endpoint) => access.ask(endpoint, timeoutMs)));
  return compare(listServing(states), access, timeoutMs);
}

function listServing(rows: readonly Pick<EndpointRow, 'state' | 'endpoint'>[]): string[] {
  return rows.flatMap(({ state, endpoint }) => (state === 'serving' ? (endpoint ?? []) : []));
}

async function compare(endpoints: readonly string[], { only }: Access, timeoutMs: number): Promise<string | null> {
  if (endpoints.length === 0) return null;
  const found = await withConnection(only(endpoints), (opened) => findOddReplicas(opened, { timeoutMs }));
  return found.isKnown ? found.value : null;
}
