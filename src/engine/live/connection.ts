import type { Route } from '../system/route.ts';

/** Certificates as PEM text. The embedded engine needs all three. etcd also accepts a CA alone, or the system's. */
export interface PemTexts {
  readonly ca: string | null;
  readonly certificate: string | null;
  readonly key: string | null;
}

/** Selects the target behind an endpoint: a Nomad region, or the namespace and partition of Consul keys. */
export interface Scope {
  readonly region?: string | null;
  readonly namespace?: string | null;
  readonly partition?: string | null;
}

/** The endpoints of a cluster and the credentials of the caller. */
export interface Connection {
  /** At least one `host:port` or URL. */
  readonly endpoints: readonly string[];
  /** Null accepts any cluster. */
  readonly clusterId: string | null;
  /** Null means plain connections, which the embedded engine accepts on loopback only. */
  readonly tls: PemTexts | null;
  /** Set if all named endpoints use TLS. No password is then sent to a plain address that a member advertises. */
  readonly requiresTls?: boolean;
  /** Set if the operator named the endpoints. The member list then reports those that could not be read. */
  readonly isNamed?: boolean;
  /** The number of named hosts that have no endpoint here, because they could not be used. */
  readonly absentMembers?: number;
  /** The time that one member gets to answer before the list goes on without it. */
  readonly memberMs?: number;
  readonly scope?: Scope;
  /** Do not contact the addresses that members advertise, for example because the server runs on a copy. */
  readonly onlyEndpoints?: boolean;
  /** The leader's peer URL, if it differs from the one in its configuration. */
  readonly peerUrl?: string;
  /** Maps the configured address of a member of the embedded engine to the address that is dialled. */
  readonly dial?: (id: string | null, address: string) => string;
  /** Set if every connection goes through the hosts. Any certificate in `tls.ca` is then trusted, not only a root. */
  readonly route?: Route | undefined;
  /** For products that authenticate clients by name and password. */
  readonly user?: { readonly name: string; readonly password: string } | null;
  /** For products that authenticate clients by a token. */
  readonly token?: string | null;
  /** Replaces `token` for products whose tokens may be renewed while a command runs. */
  readonly currentToken?: () => string | undefined;
  /** W3C trace context for writes to the embedded engine. */
  readonly traceparent?: string | undefined;
  /** The name in the servers' certificates, if it is not the host of the endpoint. */
  readonly serverName?: string | null;
}
