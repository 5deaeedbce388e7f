import type { LookupFunction } from 'node:net';
import type { Connection } from '../../../live/connection.ts';
import { HttpClient } from '../../../system/http.ts';
import { type HashicorpKind, PRODUCTS } from './products.ts';

/** Makes the client for the HTTP API of a product, and the URLs of the endpoints. It is the only place that adds a token. */
export function openApi(
  kind: HashicorpKind,
  { endpoints, tls, token, serverName }: Omit<Connection, 'clusterId'>,
  lookup?: LookupFunction,
): { client: HttpClient; urls: string[] } {
  const hasScheme = (endpoint: string): boolean => /^https?:\/\//i.test(endpoint);
  const toUrl = (endpoint: string): string =>
    (hasScheme(endpoint) ? endpoint : `${tls === null ? 'http' : 'https'}://${endpoint}`).replace(/\/+$/, '');
  const client = new HttpClient({
    tls,
    serverName: serverName ?? null,
    headers: token == null ? {} : { [PRODUCTS[kind].tokenHeader]: token },
    guessed: token == null || tls !== null ? [] : endpoints.filter((endpoint) => !hasScheme(endpoint)).map(toUrl),
    ...(lookup === undefined ? {} : { lookup }),
  });
  return { client, urls: endpoints.map(toUrl) };
}
