import { UsageError } from '../engine/errors.ts';
import type { ClusterKind } from '../engine/live/cluster.ts';
import { withoutCredentials } from '../engine/model/secrets.ts';
import { PRODUCTS } from '../engine/products/index.ts';

/**
 * If the kind is not known, the forms of all products are accepted.
 * @throws {UsageError} When it is not an endpoint of that kind of cluster.
 */
export function checkEndpoint(endpoint: string, kind: ClusterKind | undefined): void {
  refuseCredentials(endpoint);
  const forms = PRODUCTS.flatMap(({ name, client }) => ((kind ?? name) === name ? client.endpointForms : []));
  if (forms.includes('url-without-port') && /^https?:\/\/[^\s:/@]+\/?$/i.test(endpoint)) return;
  if (forms.includes('unix-socket') && /^unix:\/\/\/\S/.test(endpoint)) return;
  const port = /^(?:https?:\/\/)?(?:\[[0-9A-Fa-f:.%]+\]|[^\s:/@[\]]+):(\d{1,5})\/?$/i.exec(endpoint)?.[1];
  if (port === undefined || Number(port) < 1 || Number(port) > 65_535)
    throw new UsageError(
      `"${endpoint}" is not an endpoint`,
      'Write host:port, such as 10.0.0.11:7001 or [::1]:7001; or a URL: https://10.0.0.11:2379',
    );
}

/** Addresses are written to plans, runbooks and reports. @throws {UsageError} When one contains a password. */
export function refuseCredentials(address: string): void {
  const bare = withoutCredentials(address);
  if (bare === address) return;
  throw new UsageError(
    `the address ${bare} was given with a user name or password`,
    'Leave them out of the address. Set ETCDCTL_USER for etcd, and use --token-file for the other products',
  );
}

/** Makes an endpoint use TLS, as a variable such as `CONSUL_HTTP_SSL` demands. */
export function withTls(endpoint: string): string {
  return endpoint.startsWith('unix:') ? endpoint : `https://${endpoint.replace(/^https?:\/\//i, '')}`;
}
