import { InspectorError, RefusedError, UnreachableError } from '../errors.ts';
import type { LiveCluster, SilentMember } from '../live/cluster.ts';
import { findSilentFollowers, markSilent } from '../live/confirm-voters.ts';
import type { Connection } from '../live/connection.ts';
import { type EndpointState, hasMissedRequest, isRefused } from '../live/endpoint-state.ts';
import { isDenied, isTransient, resultOrError, unlessUnreachable } from '../live/failures.ts';
import type { ConfiguredIdentity } from '../live/join-rules.ts';
import type { MemberList } from '../live/member-list.ts';
import { withConnection } from '../live/with-connection.ts';
import type { LostFile } from '../model/lost-files.ts';
import type { WorkloadState } from '../model/workload.ts';
import { withinTimeLimit } from '../system/time-limit.ts';
import { type Clock, retry } from '../system/wait.ts';
import { type Fact, observed, unknown } from './fact.ts';
import { provenMember } from './identify.ts';
import { groupClusters } from './situation/members.ts';
import { isUnsettled, mayServe } from './unsettled.ts';
import {
  answersAsMember,
  type ClusterView,
  type HostFacts,
  mayBeLost,
  type ObservedHost,
  provenCluster,
} from './view.ts';
import { repeatAfterStall } from '../live/stalls.ts';

const ASK_MS = 3000;
const ASK_AGAIN_MS = 12_000;
/** Long enough for most elections. */
const SETTLE_MS = 6000;
const PAUSE_MS = 500;
const DENIAL_MS = 2000;

/** The ways to look at a server on any platform. None of them changes anything. */
export interface Probes<Server> {
  readonly clock: Clock;
  describe(server: Server): Pick<HostFacts, 'name' | 'target' | 'dataDir'>;
  readIdentity(server: Server): Promise<ConfiguredIdentity>;
  isRunning(server: Server): Promise<boolean>;
  hasFiles(server: Server): Promise<boolean>;
  readLostFiles?(server: Server): Promise<Fact<readonly LostFile[]>>;
  /** Whether `hasFiles` would have to mount the volume of the server a second time. */
  needsHelper?(server: Server): Promise<boolean> | undefined;
  /** What the orchestrator of this server reports about all of them. */
  readWorkload?(server: Server): Promise<WorkloadState> | undefined;
  /** A server that does not answer is a result, and not an error. */
  ask(server: Server, timeoutMs: number): Promise<EndpointState>;
  open(servers: readonly Server[], options?: Pick<Connection, 'memberMs'>): Promise<LiveCluster>;
}

export interface ObserveOptions<Server> {
  /**
   * - `identity`: who each server is.
   * - `diagnosis`: also the cluster that it serves, and whether it has files if it serves none.
   * - `repair`: also the files of the others, lost files, and whether each follower receives entries.
   */
  readonly depth: 'identity' | 'diagnosis' | 'repair';
  /** Is given the first look at each host, while others may still be awaited. */
  readonly onHost?: (host: ObservedHost<Server>) => void;
}

type Answer = Pick<ObservedHost<unknown>, 'state' | 'cluster' | 'denial'>;

const STOPPED: Answer = { state: null, cluster: observed(null) };
const NOT_ASKED = unknown('it was not asked');

/**
 * Looks at all hosts at once, and changes nothing.
 * @param servers One for each host that was named. It may still be being found, or be the reason why there is none.
 */
export async function observeCluster<Server>(
  servers: readonly (Server | Promise<Server> | InspectorError)[],
  probes: Probes<Server>,
  { depth, onHost }: ObserveOptions<Server>,
): Promise<ClusterView<Server>> {
  const look = async (server: (typeof servers)[number]): Promise<ObservedHost<Server>> => {
    if (server instanceof InspectorError) throw server;
    const host = await observeHost<Server>(await server, probes, depth);
    onHost?.(host);
    return host;
  };
  const results = await Promise.all(servers.map((server) => resultOrError(look(server))));
  const failures = results.filter((result) => result instanceof InspectorError);
  const asked = results.flatMap((result) => (result instanceof InspectorError ? [] : [result]));
  if (depth === 'identity') return { hosts: asked, failures };
  const first = await confirmDenials(asked, probes);
  const readWorkload = () => first[0] && probes.readWorkload?.(first[0].server);
  // A server that is far behind does not know the token either, and its pod may show why.
  if (first.some(({ denial }) => denial !== undefined))
    return { hosts: first, failures, workload: await readWorkload() };
  const hosts = await settle(first, servers.length, probes);
  const [confirmed, workload] = await Promise.all([
    depth === 'repair' ? confirmFollowers(hosts, probes) : hosts,
    readWorkload(),
  ]);
  return { hosts: confirmed, failures, workload };
}

async function observeHost<Server>(
  server: Server,
  probes: Probes<Server>,
  depth: ObserveOptions<Server>['depth'],
): Promise<ObservedHost<Server>> {
  const ask = () => (depth === 'identity' ? askIdentity(server, probes) : askServer(server, probes, ASK_MS));
  const running = probes.isRunning(server);
  const [identity, answer, lostFiles, hadFiles] = await Promise.all([
    probes.readIdentity(server),
    running.then((isRunning) => (isRunning ? ask() : STOPPED)),
    running.then((isRunning) => (isRunning && depth === 'repair' ? probes.readLostFiles?.(server) : undefined)),
    depth === 'repair' ? listUnlessMounting(server, probes) : null,
  ]);
  const lookForFiles = async (): Promise<Fact<boolean>> => {
    // A server that has just started may have created its files since they were counted.
    if (hadFiles !== null) return observed(hadFiles || (answersAsMember(answer) && (await probes.hasFiles(server))));
    // A helper takes seconds and further rights.
    if (depth === 'identity' || provenCluster(answer) !== null) return NOT_ASKED;
    const found = await resultOrError(probes.hasFiles(server));
    if (!(found instanceof InspectorError)) return observed(found);
    if (depth === 'repair' || mayBeLost(found)) throw found;
    return unknown(found.message);
  };
  return {
    ...probes.describe(server),
    server,
    identity,
    isRunning: answer !== STOPPED,
    files: await lookForFiles(),
    ...(lostFiles && { lostFiles }),
    ...answer,
  };
}

/** Null if only a helper could tell, which a server that serves does not get. */
async function listUnlessMounting<Server>(server: Server, probes: Probes<Server>): Promise<boolean | null> {
  return (await probes.needsHelper?.(server)) === true ? null : probes.hasFiles(server);
}

async function askIdentity<Server>(server: Server, probes: Probes<Server>): Promise<Answer> {
  const first = await probes.ask(server, ASK_MS);
  return { state: hasMissedRequest(first) ? await probes.ask(server, ASK_AGAIN_MS) : first, cluster: NOT_ASKED };
}

/** Asks a running server about itself, and about the cluster that it serves. */
export async function askServer<Server>(
  server: Server,
  probes: Probes<Server>,
  timeoutMs = ASK_AGAIN_MS,
): Promise<Answer> {
  const state = await probes.ask(server, timeoutMs);
  if (isRefused(state.state)) {
    const denial = deniedError(probes.describe(server).name, state);
    return { state, cluster: unknown(denial.reason), denial };
  }
  if (hasMissedRequest(state) || state.state === 'closed') return { state, cluster: unknown('it does not answer') };
  if (state.state !== 'serving') return { state, cluster: observed(null) };

  // A server remembers its leader for a while after the majority is gone. Only a read that needs one proves it.
  const cluster = await probes.open([server], { memberMs: (timeoutMs * 2) / 3 });
  try {
    const [list, contents = null] = await repeatAfterStall(timeoutMs, (call) =>
      Promise.all([cluster.memberList(call), cluster.contents?.(call).catch(() => null), cluster.probe(call)]),
    );
    if (list.leader === null) return { state, cluster: unknown('its leader has just changed') };
    return { state, cluster: observed({ list, contents, isUnnamed: list.clusterId === cluster.kind }) };
  } catch (error) {
    if (!(error instanceof UnreachableError || error instanceof RefusedError)) throw error;
    return { state, cluster: unknown(error.message), ...(isDenied(error) && { denial: error }) };
  } finally {
    await cluster.close();
  }
}

function deniedError(host: string, { state, problem, endpoint }: EndpointState): RefusedError {
  if (state === 'untrusted')
    return new RefusedError(
      'not-authorized',
      `the certificate of the server on ${host} is not accepted: ${problem ?? endpoint}`,
      'Run doctor with the same hosts, which compares it with its file. Nothing was changed',
    );
  return new RefusedError(
    'not-authorized',
    `the server on ${host} cannot be asked with these credentials: ${problem ?? endpoint}`,
    'Give certificates with --cacert, --cert and --key, or a token with --token-file. ' +
      "If the server's own certificate is at fault, doctor with the same hosts names the file. Nothing was changed",
  );
}

/** A server that has just started knows a token only once it has applied its log. */
async function confirmDenials<Server>(first: readonly ObservedHost<Server>[], probes: Probes<Server>) {
  const { nowMs, pause } = probes.clock;
  const isDoubtful = ({ state, denial }: ObservedHost<Server>): boolean =>
    denial !== undefined && state?.state === 'serving';
  // If another server takes the token, it is a good one, and only has to arrive.
  const isAccepted = (hosts: readonly HostFacts[]): boolean => hosts.some((host) => provenCluster(host) !== null);
  const startedAt = nowMs();
  let hosts = first;
  while (hosts.some(isDoubtful) && nowMs() - startedAt < shareOfTime(isAccepted(hosts) ? SETTLE_MS : DENIAL_MS)) {
    await pause(PAUSE_MS);
    const askAgain = async (host: ObservedHost<Server>): Promise<ObservedHost<Server>> => {
      const { denial: _denial, ...rest } = host;
      return isDoubtful(host) ? { ...rest, ...(await askServer(host.server, probes)) } : host;
    };
    hosts = await Promise.all(hosts.map(askAgain));
  }
  return hosts;
}

/** Asks again, with a longer limit, for as long as the answers may only be late. */
async function settle<Server>(first: readonly ObservedHost<Server>[], named: number, probes: Probes<Server>) {
  const { nowMs, pause } = probes.clock;
  const askAgain = async (host: ObservedHost<Server>): Promise<ObservedHost<Server>> => {
    if (!mayServe(host)) return host;
    const timeoutMs = host.state?.state === 'serving' ? ASK_AGAIN_MS : SETTLE_MS;
    return { ...host, ...(await askServer(host.server, probes, shareOfTime(timeoutMs))) };
  };
  const endsAt = nowMs() + shareOfTime(SETTLE_MS);
  let hosts = first;
  while (isUnsettled(hosts, named) && nowMs() < endsAt) {
    await pause(PAUSE_MS);
    hosts = await Promise.all(hosts.map(askAgain));
  }
  return hosts;
}

/** Leaves most of a short `--timeout` to the rest of the command. */
function shareOfTime(wantedMs: number): number {
  return Math.ceil(withinTimeLimit(4 * wantedMs) / 4);
}

/** Marks the members as down that their cluster calls healthy, although they receive no entries. */
async function confirmFollowers<Server>(hosts: readonly ObservedHost<Server>[], probes: Probes<Server>) {
  const silentFor = new Map<HostFacts, readonly SilentMember[]>();
  for (const serving of groupClusters(hosts)) {
    const own = hosts.filter((host) => serving.hosts.includes(host));
    const silent = await withConnection(probes.open(own.map(({ server }) => server)), async (cluster) => {
      if (cluster.findSilent === undefined) return [];
      const confirm = async () =>
        findSilentOn(cluster, await cluster.memberList({ timeoutMs: ASK_AGAIN_MS }), own, probes);
      return unlessUnreachable(retry(confirm, { timeoutMs: ASK_AGAIN_MS, retryOn: isTransient, clock: probes.clock }));
    });
    const followers = serving.list.members.filter(({ isLeader }) => !isLeader);
    const unconfirmed = followers.map(({ id }) => ({ id, problem: 'its leader could not be asked about it in time' }));
    for (const host of own) silentFor.set(host, silent ?? unconfirmed);
  }
  return hosts.map((host): ObservedHost<Server> => {
    const served = provenCluster(host);
    if (served === null) return host;
    return { ...host, cluster: observed({ ...served, list: markSilent(served.list, silentFor.get(host) ?? []) }) };
  });
}

/** Returns the followers that are not seen to work. Those on these hosts are asked themselves. */
export function findSilentOn<Server>(
  cluster: LiveCluster,
  list: MemberList,
  hosts: readonly ObservedHost<Server>[],
  probes: Probes<Server>,
): Promise<SilentMember[]> {
  const ask = async ({ server, identity }: ObservedHost<Server>) => {
    const state = await probes.ask(server, ASK_MS);
    const id = provenMember(list.members, { identity, state })?.id;
    return id !== undefined && state.state === 'serving' ? [[id, state] as const] : [];
  };
  return findSilentFollowers(cluster, list, {
    askFollowers: async () => new Map((await Promise.all(hosts.map(ask))).flat()),
  });
}
