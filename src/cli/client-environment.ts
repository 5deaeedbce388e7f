import type { ClusterKind } from '../engine/live/cluster.ts';
import type { Scope } from '../engine/live/connection.ts';
import { productNamed } from '../engine/products/index.ts';

/** The values of the variables that a product's own command line client reads. Those that are not set are null. */
export interface ClientEnvironment {
  readonly endpoints: string | null;
  readonly cacert: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  readonly token: string | null;
  readonly tokenFile: string | null;
  readonly serverName: string | null;
  /** True if every endpoint is reached with TLS, whatever its scheme. */
  readonly wantsTls: boolean;
  readonly scope: Scope;
  /** A domain whose SRV records list the members. */
  readonly discovery: string | null;
  readonly user: { readonly name: string; readonly password: string } | null;
}

export function clientEnvironment(kind: ClusterKind, env: NodeJS.ProcessEnv): ClientEnvironment {
  const names = productNamed(kind).client.variables;
  const read = (name: string | undefined): string | null => (name === undefined ? null : env[name] || null);
  return {
    endpoints: read(names.endpoints?.find((name) => env[name])),
    scope: { region: read(names.region), namespace: read(names.namespace), partition: read(names.partition) },
    discovery: read(names.discovery),
    cacert: read(names.cacert),
    cert: read(names.cert),
    key: read(names.key),
    token: read(names.token),
    tokenFile: read(names.tokenFile),
    serverName: read(names.serverName),
    wantsTls: /^(?:1|t|true)$/i.test(read(names.wantsTls) ?? ''),
    user: parseUser(read(names.user), read(names.password)),
  };
}

/** Whether the environment holds the endpoints of a cluster of this kind. */
export function isNamedIn(env: NodeJS.ProcessEnv, kind: ClusterKind | null): boolean {
  if ((env['RAFT_INSPECTOR_ENDPOINTS'] ?? '') !== '') return true;
  return kind !== null && clientEnvironment(kind, env).endpoints !== null;
}

/** Takes `name:password`, or a name and a separate password. A name alone is ignored, because there is no prompt. */
function parseUser(user: string | null, password: string | null): ClientEnvironment['user'] {
  if (user === null) return null;
  if (password !== null) return { name: user, password };
  const at = user.indexOf(':');
  return at < 0 ? null : { name: user.slice(0, at), password: user.slice(at + 1) };
}
