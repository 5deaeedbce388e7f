import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import { measureData } from '../../../hosts/data.ts';
import { type Host, HostError } from '../../../hosts/host.ts';
import type { Contents } from '../../../live/cluster.ts';
import type { EndpointState } from '../../../live/endpoint-state.ts';
import type { LiveMember, MemberList } from '../../../live/member-list.ts';
import { showList } from '../../../model/measure-words.ts';
import { findServer, type HostServer } from '../../hosts/find-server.ts';
import { configuredIdentity } from '../../hosts/join.ts';
import type { RunOptions } from './options.ts';

const ASK_MS = 3000;
/** A host that is this far behind another is probably off the network, and takes seconds to time out. */
const PATIENCE_MS = 500;

/** A host that could be reached, and the state of its server. */
export interface SurveyedHost {
  readonly name: string;
  readonly server: HostServer;
  readonly identity: Awaited<ReturnType<typeof configuredIdentity>>;
  readonly isRunning: boolean;
  readonly hasFiles: boolean;
  /** Null if its server is not running. */
  readonly state: EndpointState | null;
  /** The cluster as its server sees it, if that cluster was seen to serve. */
  readonly view: { readonly list: MemberList; readonly contents: Contents | null } | null;
}

/** A cluster that has a leader and a majority. */
export interface ServingCluster {
  readonly list: MemberList;
  readonly contents: Contents | null;
  /** The hosts whose servers follow its leader. */
  readonly hosts: readonly SurveyedHost[];
  /** Set once its disk has shown that it holds only what the programs beside it create in any empty cluster. */
  readonly hasOnlyDefaults?: boolean;
}

export interface Survey {
  readonly hosts: readonly SurveyedHost[];
  /** The hosts that do not answer at all. */
  readonly missing: readonly HostError[];
  readonly clusters: readonly ServingCluster[];
}

/**
 * Does the same on all hosts at once, and leaves out those that do not answer.
 * @throws {HostError} If a host answers and cannot be used: it may hold the best data, so nothing is decided without it.
 */
export async function onReachable<T>(
  hosts: readonly Host[],
  work: (host: Host) => Promise<T>,
): Promise<{ found: T[]; missing: HostError[] }> {
  const found: T[] = [];
  const missing: HostError[] = [];
  for (const result of await Promise.allSettled(hosts.map(work))) {
    if (result.status === 'fulfilled') found.push(result.value);
    else if (result.reason instanceof HostError && result.reason.mayBeLost) missing.push(result.reason);
    else throw result.reason;
  }
  return { found, missing };
}

/**
 * Looks at every host and asks its server, and changes nothing.
 * @param missing Hosts that are already known not to answer.
 * @param meanwhile Is given each host whose server does not serve, if other hosts keep the survey waiting.
 */
export async function surveyHosts(
  options: RunOptions,
  missing: readonly HostError[] = [],
  meanwhile?: (host: SurveyedHost) => Promise<unknown>,
): Promise<Survey> {
  const wanted = options.hosts.filter(({ name }) => !missing.some(({ host }) => host === name));
  const timers: NodeJS.Timeout[] = [];
  const begun: Promise<unknown>[] = [];
  const asked = await onReachable(wanted, async (host) => {
    const found = await surveyHost(host, options);
    if (meanwhile !== undefined && found.view === null)
      timers.push(setTimeout(() => begun.push(Promise.allSettled([meanwhile(found)])), PATIENCE_MS));
    return found;
  }).finally(() => {
    for (const timer of timers) clearTimeout(timer);
    return Promise.all(begun);
  });
  const hosts = asked.found;
  const allMissing = [...missing, ...asked.missing];
  const [first] = allMissing;
  if (hosts.length === 0 && first !== undefined)
    throw new UnreachableError(`none of the hosts can be reached: ${first.message}`, first.hint);
  refuseMixedProducts(hosts);
  refuseRepeatedServer(hosts);
  return { hosts, missing: allMissing, clusters: groupClusters(hosts) };
}

async function surveyHost(host: Host, { hints, access }: RunOptions): Promise<SurveyedHost> {
  const server = await findServer(host, hints);
  const [identity, isRunning, { files }] = await Promise.all([
    configuredIdentity(server),
    server.service.isRunning(),
    measureData(server.data),
  ]);
  const found = { name: host.name, server, identity, isRunning, hasFiles: files > 0 };
  const state = isRunning ? await access.ask(server, ASK_MS) : null;
  if (state?.state === 'denied')
    throw new RefusedError(
      'not-authorized',
      `the server on ${host.name} does not accept the credentials: ${state.problem ?? state.endpoint}`,
      'Give certificates with --cacert, --cert and --key, or a token with --token-file. Nothing was changed',
    );
  if (state?.state !== 'serving') return { ...found, state, view: null };

  // A server remembers its leader for a while after the majority is gone. Only a read that needs one proves it.
  const cluster = await access.open([server]);
  try {
    const call = { timeoutMs: ASK_MS };
    const [list] = await Promise.all([cluster.memberList(call), cluster.probe(call)]);
    const contents = (await cluster.contents?.(call).catch(() => null)) ?? null;
    return { ...found, state, view: list.leader === null ? null : { list, contents } };
  } catch (error) {
    const isDenied = error instanceof RefusedError && error.rule === 'not-authorized';
    if (isDenied || !(error instanceof UnreachableError || error instanceof RefusedError)) throw error;
    return { ...found, state, view: null };
  } finally {
    await cluster.close();
  }
}

/** Servers are in one cluster if they agree on its id and list each other. Their leader may change while they are asked. */
function groupClusters(hosts: readonly SurveyedHost[]): ServingCluster[] {
  const clusters: (ServingCluster & { hosts: SurveyedHost[] })[] = [];
  for (const host of hosts) {
    const { view } = host;
    if (view === null || findMember(view.list, host) === undefined) continue;
    const same = clusters.find(
      ({ list, hosts: [first] }) =>
        list.clusterId === view.list.clusterId &&
        findMember(list, host) !== undefined &&
        first !== undefined &&
        findMember(view.list, first) !== undefined,
    );
    if (same === undefined) clusters.push({ ...view, hosts: [host] });
    else same.hosts.push(host);
  }
  return clusters;
}

/** The member that runs on a host. A server that answers is known by its id, and any other by its settings. */
export function findMember({ members }: Pick<MemberList, 'members'>, host: SurveyedHost): LiveMember | undefined {
  const id = host.view === null ? null : (host.state?.memberId ?? null);
  return members.find((member) => (id === null ? isConfiguredAs(host, member) : member.id === id));
}

/** Whether the settings of a host are those of this member. */
export function isConfiguredAs(
  { identity }: Pick<SurveyedHost, 'identity'>,
  member: { readonly id: string; readonly name: string | null; readonly addresses: readonly string[] },
): boolean {
  if (identity.address !== null && member.addresses.includes(identity.address)) return true;
  return member.id === identity.id || (identity.name !== null && member.name === identity.name);
}

function refuseMixedProducts(hosts: readonly SurveyedHost[]): void {
  if (new Set(hosts.map(({ server }) => server.product)).size <= 1) return;
  throw new UsageError(
    `the hosts run different products: ${showList(hosts.map(({ name, server }) => `${server.product.title} on ${name}`))}`,
    'Name the hosts of one cluster, or choose the product with --cluster-kind',
  );
}

/** One machine under two names would be recovered under the first, and set aside under the second. */
function refuseRepeatedServer(hosts: readonly SurveyedHost[]): void {
  for (const host of hosts) {
    const { address } = host.identity;
    const first = hosts.find((other) => other.identity.address === address);
    if (address !== null && first !== undefined && first !== host)
      throw new UsageError(
        `${first.name} and ${host.name} are both configured with the peer address ${address}`,
        'Name each machine once, and give each server its own address',
      );
  }
}
