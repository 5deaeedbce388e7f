import type { ClusterKind } from '../engine/live/cluster.ts';
import type { Scope } from '../engine/live/connection.ts';

/** The variables that a product's own command line client reads. */
const VARIABLES = {
  etcd: {
    endpoints: 'ETCDCTL_ENDPOINTS',
    cacert: 'ETCDCTL_CACERT',
    cert: 'ETCDCTL_CERT',
    key: 'ETCDCTL_KEY',
    discovery: 'ETCDCTL_DISCOVERY_SRV',
  },
  consul: {
    endpoints: 'CONSUL_HTTP_ADDR',
    cacert: 'CONSUL_CACERT',
    cert: 'CONSUL_CLIENT_CERT',
    key: 'CONSUL_CLIENT_KEY',
    token: 'CONSUL_HTTP_TOKEN',
    tokenFile: 'CONSUL_HTTP_TOKEN_FILE',
    serverName: 'CONSUL_TLS_SERVER_NAME',
    wantsTls: 'CONSUL_HTTP_SSL',
    namespace: 'CONSUL_NAMESPACE',
    partition: 'CONSUL_PARTITION',
  },
  nomad: {
    endpoints: 'NOMAD_ADDR',
    cacert: 'NOMAD_CACERT',
    cert: 'NOMAD_CLIENT_CERT',
    key: 'NOMAD_CLIENT_KEY',
    token: 'NOMAD_TOKEN',
    serverName: 'NOMAD_TLS_SERVER_NAME',
    region: 'NOMAD_REGION',
  },
  vault: {
    endpoints: 'VAULT_ADDR',
    agent: 'VAULT_AGENT_ADDR',
    cacert: 'VAULT_CACERT',
    cert: 'VAULT_CLIENT_CERT',
    key: 'VAULT_CLIENT_KEY',
    token: 'VAULT_TOKEN',
    serverName: 'VAULT_TLS_SERVER_NAME',
  },
} as const satisfies Partial<Record<ClusterKind, Readonly<Record<string, string>>>>;

/** Kinds whose own client is configured by variables, in the order in which they are looked at. */
export const CLIENT_KINDS = Object.keys(VARIABLES) as (keyof typeof VARIABLES)[];

/** What those variables say; null where they are not set. */
export interface ClientEnvironment {
  readonly endpoints: string | null;
  readonly cacert: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  readonly token: string | null;
  readonly tokenFile: string | null;
  readonly serverName: string | null;
  /** True: every endpoint is reached with TLS, whatever its scheme. */
  readonly wantsTls: boolean;
  readonly scope: Scope;
  /** A domain whose SRV records name the members. */
  readonly discovery: string | null;
  readonly user: { readonly name: string; readonly password: string } | null;
}

export function clientEnvironment(kind: (typeof CLIENT_KINDS)[number], env: NodeJS.ProcessEnv): ClientEnvironment {
  const names: Readonly<Record<string, string>> = VARIABLES[kind];
  const text = (name: string | undefined): string | null => (name === undefined ? null : env[name] || null);
  return {
    // Vault's own client prefers the address of an agent.
    endpoints: text(names['agent']) ?? text(names['endpoints']),
    scope: { region: text(names['region']), namespace: text(names['namespace']), partition: text(names['partition']) },
    discovery: text(names['discovery']),
    cacert: text(names['cacert']),
    cert: text(names['cert']),
    key: text(names['key']),
    token: text(names['token']),
    tokenFile: text(names['tokenFile']),
    serverName: text(names['serverName']),
    wantsTls: /^(?:1|t|true)$/i.test(text(names['wantsTls']) ?? ''),
    user: kind === 'etcd' ? userOf(text('ETCDCTL_USER'), text('ETCDCTL_PASSWORD')) : null,
  };
}

/** Whether the environment says where a cluster of this kind is. */
export function isNamedIn(env: NodeJS.ProcessEnv, kind: ClusterKind | null): boolean {
  if ((env['RAFT_INSPECTOR_ENDPOINTS'] ?? '') !== '') return true;
  return kind !== null && kind !== 'native' && clientEnvironment(kind, env).endpoints !== null;
}

/** `name:password`, or the password in its own variable. A name without one is ignored: there is no prompt. */
function userOf(user: string | null, password: string | null): ClientEnvironment['user'] {
  if (user === null) return null;
  if (password !== null) return { name: user, password };
  const at = user.indexOf(':');
  return at < 0 ? null : { name: user.slice(0, at), password: user.slice(at + 1) };
}
