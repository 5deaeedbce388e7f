import type { HostData } from '../../hosts/data.ts';
import type { Host } from '../../hosts/host.ts';
import type { Service } from '../../hosts/service.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import type { ServerFacts } from '../../places/from.ts';
import type { Product } from '../../products/product.ts';

/** What the operator says about the servers. The rest is detected. */
export interface ServerHints {
  /** A unit, manifest, environment file or configuration on each host. */
  readonly from?: string | undefined;
  readonly serviceStop?: string | undefined;
  readonly serviceStart?: string | undefined;
  readonly kind?: ClusterKind | undefined;
}

/** The server that is installed on a host, whether it runs or not. All paths are paths on the host. */
export interface HostServer {
  readonly host: Host;
  readonly product: Product;
  /** The file or directory in which its settings were found. */
  readonly foundIn: string;
  readonly settings: ReadonlyMap<string, string>;
  readonly facts: ServerFacts;
  /** The words that start the program, without its subcommand and flags. Null if it runs in a container or is unknown. */
  readonly program: readonly string[] | null;
  readonly data: HostData;
  readonly service: Service;
}

/**
 * Finds the server on a host, and changes nothing.
 * @throws {HostError} If the host cannot be used.
 * @throws {UsageError} If there is no server, or there are several.
 */
export declare function findServer(host: Host, hints: ServerHints): Promise<HostServer>;
