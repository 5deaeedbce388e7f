import { InspectorError, RefusedError, type RuleId } from '../../../errors.ts';
import type { LiveCluster } from '../../../live/cluster.ts';
import { type MemberList, nameOf } from '../../../live/member-list.ts';
import { unreadEndpoint } from '../../../live/unread-endpoints.ts';
import { probeHttp } from '../../../live/probes.ts';
import { adviseOnSeal } from '../../../live/seal-advice.ts';
import { commandText } from '../../../model/command.ts';
import { type EndpointGroup, groupByCluster, MIXED_CLUSTERS, showGroup } from '../../../live/mixed-clusters.ts';
import { PRODUCTS } from '../../../products/index.ts';
import type { Vitals } from '../../../live/health-rules.ts';
import { counted, showSize } from '../../../model/measure-words.ts';
import type { PemTexts } from '../../../live/connection.ts';
import { addressOf, type Route, splitAddress } from '../../../system/route.ts';
import { isValidFor, showNames } from '../host/certificates.ts';
import type { EndpointRow } from '../../../cluster/endpoints.ts';
import { shakeHands } from '../../../live/handshake.ts';
import { isDenied, resultOrError } from '../../../live/failures.ts';
import { withConnection } from '../../../live/with-connection.ts';
import { repeatAfterStall } from '../../../live/stalls.ts';

/** The reply of one endpoint when it is asked alone. */
export type EndpointReply =
  | { readonly endpoint: string; readonly list: MemberList }
  | { readonly endpoint: string; readonly list: null; readonly problem: string; readonly hint: string };

/** Opens the same cluster through only these endpoints. */
export type OpenEndpoints = (endpoints: readonly string[]) => Promise<LiveCluster>;

/** Asks each endpoint separately. Otherwise the others would hide one that is down or belongs to another cluster. */
export async function askEachEndpoint(
  endpoints: readonly string[],
  only: OpenEndpoints,
  timeoutMs: number,
): Promise<EndpointReply[]> {
  return Promise.all(
    endpoints.map(async (endpoint): Promise<EndpointReply> => {
      const list = await withConnection(only([endpoint]), (own) =>
        resultOrError(repeatAfterStall(timeoutMs, (call) => own.memberList(call))),
      );
      if (list instanceof InspectorError) return { ...unreadEndpoint(endpoint, list), list: null, hint: list.hint };
      return { endpoint, list };
    }),
  );
}

/** etcd does not serve clients until its cluster has elected its first leader. */
const HANGS = {
  problem: 'accepts connections but does not answer',
  hint: `It may be waiting for its first leader, or its disk may hang. See its log, and run ${commandText('doctor host')} there`,
};

/** The reply of an endpoint that cannot list the members, without asking it again. Null for one that may. */
export function knownReply(row: EndpointRow): (EndpointReply & { list: null }) | null {
  const { endpoint, state, isMute } = row;
  const because = (problem: string, hint: string) =>
    endpoint === null ? null : { endpoint, list: null, problem, hint };
  switch (state) {
    case 'closed':
      return because('refuses connections', 'Check that the member runs, and that the endpoint is its client address');
    case 'silent':
      return because('cannot be reached', 'Check the address, routes and firewalls');
    case 'sealed':
      return because('is sealed', adviseOnSeal(row));
    case 'removed':
      return because('was removed from its cluster', 'Stop it, and set its data aside before it joins again');
    case 'empty':
      return because('has not joined a cluster', 'It can join only while the others have a leader');
    case 'no-leader':
      return isMute === true ? because(HANGS.problem, HANGS.hint) : null;
    default:
      return null;
  }
}

/** Groups the endpoints by the cluster that each reports. */
export function groupReplies(replies: readonly EndpointReply[]): EndpointGroup[] {
  return groupByCluster(
    replies.flatMap(({ endpoint, list }) => {
      if (list === null) return [];
      const { members, leader, generation = 0 } = list;
      const named = generation > 1 ? `${list.clusterId} (generation ${generation})` : list.clusterId;
      // A cluster whose name could not be read has the name of its product as its id.
      const clusterId = PRODUCTS.some(({ name }) => name === named) ? null : named;
      const [memberIds, addresses] = [members.map(({ id }) => id), members.flatMap((member) => member.addresses)];
      return [{ endpoint, clusterId, memberIds, addresses, leader }];
    }),
  );
}

/**
 * Builds a refusal that shows what each cluster holds. It does not recommend one, because the larger cluster may be
 * empty, and the one with more data may have been replaced by a restore.
 */
export async function describeClusters(
  groups: readonly EndpointGroup[],
  only: OpenEndpoints,
  timeoutMs: number,
  rule: RuleId = 'mixed-clusters',
): Promise<RefusedError> {
  const shown = await Promise.all(
    groups.map(async (group) => ({ name: showGroup(group), facts: await describeContents(group, only, timeoutMs) })),
  );
  return new RefusedError(
    rule,
    `${MIXED_CLUSTERS}: ${shown.map(({ name, facts }) => `${name} (${facts})`).join('; ')}`,
    'Decide by what each cluster holds, not by its number of members: members that start without data can form a new, ' +
      'empty cluster.\nSave a snapshot of each cluster before you stop anything. Then name the endpoints of one cluster',
    { lines: [`${rule}: ${MIXED_CLUSTERS}`, ...shown.flatMap(({ name, facts }) => [name, `  ${facts}`])] },
  );
}

async function describeContents({ endpoints }: EndpointGroup, only: OpenEndpoints, timeoutMs: number): Promise<string> {
  const cluster = await only(endpoints);
  try {
    const list = await cluster.memberList({ timeoutMs });
    const contents = await cluster.contents?.({ timeoutMs });
    const names = list.members.map(({ id }) => nameOf(list, id)).toSorted();
    return [
      `${names.length === 1 ? 'member' : 'members'} ${names.join(' ')}`,
      list.leader === null ? 'no leader' : `leader ${nameOf(list, list.leader)}`,
      ...(list.commitIndex === 0 ? [] : [`index ${list.commitIndex}`]),
      ...(contents === undefined ? [] : [`revision ${contents.revision}`]),
      ...(contents?.keys == null ? [] : [counted(contents.keys, 'key')]),
      ...(contents === undefined ? [] : [showSize(contents.usedBytes)]),
    ].join(', ');
  } catch (error) {
    if (!(error instanceof InspectorError)) throw error;
    return isDenied(error)
      ? 'its contents cannot be read with these credentials'
      : `its contents cannot be read: ${error.message}`;
  } finally {
    await cluster.close();
  }
}

/** The expiry of the certificate that an endpoint presents; null if it presents none. */
export interface ShownCertificate {
  readonly endpoint: string;
  readonly validToMs: number | null;
  /** The names that it has, if its host is not among them and an authority has issued it. */
  readonly otherNames?: string;
}

/** Reads the certificate of each TLS endpoint. A server presents it before either side has to trust the other. */
export async function shownCertificates(
  endpoints: readonly string[],
  pem: PemTexts | null,
  timeoutMs: number,
  route?: Route,
): Promise<ShownCertificate[]> {
  const secure = endpoints.filter((endpoint) => (endpoint.includes('://') ? /^https:/i.test(endpoint) : pem !== null));
  return Promise.all(
    secure.map(async (endpoint) => {
      const shown = (await shakeHands(addressOf(endpoint), { timeoutMs, route }))?.certificate;
      if (shown === undefined) return { endpoint, validToMs: null };
      const fits = shown.issuer === shown.subject || isValidFor(shown, splitAddress(addressOf(endpoint)).host);
      return { endpoint, validToMs: Date.parse(shown.validTo), ...(!fits && { otherNames: showNames(shown) }) };
    }),
  );
}

export interface MemberVitals extends Vitals {
  /** How far the member's clock is ahead of this host's, to about a second. */
  readonly aheadMs: number | null;
}

/**
 * Reads the vitals of each healthy member from the first of its client URLs that serves metrics, which it does even
 * without a leader. Members that serve their metrics elsewhere are left out.
 */
export async function readVitals(
  { members }: MemberList,
  endpoints: readonly string[],
  parse: (metrics: string) => Vitals | null,
  pem: PemTexts | null,
  timeoutMs: number,
  route?: Route,
): Promise<MemberVitals[]> {
  const readAt = async (url: string): Promise<MemberVitals | null> => {
    const page = await fetchPage(url, '/metrics', pem, timeoutMs, route);
    const vitals = page?.status === 200 ? parse(page.body) : null;
    return page === null || vitals === null ? null : { ...vitals, aheadMs: page.aheadMs };
  };
  const found = members
    .filter(({ healthy }) => healthy)
    .map(async ({ clientUrls = [] }) => {
      const answers = await Promise.all(clientUrls.filter((url) => /^https?:/.test(url)).map(readAt));
      return answers.find((answer) => answer !== null) ?? [];
    });
  const vitals = (await Promise.all(found)).flat();
  const missing = members.filter(({ id, healthy }) => healthy && !vitals.some(({ member }) => member === id));
  if (missing.length === 0) return vitals;
  // A forwarded port may be the only way to a member.
  const urls = endpoints
    .map((endpoint) => (endpoint.includes('://') ? endpoint : `http${pem === null ? '' : 's'}://${endpoint}`))
    .filter((url) => /^https?:/.test(url) && !members.some(({ clientUrls }) => clientUrls?.includes(url)));
  const more = await Promise.all(urls.map(readAt));
  return [...vitals, ...missing.flatMap(({ id }) => more.find((answer) => answer?.member === id) ?? [])];
}

/** Gets a page, and works out from its Date header how far the server's clock is ahead. Null if there is no answer. */
export async function fetchPage(
  url: string,
  page: string,
  pem: PemTexts | null,
  timeoutMs: number,
  route?: Route,
): Promise<{ status: number; body: string; aheadMs: number | null } | null> {
  const askedAt = Date.now();
  const answer = await probeHttp(`${url.replace(/\/$/, '')}${page}`, {
    tls: pem,
    route,
    signal: AbortSignal.timeout(timeoutMs),
  });
  if (answer.kind !== 'answer') return null;
  // The header is rounded down to whole seconds.
  const aheadMs = Date.parse(answer.headers.date ?? '') + 500 - (askedAt + Date.now()) / 2;
  return { status: answer.status, body: answer.body, aheadMs: Number.isNaN(aheadMs) ? null : aheadMs };
}
