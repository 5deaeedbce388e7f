import type { LiveCluster, ClusterKind } from '../../engine/live/cluster.ts';
import type { Answer, LiveAnswer } from '../frame/base-command.ts';
import { UsageError } from '../../engine/errors.ts';
import { CLUSTER_KINDS, DEFAULT_KIND, PREFERRED_KIND, productNamed, PRODUCTS } from '../../engine/products/index.ts';
import type { Connection } from '../../engine/live/connection.ts';
import { clientEnvironment, checkEndpoint } from './client-environment.ts';
import { buildConnection, liveFlags, type LiveFlagValues, profileOf, renewing, withProfile } from './live-flags.ts';
import { givenFlags, splitCommas } from '../flags/common.ts';
import type { ConnectionFlags } from '../../engine/model/command.ts';

export { liveFlags, type LiveFlagValues };

/** An open cluster, and how it was named on the command line. */
export interface OpenedCluster {
  readonly cluster: LiveCluster;
  readonly endpoints: readonly string[];
  readonly isLab: boolean;
  /** The flags to repeat in suggested commands. They hold the paths of keys, never the keys. */
  readonly connection: ConnectionFlags;
  /** The certificates in use, or null for plain connections. */
  readonly tls: Connection['tls'];
  /** Opens the same cluster through these endpoints only. */
  readonly through: (endpoints: readonly string[]) => Promise<LiveCluster>;
  /** Like `through`, for reading. It does not even follow a redirect to the leader. */
  readonly only: (endpoints: readonly string[]) => Promise<LiveCluster>;
}

/**
 * Opens the cluster that the flags name. It sends no request, except to detect the kind when no flag gives it.
 * A command that changes nothing sets `looks`, and then gets the server on this host if no cluster is named.
 * @throws {UsageError} When no cluster is named, or flags conflict.
 */
export async function openCluster(
  flags: LiveFlagValues,
  { looks = false, env = process.env }: { looks?: boolean; env?: NodeJS.ProcessEnv } = {},
): Promise<OpenedCluster> {
  const completed = withProfile(flags, await profileOf(flags, env), env);
  const [kind, found] = await (flags.lab === undefined
    ? resolveConnection(completed, env, looks)
    : readLabConnection(flags.lab, flags));
  const product = productNamed(kind);
  const connection = { ...found, traceparent: env['TRACEPARENT'], ...renewing(kind, flags, completed, env) };
  return {
    cluster: await product.connect(connection),
    endpoints: connection.endpoints,
    isLab: flags.lab !== undefined,
    connection: givenFlags(liveFlags, { ...flags, ...(flags.endpoint && { endpoint: [flags.endpoint.join(',')] }) }),

    tls: connection.tls,
    through: (endpoints) => product.connect({ ...connection, endpoints, onlyEndpoints: true }),
    only: (endpoints) => {
      const dial = (_id: string | null, address: string): string =>
        endpoints.includes(address) ? address : (endpoints[0] ?? address);
      return product.connect({ ...connection, endpoints, onlyEndpoints: true, dial });
    },
  };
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
  const asked = flags['cluster-kind'];
  const own = splitCommas(flags.endpoint ?? [env['RAFT_INSPECTOR_ENDPOINTS'] ?? '']);
  const client = own.length > 0 ? undefined : kindInEnvironment(asked, env);
  const theirs = client === undefined ? null : clientEnvironment(client, env).endpoints;
  const named = [...new Set(own.length > 0 ? own : splitCommas([theirs ?? '']))];
  const likelyKind = asked ?? PREFERRED_KIND;
  const likely = clientEnvironment(likelyKind, env);
  if (named.length === 0 && likely.discovery !== null)
    throw new UsageError(
      `${productNamed(likelyKind).client.variables.discovery} is set, but this tool does not look up members in the DNS`,
      'Name them with --endpoint <host:port>',
    );
  const endpoints = named.length === 0 && isReadOnly ? await (await loadDetection()).findLocalEndpoints(asked) : named;
  if (endpoints.length === 0)
    throw new UsageError(
      'no cluster given',
      'Add --endpoint <host:port>, or set RAFT_INSPECTOR_ENDPOINTS; for a practice cluster add --lab <dir>',
    );
  const knownKind = asked ?? client;
  for (const endpoint of endpoints) checkEndpoint(endpoint, knownKind);
  const connect = (kind: ClusterKind): Connection => buildConnection(kind, endpoints, flags, env);
  const detect = async (): Promise<ClusterKind | null> =>
    (await loadDetection()).detectKind(connect(likely.cacert === null ? DEFAULT_KIND : likelyKind));
  // If no member answers, the first request reports that.
  const kind = knownKind ?? (await detect()) ?? DEFAULT_KIND;
  if (flags.region !== undefined && (knownKind !== undefined || kind !== DEFAULT_KIND)) checkHasRegions(kind);
  return [kind, connect(kind)];
}

const loadDetection = () => import('../../engine/workflows/connect/detect.ts');

function checkHasRegions(kind: ClusterKind): void {
  const products = PRODUCTS.filter(({ client }) => client.variables.region !== undefined);
  if (products.some(({ name }) => name === kind)) return;
  const titles = products.map(({ title }) => title).join(' and ');
  throw new UsageError(`--region is for ${titles}, and this is a cluster of ${kind}`, 'Leave it out');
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
  { looks = false } = {},
): Promise<T> {
  const opened = await openCluster(flags, { looks });
  return work(opened).finally(() => opened.cluster.close());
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
  const { cluster } = await openCluster(flags, { looks: true });
  const { mode, rows, frames } = stream(cluster);
  return {
    data: null,
    screen: () => [],
    live: { mode, rows: () => closing(rows(), cluster), frames: (style) => closing(frames(style), cluster) },
  };
}

async function* closing<T>(items: AsyncIterable<T>, cluster: LiveCluster): AsyncGenerator<T> {
  try {
    yield* items;
  } finally {
    await cluster.close();
  }
}
