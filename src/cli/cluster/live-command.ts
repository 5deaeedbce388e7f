import { Flags } from '@oclif/core';
import type { LiveCluster, ClusterKind } from '../../engine/live/cluster.ts';
import type { Answer, LiveAnswer } from '../frame/base-command.ts';
import { UsageError } from '../../engine/errors.ts';
import { CLUSTER_KINDS, DEFAULT_KIND, PREFERRED_KIND, productNamed, PRODUCTS } from '../../engine/products/index.ts';
import type { Connection } from '../../engine/live/connection.ts';
import {
  type ClientEnvironment,
  clientEnvironment,
  isNamedIn,
  readPem,
  readToken,
  renewableToken,
  checkEndpoint,
  withTls,
} from './client-environment.ts';
import { flagsIn, givenFlags, splitCommas, type Values } from '../flags/common.ts';
import type { ConnectionFlags } from '../../engine/model/command.ts';

const { certificates, text, texts } = flagsIn('CLUSTER');

/** The flags of every command that connects to a running cluster. */
export const liveFlags = {
  endpoint: texts(
    '<host:port>',
    'Members to connect to, separated by commas; also URLs (default: $RAFT_INSPECTOR_ENDPOINTS, ' +
      '$ETCDCTL_ENDPOINTS, $CONSUL_HTTP_ADDR, $NOMAD_ADDR, $VAULT_ADDR)',
  ),
  profile: text('<name>', 'Name of a cluster in your configuration file (default: $RAFT_INSPECTOR_PROFILE)'),
  lab: text('<dir>', 'Connect to the practice cluster in this directory; needs no endpoints or certificates'),
  'cluster-kind': Flags.string({
    helpGroup: 'CLUSTER',
    options: CLUSTER_KINDS,
    summary: 'Type of the cluster (default: detected)',
  }),
  region: text('<name>', 'Region of a Nomad cluster (default: $NOMAD_REGION, else the region of the endpoint)'),
  ...certificates,
  'token-file': text('<file>', 'Token file (default: RAFT_INSPECTOR_TOKEN, or the token variable of the product)'),
};

export type LiveFlagValues = Values<typeof liveFlags>;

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
  const completed = flags.lab === undefined ? await withProfile(flags, env) : flags;
  const [kind, found] = await (flags.lab === undefined
    ? resolveConnection(completed, env, looks)
    : readLabConnection(flags.lab, flags));
  const currentToken = renewableToken((env['RAFT_INSPECTOR_TOKEN'] ? flags : completed)['token-file'], env);
  const product = productNamed(kind);
  const traceparent = env['TRACEPARENT'];
  const connection = { ...found, traceparent, ...(product.client.token === 'renewable' && { currentToken }) };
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

/** Flags take precedence over the environment, and the environment over the profile. */
async function withProfile(flags: LiveFlagValues, env: NodeJS.ProcessEnv): Promise<LiveFlagValues> {
  const name = flags.profile ?? env['RAFT_INSPECTOR_PROFILE'];
  if (name === undefined || name === '') return flags;
  const { readProfile } = await import('../../engine/workflows/connect/profile.ts');
  const profile = await readProfile(name, env);
  const kind = flags['cluster-kind'] ?? profile['cluster-kind'];
  const client = kind === undefined ? null : clientEnvironment(kind, env);
  return {
    ...flags,
    'cluster-kind': kind,
    endpoint: flags.endpoint ?? (isNamedIn(env, kind ?? null) ? undefined : profile.endpoint),
    region: flags.region ?? (client?.scope.region == null ? profile.region : undefined),
    cacert: flags.cacert ?? (client?.cacert == null ? profile.cacert : undefined),
    cert: flags.cert ?? (client?.cert == null ? profile.cert : undefined),
    key: flags.key ?? (client?.key == null ? profile.key : undefined),
    'token-file': flags['token-file'] ?? (client?.token == null ? profile['token-file'] : undefined),
  };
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

function buildConnection(
  kind: ClusterKind,
  named: readonly string[],
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv,
): Connection {
  const { needsMutualTls, token } = productNamed(kind).client;
  const client = clientEnvironment(kind, env);
  // Without --cluster-kind, the kind may only be a guess.
  const tls = readCertificates(flags, client, needsMutualTls && flags['cluster-kind'] !== undefined);
  const endpoints = client.wantsTls ? named.map(withTls) : named;
  return {
    endpoints,
    clusterId: null,
    tls,
    requiresTls: endpoints.every((endpoint) => (endpoint.includes('://') ? /^https:/i.test(endpoint) : tls !== null)),
    isNamed: true,
    scope: { ...client.scope, region: flags.region ?? client.scope.region ?? null },
    user: client.user,
    token: token === 'fixed' ? readToken(flags['token-file'], client) : null,
    serverName: client.serverName,
  };
}

function readCertificates(flags: LiveFlagValues, fallback: ClientEnvironment, needsAll: boolean): Connection['tls'] {
  const names = ['cacert', 'cert', 'key'] as const;
  const files = names.map((name) => flags[name] ?? fallback[name]);
  const missing = names.filter((_, at) => files[at] === null);
  if (missing.length === names.length) return null;
  if (needsAll ? missing.length > 0 : missing.includes('cert') !== missing.includes('key'))
    throw new UsageError(
      `certificates are incomplete without ${missing.map((name) => `--${name}`).join(' and ')}`,
      'Give all three: --cacert, --cert, --key',
    );
  const [ca = null, certificate = null, key = null] = files.map((file) => (file === null ? null : readPem(file)));
  return { ca, certificate, key };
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
