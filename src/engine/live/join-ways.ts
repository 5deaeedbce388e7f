import type { HttpProbe } from './probes.ts';

/** An entry in the settings of a server, by which it looks for a cluster. */
export interface JoinTarget {
  /** The name of the setting, as the operator writes it. */
  readonly setting: string;
  /** `host:port`. Null if only the server can find it, as with a cloud discovery, whose text may hold a secret. */
  readonly address: string | null;
  /** Set if it asks a directory at this `host:port` by default, and finds nothing if none is there. */
  readonly directory?: string;
  /** Whether the API at that host speaks TLS. */
  readonly isSecure: boolean;
  /** Set if the entry is meant for other datacenters. */
  readonly isFederation?: true;
}

/**
 * What is behind an address that accepts connections.
 * - `cluster`: a server with data. `leader` is a peer address, or null if it has none that is seen to lead.
 * - `harmless`: a server that has no cluster, or one of another datacenter that knows no rival of this one.
 * - `unidentified`: it does not say.
 */
export type JoinAnswer =
  | { readonly kind: 'cluster'; readonly leader: string | null; readonly peers: readonly string[] }
  | { readonly kind: 'harmless' | 'unidentified' };

type Settings = ReadonlyMap<string, string>;

/** How the servers of a product find a cluster by themselves, whatever their data and this tool tell them. */
export interface JoinWays {
  /** Whether servers meet by gossip. They then do so at every start, and need no leader for it. */
  readonly isGossip: boolean;
  listTargets(settings: Settings): JoinTarget[];
  /** The host that a server advertises, if its settings say it, and the ports at which others know it. */
  describeSelf(settings: Settings): { readonly host: string | null; readonly ports: readonly number[] };
  /** The ports on which a server takes Raft and gossip from other servers, beginning with that for Raft. */
  listPeerPorts(settings: Settings): number[];
  /** Asks without a token, and changes nothing. @param get Sends a GET from the host of the server. */
  identify(
    target: JoinTarget & { readonly address: string },
    settings: Settings,
    get: (url: string) => Promise<HttpProbe>,
  ): Promise<JoinAnswer>;
}
