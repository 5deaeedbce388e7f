import { z } from 'zod';
import type { ClusterView } from '../../../live/mixed-clusters.ts';
import type { HttpAnswer } from '../../../system/http.ts';
import { alike, type CONFIGURATION, type Product } from './products.ts';

const PEERS = z.array(z.string());

/**
 * Which cluster an endpoint belongs to. A token is valid in one cluster only, so what a server tells everybody counts as
 * well: Vault its cluster id, Consul and Nomad the addresses of their servers.
 * @param configuration Null if the endpoint did not give it.
 * @param open Its answer to the call that needs no token.
 */
export function viewOf(
  endpoint: string,
  configuration: z.output<typeof CONFIGURATION> | null,
  open: HttpAnswer | null,
  { identity, anonymous }: Product,
): ClusterView {
  const said = parse(open?.body ?? '');
  const servers = configuration?.servers ?? [];
  return {
    endpoint,
    clusterId: anonymous.tells === 'id' ? identity.read(said) : null,
    memberIds: servers.map(({ id }) => id),
    addresses: configuration === null ? (PEERS.safeParse(said).data ?? []) : servers.map(({ address }) => address),
    leader: servers.find(({ leader }) => leader)?.id ?? null,
  };
}

function parse(body: string): unknown {
  try {
    return alike(JSON.parse(body));
  } catch {
    return null;
  }
}
