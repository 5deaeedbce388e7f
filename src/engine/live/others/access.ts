import type { PemTexts } from '../connection.ts';

/** How the operator speaks to the cluster. */
export interface OthersAccess {
  /** Shown where a certificate is asked for. */
  readonly tls: PemTexts | null;
  /** Where clients reach the cluster, as the plan or the operator has it. */
  readonly endpoints: readonly string[];
  /** For etcd where it knows users. */
  readonly user: { readonly name: string; readonly password: string } | null;
  /** For the HTTP API of Consul, Nomad and Vault. It is sent to `endpoints` only. */
  readonly token: string | null;
  readonly serverName?: string | null;
}
