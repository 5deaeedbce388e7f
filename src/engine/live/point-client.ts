import { hostOf } from '../system/route.ts';
import type { ClientVariables } from './client-conventions.ts';
import type { Connection } from './connection.ts';

/** Changes to the environment of a program. A variable that is undefined is removed. */
export type VariableChanges = Record<string, string | undefined>;

/** A cluster as another program on this machine can reach it. */
export interface ClientTarget extends Pick<Connection, 'endpoints' | 'token' | 'user' | 'serverName' | 'scope'> {
  /** The paths of PEM files. */
  readonly files?: { readonly ca: string | null; readonly certificate: string | null; readonly key: string | null };
  /** Set if no redirect can lead away from the target. */
  readonly followsRedirects?: boolean;
}

/** Reads a variable as the client does, for which the name of its fork wins. */
export function readClientVariable({ fork }: ClientVariables, name: string | undefined, env: NodeJS.ProcessEnv) {
  if (name === undefined) return null;
  const forked = fork === undefined ? undefined : env[name.replace(fork.replaces, fork.prefix)];
  return (forked ?? env[name]) || null;
}

/**
 * Returns the changes to `env` that lead a product's own client to the target, and nowhere else. If the target has no
 * token or user, those of the shell stay.
 */
export function pointClientAt(names: ClientVariables, target: ClientTarget, env: NodeJS.ProcessEnv): VariableChanges {
  const { endpoints, files, token, user, scope } = target;
  const changes = removeDetours(names, endpoints, env);
  const set = (name: string | undefined, value: string | null = null): void => {
    for (const each of listSpellings(names, name)) changes[each] = value ?? undefined;
  };
  const removed = [names.endpoints ?? [], names.discovery, names.wantsTls].flat();
  for (const name of [...removed, names.caText, names.caDirectory]) set(name);
  set(names.endpoints?.at(-1), names.takesOneEndpoint === true ? endpoints[0] : endpoints.join(','));
  set(names.cacert, files?.ca);
  set(names.cert, files?.certificate);
  set(names.key, files?.key);
  set(names.serverName, target.serverName);
  set(names.region, scope?.region);
  if (target.followsRedirects !== true) set(names.noRedirects, 'true');
  if (scope === undefined) set(names.missingOnOwnServers);
  if (token != null) {
    set(names.token, token);
    set(names.tokenFile);
  }
  if (user != null) {
    const isSeparate = readClientVariable(names, names.password, env) !== null;
    set(names.user, isSeparate ? user.name : `${user.name}:${user.password}`);
    set(names.password, isSeparate ? user.password : null);
  }
  return changes;
}

/** Returns the changes to `env` with which a client connects to the endpoints directly. */
export function removeDetours(
  names: ClientVariables,
  endpoints: readonly string[],
  env: NodeJS.ProcessEnv,
): VariableChanges {
  const detours = (names.detours ?? []).flatMap((name) => listSpellings(names, name));
  return { ...Object.fromEntries(detours.map((name) => [name, undefined])), ...bypassProxies(endpoints, env) };
}

function listSpellings({ fork }: ClientVariables, name: string | undefined): string[] {
  if (name === undefined) return [];
  return fork === undefined ? [name] : [name, name.replace(fork.replaces, fork.prefix)];
}

/** A proxy would reach its own loopback, or another machine at a private address. Other hosts may still need it. */
function bypassProxies(endpoints: readonly string[], env: NodeJS.ProcessEnv): VariableChanges {
  const hosts = [...new Set(endpoints.filter((endpoint) => !endpoint.startsWith('unix:')).map(hostOf))];
  const extend = (list: string | undefined): string => (list === '*' ? list : [list || [], hosts].flat().join(','));
  const { no_proxy: lower, NO_PROXY: upper, no_grpc_proxy: grpc } = env;
  return { no_proxy: extend(lower || upper), NO_PROXY: extend(upper || lower), no_grpc_proxy: grpc && extend(grpc) };
}

/**
 * Tells this tool, when a check calls it, that the addresses which the members advertise may lead to other machines. It
 * lists the address that each of RAFT_INSPECTOR_ENDPOINTS stands for.
 */
export const STANDS_FOR = 'RAFT_INSPECTOR_STANDS_FOR';

/** Keeps a connection to the endpoints of a check away from all other addresses. Any other connection is unchanged. */
export function keepToEndpoints(connection: Connection, env: NodeJS.ProcessEnv): Connection {
  const [local = [], real = []] = ['RAFT_INSPECTOR_ENDPOINTS', STANDS_FOR].map((name) => env[name]?.split(','));
  const [first] = connection.endpoints;
  if (!env[STANDS_FOR] || first === undefined || !local.includes(first)) return connection;
  const dial = (_id: string | null, address: string): string =>
    local.includes(address) ? address : (local[real.indexOf(address)] ?? first);
  return { ...connection, onlyEndpoints: true, dial };
}
