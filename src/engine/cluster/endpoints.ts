// The part of the view that needs no hosts: the member list, and what each endpoint says about itself.
import { InspectorError } from '../errors.ts';
import type { LiveCluster, SilentMember } from '../live/cluster.ts';
import { awaitsReports, findSilentFollowers, waitForReports, markSilent } from '../live/confirm-voters.ts';
import { type EndpointState, endpointState, isRefused } from '../live/endpoint-state.ts';
import { type LiveMember, type MemberList, toleranceOf } from '../live/member-list.ts';
import { parseHost } from '../system/route.ts';
import { hasTimeLimit } from '../system/time-limit.ts';
import { sleep } from '../system/wait.ts';
import { isTransient, resultOrError } from '../live/failures.ts';
import { placeMembers } from './identify.ts';
import { mayBeLost } from './view.ts';
import { compareVersions, releaseOf } from '../model/version.ts';
import { listDespiteStalls } from '../live/stalls.ts';

/** One row of the survey: what an endpoint says about itself, or a host on which no server could be asked. */
export interface EndpointRow extends Omit<EndpointState, 'endpoint' | 'state'> {
  /** Null for a host that could not be used. */
  readonly endpoint: string | null;
  /** Null unless hosts were named. */
  readonly host: string | null;
  /** `unknown` is for a host that could not be used, but may run a server. */
  readonly state: EndpointState['state'] | 'unknown';
}

/** What is needed to ask each endpoint about itself. */
export interface Surveyed {
  readonly endpoints: readonly string[];
  readonly ask: (endpoint: string, timeoutMs: number) => Promise<EndpointState>;
  /** Null unless the cluster is reached through hosts. */
  readonly hosts: {
    readonly servers: readonly NamedServer[];
    readonly unusable: readonly { readonly host: { readonly name: string }; readonly error: InspectorError }[];
    readonly access: { endpoint(server: Pick<NamedServer, 'host'>): string };
  } | null;
}

interface NamedServer {
  readonly host: { readonly name: string };
  readonly facts: { readonly name: string | null };
}

/** The member list or the reason why there is none. `rows` is empty if nothing gave a reason to ask the endpoints. */
export type Look = { readonly rows: readonly EndpointRow[] } & (
  | {
      readonly list: MemberList;
      readonly silent: readonly SilentMember[];
    }
  | { readonly list: null; readonly error: InspectorError }
);

const ASK_MS = 2000;
/** A healthy cluster usually lists its members sooner, and is then asked nothing else. */
const PROMPT_MS = 300;

/** A second request gets this many times as long as the first. */
export const PATIENCE = 3;

/** Lists the members. If a server says that it serves although it gave no list in time, it is asked again for longer. */
export async function lookAt(cluster: LiveCluster, access: Surveyed, timeoutMs: number): Promise<Look> {
  const look = await lookOnce(cluster, access, timeoutMs);
  const isMissed = look.list === null ? isTransient(look.error) : look.list.leader === null;
  const hasLeader = look.rows.some(({ state, isLeader }) => state === 'serving' && isLeader);
  return isMissed && hasLeader && !hasTimeLimit() ? lookOnce(cluster, access, PATIENCE * timeoutMs) : look;
}

/** If the list is slow or shows trouble, each endpoint is asked about itself at the same time. */
async function lookOnce(cluster: LiveCluster, access: Surveyed, timeoutMs: number, mayWait = true): Promise<Look> {
  const listed = new AbortController();
  let isWell = false;
  const listing = listDespiteStalls(cluster, timeoutMs).then((list) => {
    isWell = list.leader !== null && !list.unreadEndpoints && list.members.every(({ healthy }) => healthy);
    return list;
  });
  const [answer, rows] = await Promise.all([
    resultOrError(listing).finally(() => listed.abort()),
    sleep(PROMPT_MS, listed.signal).then(() =>
      isWell && !access.hosts?.unusable.length ? [] : surveyEndpoints(access, Math.min(timeoutMs, ASK_MS)),
    ),
  ]);
  if (answer instanceof InspectorError) return { list: null, error: answer, rows };
  // If every member has just answered, a row without an answer shows only that this machine is slow.
  const telling =
    isWell && rows.every((row) => row.endpoint !== null && (row.state === 'serving' || !hasTold(row))) ? [] : rows;
  const list = withRows(answer, telling);
  if (mayWait && isEarly(answer, list)) {
    await waitForReports(cluster, answer);
    return lookOnce(cluster, access, timeoutMs, false);
  }
  const askFollowers = () => askMembers(list, rows, access);
  const silent = await resultOrError(findSilentFollowers(cluster, list, { askFollowers }));
  if (silent instanceof InspectorError) return { list: null, error: silent, rows };
  return { list: markSilent(list, silent), silent, rows: telling };
}

/**
 * Whether a new leader still waits for the report of a member that may be up. A member that serves does not count
 * towards the failures that the cluster tolerates until its leader has heard from it.
 */
function isEarly(answer: MemberList, completed: MemberList): boolean {
  const mayBeUp = completed.members.filter(({ healthy, isUnknown }) => healthy || isUnknown === true);
  return awaitsReports({ ...answer, members: answer.members.filter(({ id }) => mayBeUp.some((up) => up.id === id)) });
}

/** The members whose own endpoints say that they serve. */
async function askMembers(list: MemberList, rows: readonly EndpointRow[], access: Surveyed) {
  const asked = rows.length > 0 ? rows : await surveyEndpoints(access, ASK_MS);
  return new Map(
    list.members.flatMap((member) => {
      const row = rowOf(member, list, asked);
      return row?.state === 'serving' ? [[member.id, row] as const] : [];
    }),
  );
}

async function surveyEndpoints({ endpoints, ask, hosts }: Surveyed, timeoutMs: number): Promise<EndpointRow[]> {
  const asked = endpoints.map(async (endpoint): Promise<EndpointRow> => {
    const server = hosts?.servers.find((each) => hosts.access.endpoint(each) === endpoint);
    const state = await ask(endpoint, timeoutMs);
    return { host: server?.host.name ?? null, ...state, name: state.name ?? server?.facts.name ?? null };
  });
  const unusable = (hosts?.unusable ?? []).map(({ host, error }): EndpointRow => {
    const state = mayBeLost(error) ? 'silent' : 'unknown';
    return { host: host.name, ...endpointState('', { problem: error.message }), endpoint: null, state };
  });
  const rows = [...(await Promise.all(asked)), ...unusable];
  return hosts === null
    ? rows
    : rows.toSorted((a, b) => (a.host ?? '').localeCompare(b.host ?? '', 'en', { numeric: true }));
}

/** Whether the server has said that it takes part in elections. */
export function isRunning({ state, isMute }: EndpointRow): boolean {
  return state === 'serving' || (state === 'no-leader' && isMute !== true);
}

/** Whether the server itself has told its state. */
export function hasTold(row: EndpointRow): boolean {
  return isRunning(row) || ['sealed', 'empty', 'removed'].includes(row.state);
}

/** Whether the rows say more than the member list: there is no leader, or the endpoints do not agree with it. */
export function isWorthShowing({ list, rows }: Pick<Look, 'list' | 'rows'>): boolean {
  if (rows.length === 0) return false;
  if (list?.leader == null) return true;
  const clusters = new Set(rows.flatMap(({ clusterId }) => clusterId ?? []));
  const isPlain = ({ state, endpoint }: EndpointRow): boolean =>
    endpoint !== null && ['serving', 'closed', 'silent'].includes(state);
  return clusters.size > 1 || !rows.every(isPlain);
}

function rowOf(member: LiveMember, { members }: MemberList, rows: readonly EndpointRow[]): EndpointRow | undefined {
  const claimants = rows.map((row) => ({
    row,
    state: row,
    identity: { id: null, name: null, address: null },
    machines: [parseHost(row.endpoint ?? ''), row.host ?? ''],
  }));
  const claims = placeMembers(members, claimants).get(member.id);
  // Several endpoints may lead to one server.
  return (claims?.original ?? (claims?.basis === 'id' ? claims.servers[0] : undefined))?.row;
}

/** The names of the hosts by the ids of their members, as far as names and addresses show it. It asks no server. */
export function hostsOfMembers(list: MemberList, { hosts }: Pick<Surveyed, 'hosts'>): Map<string, string> {
  const rows = (hosts?.servers ?? []).map((server): EndpointRow => {
    const state = endpointState(hosts?.access.endpoint(server) ?? '', { name: server.facts.name });
    return { ...state, host: server.host.name };
  });
  return new Map(
    list.members.flatMap((member) => {
      const host = rowOf(member, list, rows)?.host;
      return host == null ? [] : [[member.id, host] as const];
    }),
  );
}

/** Completes a member list with what the endpoints say about themselves. */
export function withRows(list: MemberList, rows: readonly EndpointRow[]): MemberList {
  const matched = list.members.map((member) => rowOf(member, list, rows));
  // If there is a row for each member and none of the remaining ones answers, it does not matter which is whose.
  const spare = rows.filter((row) => !matched.includes(row));
  const areAllDown =
    rows.length === list.members.length &&
    spare.length < rows.length &&
    spare.every(({ state }) => state === 'closed' || state === 'silent');
  const members = list.members.map((member, at): LiveMember => {
    const row = matched[at];
    if (row === undefined && areAllDown && member.isUnknown === true) {
      const { isUnknown: _unknown, ...known } = member;
      return { ...known, problem: 'it does not answer' };
    }
    if (row === undefined || row.state === 'unknown' || isRefused(row.state)) return member;
    const { isUnknown, ...known } = member;
    const version = chooseVersion(row.version, member.version);
    // A leader takes some seconds to notice this.
    if (row.state === 'sealed' || row.state === 'removed' || (row.state === 'empty' && !member.healthy))
      return { ...known, version, healthy: false, problem: row.problem };
    if (isUnknown !== true && (list.leader !== null || member.healthy || row.memberId === null)) return member;
    if (list.leader !== null && row.state === 'no-leader') return member;
    const healthy = row.state === 'serving' || row.state === 'no-leader';
    return { ...known, version, healthy, problem: healthy ? null : row.problem };
  });
  const unusable = rows.flatMap(({ endpoint, host, problem }) =>
    endpoint === null ? [{ endpoint: host ?? '', problem: problem ?? '' }] : [],
  );
  // While a member is down, such a host is most likely its own.
  const unread = [...(list.unreadEndpoints ?? []), ...(members.every(({ healthy }) => healthy) ? unusable : [])];
  const most = (fact: 'term' | 'index'): number => Math.max(0, ...rows.map((row) => row[fact] ?? 0));
  return {
    ...list,
    members,
    term: list.term || most('term'),
    // An entry that a member has applied is committed.
    commitIndex: list.commitIndex || most('index'),
    failuresTolerated: Math.min(list.failuresTolerated, toleranceOf(members).failuresTolerated),
    ...(unread.length > 0 && { unreadEndpoints: unread }),
  };
}

/** A server may add its edition or build to its version, which the list leaves out for all members alike. */
function chooseVersion(own: string | null, listed: string | null): string | null {
  if (own === null || listed === null) return own ?? listed;
  return listed === releaseOf(listed) && compareVersions(own, listed) === 0 ? listed : own;
}
