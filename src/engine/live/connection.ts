/**
 * Certificates as PEM text. Members of the embedded engine need all three; etcd takes an authority alone, or the
 * system's.
 */
export interface PemTexts {
  readonly ca: string | null;
  readonly certificate: string | null;
  readonly key: string | null;
}

/** What chooses the target behind an endpoint: the region of Nomad; the namespace and partition of Consul's keys. */
export interface Scope {
  readonly region?: string | null;
  readonly namespace?: string | null;
  readonly partition?: string | null;
}

/** Where a cluster is and who the caller is. */
export interface Connection {
  /** `host:port`, for etcd also with a scheme; at least one. */
  readonly endpoints: readonly string[];
  /** Null: whatever cluster answers. */
  readonly clusterId: string | null;
  /** Null: plain connections, which members of the embedded engine take on loopback only. */
  readonly tls: PemTexts | null;
  /** True: all named endpoints use TLS, so no password is sent to a plain address that a member announces. */
  readonly requiresTls?: boolean;
  /** True: the operator named the endpoints, so the member list reports those that could not be read. */
  readonly isNamed?: boolean;
  readonly scope?: Scope;
  /** True: the addresses that members tell of each other are not asked, as for one that was started on a copy. */
  readonly onlyEndpoints?: boolean;
  /** Where the leader takes its peers, when not at the address that its configuration names. */
  readonly peerUrl?: string;
  /** Where a member of the embedded engine is really dialled, when not at the address its configuration names. */
  readonly dial?: (id: string | null, address: string) => string;
  /** For kinds that know their clients by name and password. */
  readonly user?: { readonly name: string; readonly password: string } | null;
  /** For kinds that know their clients by a token. */
  readonly token?: string | null;
  /** The same for the embedded engine, whose tokens may be renewed while a command runs. */
  readonly currentToken?: () => string | undefined;
  /** W3C trace context for writes to the embedded engine. */
  readonly traceparent?: string | undefined;
  /** Name that the certificates carry, where that is not the host of the endpoint. */
  readonly serverName?: string | null;
}
