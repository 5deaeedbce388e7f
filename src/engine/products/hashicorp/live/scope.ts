import type { Scope } from '../../../live/connection.ts';

/** Namespaces and partitions divide the keys of a Consul cluster; its servers and snapshots are the same for all. */
const KEY_PATHS = /^\/v1\/(?:kv|txn)\b/;

/** The path of a call, with the parameters that choose what it is about. */
export function withScope(path: string, { region, namespace, partition }: Scope): string {
  const parameters = Object.entries({ region, ...(KEY_PATHS.test(path) && { ns: namespace, partition }) });
  const query = parameters.flatMap(([name, value]) => (value == null ? [] : [`${name}=${encodeURIComponent(value)}`]));
  return query.length === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${query.join('&')}`;
}
