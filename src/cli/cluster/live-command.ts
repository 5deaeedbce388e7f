import type { LiveCluster, ClusterKind } from '../../engine/live/cluster.ts';
import type { Answer, LiveAnswer } from '../frame/base-command.ts';
import { NoClusterError, UsageError } from '../../engine/errors.ts';
import { CLUSTER_KINDS, DEFAULT_KIND, PREFERRED_KIND, productNamed } from '../../engine/products/index.ts';
import type { Connection } from '../../engine/live/connection.ts';
import { unlessFailed } from '../../engine/live/failures.ts';
import type { MemberList } from '../../engine/live/member-list.ts';
import { keepToEndpoints } from '../../engine/live/point-client.ts';
import { manner, showWarning } from '../frame/output-options.ts';
import { clientEnvironment, checkEndpoint, isNamedIn, withPlainScheme } from './client-environment.ts';
import {
  buildConnection,
  checkHasRegions,
  liveFlags,
  type LiveFlagValues,
  operatorCredentials,
  profileOf,
  renewing,
  withProfile,
  namesHosts,
} from './live-flags.ts';
import { withClusterNamed } from './name-cluster.ts';
import { givenFlags, splitCommas, withJoinedLists } from '../flags/common.ts';
import type { ConnectedCluster } from '../../engine/operations/change/connected-cluster.ts';
import type { EndpointState } from '../../engine/live/endpoint-state.ts';
import type { Profile } from '../../engine/workflows/profiles/profile.ts';
import type { FoundServers } from '../../engine/sites/servers/usable-servers.ts';
import type { OpenedHosts } from '../flags/hosts.ts';
import { orElse } from '../../engine/system/or-else.ts';

export { liveFlags, type LiveFlagValues };

const LIST_MS = 2000;

/** An open cluster, and how it was named on the command line. */
export interface OpenedCluster extends ConnectedCluster {
  /** Like `through`, for reading. It does not even follow a redirect to the leader. */
  readonly only: (endpoints: readonly string[]) => Promise<LiveCluster>;
  /** Asks one of `endpoints` about itself. */
  readonly ask: (endpoint: string, timeoutMs: number) => Promise<EndpointState>;
  /** The endpoints with their credentials, for a command that opens clients of its own. */
  readonly reached: Connection;
  /** Set if `endpoints` cannot be connected to directly. */
  readonly route: Connection['route'];
  readonly hosts: ClusterHosts | null;
  /** Warns of the members that are on none of the named hosts. Without a list, it asks for one, and does not wait long. */
  readonly compareHosts: (list?: MemberList) => Promise<void>;
  /** Closes the cluster and the connections to the hosts. */
  readonly close: () => Promise<void>;
}

/** The hosts that were named, the servers on them, and the hosts that could not be used. */
export type ClusterHosts = Omit<OpenedHosts, 'close'> & FoundServers;

export interface OpenOptions {
  /** Set by a command that changes nothing. It then gets the server on this host if no cluster is named. */
  readonly looks?: boolean;
  /** The command reads the logs of the servers, which helps even if their settings cannot be read. */
  readonly readsLogs?: boolean;
  /** Set by a command that shows the hosts that cannot be used. Otherwise there is a warning for each. */
  readonly showsHosts?: boolean;
  /** If no cluster is named, the member that is installed on this machine is opened as a host, even if it is stopped. */
  readonly examinesThisHost?: boolean | 'if-files-are-lost';
  /** See `TransportOptions`. */
  readonly avoidsHelpers?: boolean;
  /** The flags as they were typed, for suggested commands, if hosts have been added to them. */
  readonly typed?: LiveFlagValues;
  readonly env?: NodeJS.ProcessEnv;
}

/**
 * Opens the cluster that the flags name. It sends no request, except to detect the kind when no flag gives it.
 * @throws {UsageError} When no cluster is named, or flags conflict.
 */
export async function openCluster(flags: LiveFlagValues, options: OpenOptions = {}): Promise<OpenedCluster> {
  const { env = process.env } = options;
  const profile = await profileOf(flags, env);
  // A typed endpoint may be of another cluster than the hosts of the profile.
  const hasHosts = namesHosts(flags) || (namesHosts(profile) && flags.endpoint === undefined);
  const opened = hasHosts
    ? await (await import('../flags/hosts.ts')).openHosts(flags, env, options.avoidsHelpers)
    : null;
  try {
    const hosts = await (opened === null ? findOnThisHost(flags, profile, options) : findOnHosts(opened, options));
    const [first] = hosts?.servers ?? [];
    const [kind, connection] =
      hosts === null || first === undefined
        ? await connectionWithoutHosts(flags, profile, options)
        : [first.product.name, await hosts.access.connection(hosts.servers)];
    const product = productNamed(kind);
    const cluster = await (hosts === null ? product.connect(connection) : hosts.access.open(hosts.servers));
    const warn = manner().quiet ? undefined : showWarning;
    return {
      cluster,
      endpoints: connection.endpoints,
      isLab: flags.lab !== undefined,
      connection: givenFlags(liveFlags, withJoinedLists(options.typed ?? flags)),
      tls: connection.tls,
      route: connection.route,
      hosts,
      through: (endpoints) => product.connect({ ...connection, endpoints, onlyEndpoints: true }),
      only: (endpoints) => {
        const dial = (_id: string | null, address: string): string =>
          endpoints.includes(address) ? address : (endpoints[0] ?? address);
        return product.connect({ ...connection, endpoints, onlyEndpoints: true, dial });
      },
      ask: async (endpoint, timeoutMs) => {
        const server = hosts?.servers.find((each) => hosts.access.endpoint(each) === endpoint);
        if (hosts !== null && server !== undefined) return hosts.access.ask(server, timeoutMs);
        const { askEndpoint } = await import('../../engine/sites/endpoints/ask-endpoint.ts');
        return askEndpoint(product, connection, endpoint, timeoutMs);
      },
      reached: connection,
      warn,
      compareHosts: async (given) => {
        if (opened === null || hosts === null || warn === undefined) return;
        const { warnOfUnnamed } = await import('../../engine/operations/observe/unnamed-members.ts');
        const list = given ?? (await unlessFailed(cluster.memberList({ timeoutMs: LIST_MS })));
        const text = list && (await warnOfUnnamed(list, hosts));
        if (text !== null) warn(text);
      },
      close: () => cluster.close().finally(() => opened?.close()),
    };
  } catch (error) {
    await opened?.close();
    throw error;
  }
}

async function findOnHosts(
  opened: OpenedHosts,
  { looks, readsLogs, showsHosts, env = process.env }: OpenOptions,
): Promise<ClusterHosts> {
  const { findServers } = await import('../../engine/sites/servers/usable-servers.ts');
  const mayLack = readsLogs === true ? 'settings' : 'data';
  const hints: OpenedHosts['hints'] = looks === true ? { ...opened.hints, mayLack } : opened.hints;
  const found = await findServers(opened.hosts, hints, looks === true && !env['RAFT_INSPECTOR_SSH_TIMEOUT']);
  if (showsHosts !== true) for (const { error } of found.unusable) showWarning(error.message);
  for (const { notice } of found.servers) if (notice !== undefined) showWarning(notice);
  return { ...opened, ...found };
}

async function findOnThisHost(
  flags: LiveFlagValues,
  profile: Profile | null,
  { examinesThisHost = false, env = process.env }: OpenOptions,
): Promise<ClusterHosts | null> {
  if (!examinesThisHost || process.getuid?.() !== 0) return null;
  const asked = flags['cluster-kind'];
  const named =
    flags.endpoint ??
    flags.lab ??
    flags.from ??
    profile ??
    (env['RAFT_INSPECTOR_ENDPOINTS'] || kindInEnvironment(asked, env));
  if (named !== undefined) return null;
  const { findLocalMember } = await import('../../engine/sites/servers/local-member.ts');
  const found = await findLocalMember(asked, operatorCredentials(flags, null, env));
  if (found !== null && examinesThisHost === 'if-files-are-lost') {
    const { readLostFiles } = await import('../../engine/operations/observe/lost-files.ts');
    const lost = await Promise.all(found.servers.map(readLostFiles));
    if (!lost.some((files) => files.isKnown && files.value.length > 0)) return null;
  }
  return found && { ...found, hosts: found.servers.map(({ host }) => host), names: {}, hints: {} };
}

async function connectionWithoutHosts(
  flags: LiveFlagValues,
  profile: Profile | null,
  { looks = false, env = process.env }: OpenOptions,
): Promise<[ClusterKind, Connection]> {
  const [service] = (['service-stop', 'service-start'] as const).filter((name) => flags[name] !== undefined);
  if (service !== undefined && flags.lab === undefined)
    throw new UsageError(`--${service} is a command for the hosts, and none is named`, 'Name them with --host');
  const completed = withProfile(flags, profile);
  const from = flags.from ?? (profile?.host === undefined ? profile?.localFrom : undefined);
  if (from !== undefined && flags.lab === undefined) {
    const { connectionFrom } = await import('../../engine/sites/servers/local-server.ts');
    const credentials = operatorCredentials(flags, profile, env);
    const [kind, connection] = await connectionFrom(from, completed['cluster-kind'], credentials, showWarning);
    const named = splitCommas((flags.from === undefined ? completed : flags).endpoint ?? []);
    return [kind, named.length === 0 ? connection : { ...connection, endpoints: [...new Set(named)] }];
  }
  const [kind, found] = await (flags.lab === undefined
    ? resolveConnection(completed, env, looks)
    : readLabConnection(flags.lab, flags));
  return [kind, { ...found, traceparent: env['TRACEPARENT'], ...renewing(kind, completed, env) }];
}

async function readLabConnection(directory: string, flags: LiveFlagValues): Promise<[ClusterKind, Connection]> {
  const { lab: _lab, 'cluster-kind': kind, ...others } = flags;
  const [other] = Object.keys(
    givenFlags(liveFlags, kind === DEFAULT_KIND ? others : { ...others, 'cluster-kind': kind }),
  );
  if (other !== undefined)
    throw new UsageError(`--lab already says how to connect: leave out --${other}`, 'Use one or the other');
  const { endpoints, clusterId, tls } = (await import('../../engine/workflows/lab/lab-file.ts')).readLab(directory);
  return [DEFAULT_KIND, { endpoints, clusterId, tls }];
}

/** The kind of the cluster comes from the flags, else from the product whose variables name it, else from probing. */
async function resolveConnection(
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv,
  isReadOnly: boolean,
): Promise<[ClusterKind, Connection]> {
  const { endpoints, knownKind } = await resolveEndpoints(flags, env, isReadOnly);
  const likelyKind = flags['cluster-kind'] ?? PREFERRED_KIND;
  const likely = clientEnvironment(likelyKind, env);
  for (const endpoint of endpoints) checkEndpoint(endpoint, knownKind);
  const toDetect = (kind: ClusterKind): Connection => buildConnection(kind, endpoints, flags, env, 'detect');
  const withOwnCertificates = (kind: ClusterKind): Connection | null => {
    const given = clientEnvironment(kind, env);
    const hasOwn = (given.cacert ?? given.caText ?? given.cert ?? given.serverName) !== null || given.wantsTls;
    return kind === likelyKind || !hasOwn ? null : orElse(() => toDetect(kind), null);
  };
  const detect = async (): Promise<ClusterKind | null> =>
    (await loadDetection()).detectKind(
      toDetect(likely.cacert === null ? DEFAULT_KIND : likelyKind),
      withOwnCertificates,
    );
  // If no member answers, the first request reports that.
  const kind = knownKind ?? (await detect()) ?? DEFAULT_KIND;
  if (flags.region !== undefined && (knownKind !== undefined || kind !== DEFAULT_KIND)) checkHasRegions(kind);
  const connection = keepToEndpoints(buildConnection(kind, endpoints, flags, env), env);
  if (connection.tls === null || (flags.cacert ?? flags.cert) !== undefined) return [kind, connection];
  return [kind, { ...connection, endpoints: await withPlainScheme(kind, connection.endpoints) }];
}

/** The endpoints come from the flags, else from the environment, else, for a command that only reads, from this host. */
async function resolveEndpoints(flags: LiveFlagValues, env: NodeJS.ProcessEnv, isReadOnly: boolean) {
  const asked = flags['cluster-kind'];
  const own = splitCommas(flags.endpoint ?? [env['RAFT_INSPECTOR_ENDPOINTS'] ?? '']);
  const client = own.length > 0 ? undefined : kindInEnvironment(asked, env);
  const theirs = client === undefined ? null : clientEnvironment(client, env).endpoints;
  const named = [...new Set(own.length > 0 ? own : splitCommas([theirs ?? '']))];
  const likelyKind = asked ?? PREFERRED_KIND;
  if (named.length === 0 && clientEnvironment(likelyKind, env).discovery !== null)
    throw new UsageError(
      `${productNamed(likelyKind).client.variables.discovery} is set, but this tool does not look up members in the DNS`,
      'Name them with --endpoint <host:port>',
    );
  const endpoints = named.length === 0 && isReadOnly ? await (await loadDetection()).findLocalEndpoints(asked) : named;
  if (endpoints.length === 0) throw new NoClusterError('no cluster given', NAME_A_CLUSTER);
  return { endpoints, knownKind: asked ?? client };
}

const NAME_A_CLUSTER = `Name its servers with --host <name>,<name>, --statefulset <namespace>/<name> or --container <name>,<name>
For the client API only, use --endpoint <host:port>, and for a practice cluster --lab <dir>
doctor alone lists the servers on this machine, and the profiles for --profile`;

const loadDetection = () => import('../../engine/sites/endpoints/detect.ts');

/** Whether a variable names a cluster or a profile. */
export function isNamedByVariables(env: NodeJS.ProcessEnv): boolean {
  return Boolean(env['RAFT_INSPECTOR_PROFILE']) || CLUSTER_KINDS.some((kind) => isNamedIn(env, kind));
}

/** The product whose variables name a cluster. @throws {UsageError} When those of several products do. */
function kindInEnvironment(asked: ClusterKind | undefined, env: NodeJS.ProcessEnv): ClusterKind | undefined {
  const kinds = CLUSTER_KINDS.filter((kind) => clientEnvironment(kind, env).endpoints !== null);
  if (asked !== undefined) return kinds.find((kind) => kind === asked);
  if (kinds.includes(PREFERRED_KIND)) return PREFERRED_KIND;
  if (kinds.length > 1)
    throw new UsageError(
      `the environment names clusters of ${kinds.join(' and ')}`,
      `Say which you mean: --cluster-kind ${kinds[0]}`,
    );
  return kinds[0];
}

/**
 * Opens the cluster that the flags name, and closes it however the work ends. `looks`: nothing is changed, so the server
 * of this host will do.
 */
export async function withCluster<T>(
  flags: LiveFlagValues,
  work: (opened: OpenedCluster) => Promise<T>,
  options: OpenOptions = {},
): Promise<T> {
  const opened = await openCluster(flags, options);
  return work(opened)
    .catch((error: unknown) => {
      throw withClusterNamed(error, opened.connection);
    })
    .finally(opened.close);
}

/** `withCluster` for a command that changes nothing. Without an endpoint, it uses the server on this host. */
export function readCluster<T>(flags: LiveFlagValues, work: (opened: OpenedCluster) => Promise<T>): Promise<T> {
  return withCluster(flags, work, { looks: true });
}

/** The same for an answer that goes on after it was given: the cluster is closed when the stream has ended. */
export async function withStream(
  flags: LiveFlagValues,
  stream: (cluster: LiveCluster) => LiveAnswer,
): Promise<Answer<null>> {
  const { cluster, close } = await openCluster(flags, { looks: true });
  const { mode, rows, frames } = stream(cluster);
  return {
    data: null,
    screen: () => [],
    live: { mode, rows: () => closing(rows(), close), frames: (style) => closing(frames(style), close) },
  };
}

async function* closing<T>(items: AsyncIterable<T>, close: () => Promise<void>): AsyncGenerator<T> {
  try {
    yield* items;
  } finally {
    await close();
  }
}
