import type { AskOthers } from '../../model/other-voters.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import type { EndpointState } from '../../live/endpoint-state.ts';
import type { HostServer } from './find-server.ts';

/** What the operator's flags, environment and profile give for one product. The endpoints may be empty. */
export type OperatorCredentials = (product: HostServer['product']) => Connection;

/**
 * Reaches the servers on the hosts, directly or through ssh. The operator's credentials come first. Without them, a
 * client certificate of a host is used, whose key is only ever held in memory.
 */
export interface ClusterAccess {
  /** Where a server takes clients, for screens and reports. */
  endpoint(server: HostServer): string;
  /** Asks one server about itself. A server that does not answer is a result, and not an error. */
  ask(server: HostServer, timeoutMs: number): Promise<EndpointState>;
  /** What `open` connects with: the endpoints of these servers as this machine reaches them, and the credentials. */
  connection(servers: readonly HostServer[]): Promise<Connection>;
  /** Opens the cluster through these servers. The caller closes it. */
  open(servers: readonly HostServer[]): Promise<LiveCluster>;
  /** Asks the voters in a member's data whether they run, as the host of `server` reaches them. */
  askOthersFrom(server: HostServer): Promise<AskOthers>;
}

export declare function accessThroughHosts(credentials: OperatorCredentials): ClusterAccess;
