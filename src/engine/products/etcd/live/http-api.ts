import { z } from 'zod';
import type { FeatureLevel, ServerSetup } from '../../../live/cluster.ts';
import type { Connection } from '../../../live/connection.ts';
import { tryParseJson } from '../../../model/is-record.ts';
import { HttpClient, readDateHeader } from '../../../system/http.ts';
import { parseEtcdEndpoint, toUrl } from './etcd-client.ts';
import type { EtcdStatus } from './merge-members.ts';
import type { LiveMember } from '../../../live/member-list.ts';
import { probeHttp } from '../../../live/probes.ts';
import { toDecimalId } from './methods.ts';

/** `GET /version`: the members agree on `etcdcluster`; from 3.6 on `storage` is the layout of the database. */
const VERSIONS = z.object({ etcdcluster: z.string(), storage: z.string().optional() });

/**
 * Reads the versions that each member operates at. Members that do not answer, such as those on a socket, are omitted.
 */
export async function readFeatureLevels(
  statuses: readonly EtcdStatus[],
  connection: Connection,
  timeoutMs: number,
): Promise<FeatureLevel[]> {
  const levels = await Promise.all(
    statuses.map(async ({ endpoint, memberId }): Promise<FeatureLevel[]> => {
      const page = await readPage(VERSIONS, `${toUrl(endpoint, connection.tls)}/version`, connection, timeoutMs);
      return page === null ? [] : [{ member: memberId, versions: [page.etcdcluster, page.storage ?? []].flat() }];
    }),
  );
  return levels.flat();
}

export async function readClock({ tls, route, serverName = null }: Connection, endpoint: string, timeoutMs: number) {
  const socketPath = /^unix:(\/.*)/.exec(parseEtcdEndpoint(endpoint).authority)?.[1];
  if (socketPath === undefined)
    return readDateHeader(new HttpClient({ tls, route, serverName }), `${toUrl(endpoint, tls)}/version`, timeoutMs);
  // A socket that a route leads to is on another machine.
  return route === undefined
    ? readDateHeader(new HttpClient({ socketPath }), 'http://localhost/version', timeoutMs)
    : null;
}

/** Returns null if there is no answer, or it does not fit the schema. */
async function readPage<T>(schema: z.ZodType<T>, url: string, connection: Connection, timeoutMs: number) {
  const { tls, route, serverName = null } = connection;
  const answer = await new HttpClient({ tls, route, serverName }).ask(url, { timeoutMs }).catch(() => null);
  return schema.safeParse(tryParseJson(answer?.body ?? '')).data ?? null;
}

/** `GET /debug/vars` has the command line of the process. */
const VARIABLES = z.object({ cmdline: z.array(z.string()) });
/** `GET /v2/keys/` lists the top of the v2 store, or says that it needs a user. */
const V2_KEYS = z.union([
  z
    .object({ action: z.literal('get'), node: z.object({ nodes: z.array(z.object({ key: z.string() })).default([]) }) })
    .transform(({ node }) => node.nodes.map(({ key }) => key)),
  z.object({ errorCode: z.number() }).transform(() => []),
]);

/** Reads how each member was started. Only the names of flags are kept, because their values may be secret. */
export function readSetups(
  statuses: readonly EtcdStatus[],
  connection: Connection,
  timeoutMs: number,
): Promise<ServerSetup[]> {
  return Promise.all(
    statuses.map(async ({ endpoint, memberId }) => {
      const url = toUrl(endpoint, connection.tls);
      const [variables, legacyKeys] = await Promise.all([
        readPage(VARIABLES, `${url}/debug/vars`, connection, timeoutMs),
        readPage<string[]>(V2_KEYS, `${url}/v2/keys/`, connection, timeoutMs),
      ]);
      const flags = variables?.cmdline.flatMap((word) => /^--?([a-z][a-z\d-]*)(?:=|$)/.exec(word)?.[1] ?? []);
      return { member: memberId, flags: flags ?? null, legacyKeys };
    }),
  );
}

/**
 * Reads a member's uptime from its metrics, by its own clock and to about a second. An address may belong to a load
 * balancer, so only an answer with the member's id counts. Returns null if there was none.
 */
export async function readUptimeMs(
  { id, clientUrls = [] }: LiveMember,
  connection: Connection,
  timeoutMs: number,
): Promise<number | null> {
  const { endpoints, tls } = connection;
  const scheme = tls === null ? 'http' : 'https';
  const named = endpoints.map((endpoint) => (endpoint.includes('://') ? endpoint : `${scheme}://${endpoint}`));
  for (const urls of [clientUrls, named.filter((url) => !clientUrls.includes(url))]) {
    const found = await Promise.all(urls.map((url) => uptimeAt(url, id, connection, timeoutMs)));
    const uptimeMs = found.find((value) => value !== null);
    if (uptimeMs !== undefined) return uptimeMs;
  }
  return null;
}

async function uptimeAt(
  url: string,
  id: string,
  { tls, route }: Connection,
  timeoutMs: number,
): Promise<number | null> {
  const probe = await probeHttp(`${url.replace(/\/$/, '')}/metrics`, {
    tls,
    route,
    signal: AbortSignal.timeout(timeoutMs),
  });
  if (probe.kind !== 'answer' || !probe.body.includes(`\netcd_server_id{server_id="${id}"}`)) return null;
  const startedMs = Number(/^process_start_time_seconds (\S+)$/m.exec(probe.body)?.[1]) * 1000;
  const uptimeMs = Date.parse(probe.headers.date ?? '') - startedMs;
  return Number.isFinite(uptimeMs) ? Math.max(0, uptimeMs) : null;
}

/**
 * Asks a member's peer port for the stream that a peer with the id `from` would open. The server checks the id first,
 * and answers 410 for a removed member, 404 for an unknown one, and 412 for one of another cluster.
 * @returns Whether the request was rejected, or null if there was no answer or the port needs TLS.
 * @throws {RangeError} When `from` is not a member id.
 */
export async function isTurnedAway(
  peerUrl: string,
  from: string,
  to: string,
  clusterId: string,
  timeoutMs: number,
  route?: Connection['route'],
): Promise<boolean | null> {
  toDecimalId(from);
  if (!peerUrl.startsWith('http://')) return null;
  const headers = {
    'X-Server-From': from,
    'X-Raft-To': to,
    'X-Etcd-Cluster-Id': clusterId,
    'X-Server-Version': '3.4.0',
    'X-Min-Cluster-Version': '3.0.0',
  };
  try {
    const response = await new HttpClient({ headers, route }).open(`${peerUrl}/raft/stream/msgapp/${from}`, {
      timeoutMs,
    });
    response.destroy(); // A stream that was granted never ends by itself.
    return [404, 410, 412].includes(response.statusCode ?? 0);
  } catch {
    return null;
  }
}
