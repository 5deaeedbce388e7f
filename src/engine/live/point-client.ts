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
  const changes: VariableChanges = {};
  const set = (name: string | undefined, value: string | null = null): void => {
    if (name === undefined) return;
    changes[name] = value ?? undefined;
    if (names.fork !== undefined) changes[name.replace(names.fork.replaces, names.fork.prefix)] = value ?? undefined;
  };
  const removed = [names.endpoints ?? [], names.detours ?? [], names.discovery, names.wantsTls].flat();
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
