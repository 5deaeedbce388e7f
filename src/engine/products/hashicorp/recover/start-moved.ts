import type { RaftServer } from '../disk/configuration.ts';
import type { Product } from './grow-back.ts';

/** How members that only moved are started: as usual, at their new addresses; and what else knows the old ones. */
export function movedHints(product: Product, servers: readonly RaftServer[]): string[] {
  const hosts = servers.map(({ address }) => address.slice(0, address.lastIndexOf(':')));
  const where = servers.map(({ id, address }) => `${id} at ${address}`).join(', ');
  const all = `Start all ${servers.length} members, ${where}`;
  switch (product) {
    case 'consul':
      return [all, `Their retry_join has to name the new hosts: ${JSON.stringify(hosts)}`];
    case 'nomad':
      return [all, `Their server_join { retry_join } has to name the new hosts: ${JSON.stringify(hosts)}`];
    case 'vault':
      return [all, 'Their cluster_addr has to be the new one; then unseal each of them'];
    case 'rqlite':
      return [all, 'Each needs its -raft-addr or -raft-adv-addr to be the new one, and the -node-id that stands here'];
    default:
      return [all, 'Do not let any of them bootstrap: there is a cluster already'];
  }
}
