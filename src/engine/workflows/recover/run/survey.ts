import { RefusedError, UnreachableError, UsageError } from '../../../errors.ts';
import { measureData } from '../../../hosts/data.ts';
import { type Host, HostError } from '../../../hosts/host.ts';
import type { LiveCluster, SilentMember } from '../../../live/cluster.ts';
import { findSilentFollowers, markSilent } from '../../../live/confirm-voters.ts';
import { mayPass, unlessUnreachable } from '../../../live/failures.ts';
import type { MemberList } from '../../../live/member-list.ts';
import { showList } from '../../../model/measure-words.ts';
import { retry, sleep } from '../../../system/wait.ts';
import type { HostServer } from '../../hosts/find-server.ts';
import { findServer } from '../../hosts/platforms.ts';
import { configuredIdentity } from '../../hosts/join.ts';
import { answersAsMember } from '../../../cluster/situation/decide.ts';
import type { Move } from '../../../cluster/situation/decision.ts';
import type { HostFacts } from '../../../cluster/situation/facts.ts';
import { groupClusters, isConfiguredAs } from '../../../cluster/situation/members.ts';
import { isUnsettled, mayServe } from '../../../cluster/situation/unsettled.ts';
import type { RunOptions } from './options.ts';

export { findMember, isConfiguredAs } from '../../../cluster/situation/members.ts';

const ASK_MS = 3000;
const ASK_AGAIN_MS = 12_000;
/** Long enough for an election. */
const SETTLE_MS = 6000;
/** A host that is this far behind another is probably off the network, and takes seconds to time out. */
const PATIENCE_MS = 500;

/** A host that could be reached, and its server. */
export interface SurveyedHost extends HostFacts {
  readonly server: HostServer;
  /** Set by the decision if the address in its data does not lead to it. */
  readonly move?: Move | undefined;
}

export interface Survey {
  readonly hosts: readonly SurveyedHost[];
  /** The hosts that do not answer at all. */
  readonly missing: readonly HostError[];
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
    if (meanwhile !== undefined && found.view === null && !mayBeSlow(found))
      timers.push(setTimeout(() => begun.push(Promise.allSettled([meanwhile(found)])), PATIENCE_MS));
    return found;
  }).finally(() => {
    for (const timer of timers) clearTimeout(timer);
    return Promise.all(begun);
  });
  const hosts = await confirmViews(await settle(asked.found, options), options);
  const allMissing = [...missing, ...asked.missing];
  const [first] = allMissing;
  if (hosts.length === 0 && first !== undefined)
    throw new UnreachableError(`none of the hosts can be reached: ${first.message}`, first.hint);
  refuseMixedProducts(hosts);
  refuseRepeatedServer(hosts);
  return { hosts, missing: allMissing };
}

/** The data of a healthy server must not be copied because of a time-out. */
function mayBeSlow({ state }: HostFacts): boolean {
  return state?.isMute === true || state?.state === 'serving' || state?.state === 'silent';
}

/** Gives the servers more time for as long as their answers may only be late. */
async function settle(first: readonly SurveyedHost[], options: RunOptions): Promise<readonly SurveyedHost[]> {
  const askAgain = async (host: SurveyedHost): Promise<SurveyedHost> => {
    if (!mayServe(host)) return host;
    const timeoutMs = host.state?.state === 'serving' ? ASK_AGAIN_MS : SETTLE_MS;
    return { ...host, ...(await askServer(host.server, options, timeoutMs)) };
  };
  const endsAt = performance.now() + SETTLE_MS;
  let hosts = first;
  while (isUnsettled(hosts, options.hosts.length) && performance.now() < endsAt) {
    await sleep(PATIENCE_MS);
    hosts = await Promise.all(hosts.map(askAgain));
  }
  return hosts;
}

/** Marks the members as down that their cluster calls healthy, although they receive no entries. */
async function confirmViews(hosts: readonly SurveyedHost[], options: RunOptions): Promise<readonly SurveyedHost[]> {
  const confirmed = new Map<HostFacts, MemberList>();
  for (const serving of groupClusters(hosts)) {
    const own = hosts.filter((host) => serving.hosts.includes(host));
    const cluster = await options.access.open(own.map(({ server }) => server));
    const confirm = async () =>
      findSilentOn(cluster, await cluster.memberList({ timeoutMs: ASK_AGAIN_MS }), own, options);
    const silent = await unlessUnreachable(retry(confirm, { timeoutMs: ASK_AGAIN_MS, retryOn: mayPass })).finally(() =>
      cluster.close(),
    );
    const followers = serving.list.members.filter(({ isLeader }) => !isLeader);
    const unconfirmed = followers.map(({ id }) => ({ id, problem: 'its leader could not be asked about it in time' }));
    for (const host of own)
      if (host.view !== null) confirmed.set(host, markSilent(host.view.list, silent ?? unconfirmed));
  }
  return hosts.map((host) => {
    const list = confirmed.get(host);
    return list === undefined || host.view === null ? host : { ...host, view: { ...host.view, list } };
  });
}

/** Returns the followers that are not seen to work. Those on these hosts are asked themselves. */
export function findSilentOn(
  cluster: LiveCluster,
  list: MemberList,
  hosts: readonly SurveyedHost[],
  { access }: RunOptions,
): Promise<SilentMember[]> {
  const ask = async (host: SurveyedHost) => {
    const state = await access.ask(host.server, ASK_MS);
    const id = state.memberId ?? list.members.find((member) => isConfiguredAs(host, member))?.id;
    return id !== undefined && state.state === 'serving' ? [[id, state] as const] : [];
  };
  return findSilentFollowers(cluster, list, {
    askFollowers: async () => new Map((await Promise.all(hosts.map(ask))).flat()),
  });
}

async function surveyHost(host: Host, options: RunOptions): Promise<SurveyedHost> {
  const server = await findServer(host, options.hints);
  const hasFiles = async (): Promise<boolean> => (await measureData(server.data)).files > 0;
  const [identity, isRunning, hadFiles] = await Promise.all([
    configuredIdentity(server),
    server.service.isRunning(),
    hasFiles(),
  ]);
  const seen = isRunning ? await askServer(server, options, ASK_MS) : { state: null, view: null };
  return {
    name: host.name,
    target: host.target,
    dataDir: server.data.dataDir,
    server,
    identity,
    isRunning,
    // A server that has just started may have created its files since they were counted.
    hasFiles: hadFiles || (answersAsMember(seen) && (await hasFiles())),
    ...seen,
  };
}

export async function askServer(
  server: HostServer,
  { access }: RunOptions,
  timeoutMs = ASK_AGAIN_MS,
): Promise<Pick<HostFacts, 'state' | 'view'>> {
  const state = await access.ask(server, timeoutMs);
  if (state.state === 'denied')
    throw new RefusedError(
      'not-authorized',
      `the server on ${server.host.name} cannot be asked with these credentials: ${state.problem ?? state.endpoint}`,
      'Give certificates with --cacert, --cert and --key, or a token with --token-file. ' +
        "If the server's own certificate is at fault, doctor with the same hosts names the file. Nothing was changed",
    );
  if (state.state !== 'serving') return { state, view: null };

  // A server remembers its leader for a while after the majority is gone. Only a read that needs one proves it.
  const cluster = await access.open([server], { memberMs: (timeoutMs * 2) / 3 });
  try {
    const call = { timeoutMs };
    const [list] = await Promise.all([cluster.memberList(call), cluster.probe(call)]);
    const contents = (await cluster.contents?.(call).catch(() => null)) ?? null;
    return {
      state,
      view: list.leader === null ? null : { list, contents, isUnnamed: list.clusterId === cluster.kind },
    };
  } catch (error) {
    const isDenied = error instanceof RefusedError && error.rule === 'not-authorized';
    if (isDenied || !(error instanceof UnreachableError || error instanceof RefusedError)) throw error;
    return { state, view: null };
  } finally {
    await cluster.close();
  }
}

function refuseMixedProducts(hosts: readonly SurveyedHost[]): void {
  const title = ({ product, owner }: HostServer): string => owner?.title ?? product.title;
  if (new Set(hosts.map(({ server }) => title(server))).size <= 1) return;
  throw new UsageError(
    `the hosts run different products: ${showList(hosts.map(({ name, server }) => `${title(server)} on ${name}`))}`,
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
