import { z } from 'zod';
import type { ClusterView } from '../../../live/mixed-clusters.ts';
import type { HttpAnswer } from '../../../system/http.ts';
import { type CONFIGURATION, type HashicorpApi, parseAnswer } from './api.ts';

const PEERS = z.array(z.string());

/**
 * Collects the facts that show which cluster an endpoint belongs to. A token is valid in one cluster only, so anonymous
 * answers count too: Vault reveals its cluster id, and Consul and Nomad the addresses of their servers.
 * @param configuration Null if the endpoint did not return it.
 * @param open The answer to the call that needs no token.
 */
export function toClusterView(
  endpoint: string,
  configuration: z.output<typeof CONFIGURATION> | null,
  open: HttpAnswer | null,
  { identity, anonymous }: HashicorpApi,
): ClusterView {
  const answer = parseAnswer(open?.body ?? '');
  const servers = configuration?.servers ?? [];
  return {
    endpoint,
    clusterId: anonymous.tells === 'id' ? identity[0].read(answer) : null,
    memberIds: servers.map(({ id }) => id),
    addresses: configuration === null ? (PEERS.safeParse(answer).data ?? []) : servers.map(({ address }) => address),
    leader: servers.find(({ leader }) => leader)?.id ?? null,
  };
}
