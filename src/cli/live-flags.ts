import { Flags } from '@oclif/core';
import { UsageError } from '../engine/errors.ts';
import { CLUSTER_KINDS, openLiveCluster } from '../engine/workflows/connect/registry.ts';
import type { Connection } from '../engine/live/connection.ts';
import type { ClusterKind, LiveCluster } from '../engine/live/cluster.ts';
import { CLIENT_KINDS, type ClientEnvironment, clientEnvironment, isNamedIn } from './client-environment.ts';
import { readPem, readToken } from './credential-files.ts';
import { checkEndpoint, withTls } from './endpoints.ts';
import { flagsIn, listOf } from './flags.ts';
import { respell, type Values } from './respell.ts';
import { nativeToken } from './native-token.ts';

const { certificates, text, texts } = flagsIn('CLUSTER');

/** How a running cluster is named: the same for every command that connects to one. */
export const liveFlags = {
  endpoint: texts(
    '<host:port>',
    'Members to connect to, separated by commas; also URLs (default: $RAFT_INSPECTOR_ENDPOINTS, ' +
      '$ETCDCTL_ENDPOINTS, $CONSUL_HTTP_ADDR, $NOMAD_ADDR, $VAULT_ADDR)',
  ),
  profile: text('<name>', 'Cluster of your configuration file (default: $RAFT_INSPECTOR_PROFILE)'),
  lab: text('<dir>', 'Directory of a practice cluster, instead of endpoints and certificates'),
  'cluster-kind': Flags.string({
    helpGroup: 'CLUSTER',
    options: [...CLUSTER_KINDS],
    summary: 'Type of the cluster (default: detected)',
  }),
  region: text('<name>', 'Region of a Nomad cluster (default: $NOMAD_REGION, else that of the endpoint)'),
  ...certificates,
  'token-file': text('<file>', 'File with the token (default: RAFT_INSPECTOR_TOKEN, or that of Consul, Nomad, Vault)'),
};

export type LiveFlagValues = Values<typeof liveFlags>;

/** A cluster that was opened, and what the command line said of it. */
export interface OpenedCluster {
  readonly cluster: LiveCluster;
  readonly endpoints: readonly string[];
  readonly isLab: boolean;
  /** The same flags as words, for the commands to type next; places of keys, never what they hold. */
  readonly words: readonly string[];
  /** What this tool shows and trusts; null: plain connections. */
  readonly tls: Connection['tls'];
  /** The same cluster through other endpoints, and only through them. */
  readonly through: (endpoints: readonly string[]) => Promise<LiveCluster>;
  /** The same to look only: no member that these tell of is connected to, whoever leads. */
  readonly only: (endpoints: readonly string[]) => Promise<LiveCluster>;
}

/**
 * Opens what the flags name. Sends no request, except to detect the type of the cluster when no flag gives it.
 * `looks`: the command changes nothing, so the server of this host will do when no cluster is named.
 * @throws {UsageError} When nothing is named, or flags exclude each other.
 */
export async function openCluster(
  flags: LiveFlagValues,
  { looks = false, env = process.env }: { looks?: boolean; env?: NodeJS.ProcessEnv } = {},
): Promise<OpenedCluster> {
  const completed = flags.lab === undefined ? await withProfile(flags, env) : flags;
  const [kind, found] = await (flags.lab === undefined
    ? connectionFrom(completed, env, looks)
    : connectionOfLab(flags.lab, flags));
  const currentToken = nativeToken((env['RAFT_INSPECTOR_TOKEN'] ? flags : completed)['token-file'], env);
  const connection = kind === 'native' ? { ...found, currentToken, traceparent: env['TRACEPARENT'] } : found;
  return {
    cluster: await openLiveCluster(kind, connection),
    endpoints: connection.endpoints,
    isLab: flags.lab !== undefined,
    words: respell(liveFlags, { ...flags, ...(flags.endpoint && { endpoint: [flags.endpoint.join(',')] }) }),
    tls: connection.tls,
    through: (endpoints) => openLiveCluster(kind, { ...connection, endpoints, onlyEndpoints: true }),
    only: (endpoints) => {
      const dial = (_id: string | null, address: string): string =>
        endpoints.includes(address) ? address : (endpoints[0] ?? address);
      return openLiveCluster(kind, { ...connection, endpoints, onlyEndpoints: true, dial });
    },
  };
}

async function connectionOfLab(directory: string, flags: LiveFlagValues): Promise<[ClusterKind, Connection]> {
  const { lab: _lab, 'cluster-kind': kind, ...others } = flags;
  const [other] = respell(liveFlags, kind === 'native' ? others : { ...others, 'cluster-kind': kind });
  if (other !== undefined)
    throw new UsageError(`--lab already says how to connect: leave out ${other}`, 'Use one or the other');
  const { endpoints, clusterId, tls } = (await import('../engine/workflows/lab/lab-file.ts')).readLab(directory);
  return ['native', { endpoints, clusterId, tls }];
}

/** What is typed counts first, then the environment, then the profile. */
async function withProfile(flags: LiveFlagValues, env: NodeJS.ProcessEnv): Promise<LiveFlagValues> {
  const name = flags.profile ?? env['RAFT_INSPECTOR_PROFILE'];
  if (name === undefined || name === '') return flags;
  const { readProfile } = await import('../engine/workflows/connect/profile.ts');
  const profile = await readProfile(name, env);
  const kind = (flags['cluster-kind'] ?? profile['cluster-kind']) as ClusterKind | undefined;
  const client = kind === undefined || kind === 'native' ? null : clientEnvironment(kind, env);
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

/** Where each product takes its clients on its own host, as it is installed. */
const OWN_HOST = {
  etcd: '127.0.0.1:2379',
  consul: 'http://127.0.0.1:8500',
  nomad: 'http://127.0.0.1:4646',
  vault: 'https://127.0.0.1:8200',
} as const;

/** The server on this host: of the requested kind, or the only one listening. */
async function ownHost(asked: ClusterKind | undefined): Promise<string[]> {
  const { knock } = await import('../engine/live/others/hear.ts');
  const kinds = CLIENT_KINDS.filter((kind) => asked === undefined || kind === asked);
  const found = await Promise.all(
    kinds.map(async (kind) => {
      const address = OWN_HOST[kind].replace(/^https?:\/\//, '');
      return (await knock(address, AbortSignal.timeout(KNOCK_MS))) ? [kind] : [];
    }),
  );
  const listening = found.flat();
  if (listening.length > 1)
    throw new UsageError(
      `no cluster given, and ${listening.join(' and ')} both listen on this host`,
      `Say which you mean: --cluster-kind ${listening[0] ?? ''}`,
    );
  return listening.map((kind) => OWN_HOST[kind]);
}

const KNOCK_MS = 500;

/** What runs there is known from the flags, from whose variables were used, or by asking. */
async function connectionFrom(
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv,
  looks: boolean,
): Promise<[ClusterKind, Connection]> {
  const asked = flags['cluster-kind'] as ClusterKind | undefined;
  const own = listOf(flags.endpoint ?? [env['RAFT_INSPECTOR_ENDPOINTS'] ?? '']);
  const client = own.length > 0 ? undefined : clientKind(asked, env);
  const theirs = client === undefined ? null : clientEnvironment(client, env).endpoints;
  const named = [...new Set(own.length > 0 ? own : listOf([theirs ?? '']))];
  if (named.length === 0 && (asked ?? 'etcd') === 'etcd' && clientEnvironment('etcd', env).discovery !== null)
    throw new UsageError(
      'ETCDCTL_DISCOVERY_SRV is set, but this tool does not look up members in the DNS',
      'Name them with --endpoint <host:port>',
    );
  const endpoints = named.length === 0 && looks ? await ownHost(asked) : named;
  if (endpoints.length === 0)
    throw new UsageError(
      'no cluster given',
      'Add --endpoint <host:port>, or set RAFT_INSPECTOR_ENDPOINTS; for a practice cluster add --lab <dir>',
    );
  const kindKnown = asked ?? client;
  for (const endpoint of endpoints) checkEndpoint(endpoint, kindKnown);
  const connect = (kind: ClusterKind): Connection => connectionOfKind(kind, endpoints, flags, env);
  const hasEtcdctl = clientEnvironment('etcd', env).cacert !== null;
  const kind = kindKnown ?? (await detect(connect(hasEtcdctl ? 'etcd' : 'native')));
  if (flags.region !== undefined && kind !== 'nomad' && (kindKnown ?? kind !== 'native'))
    throw new UsageError(`--region is for Nomad, and this is a cluster of ${kind}`, 'Leave it out');
  return [kind, connect(kind)];
}

/** Whose variables say where the cluster is. @throws {UsageError} When those of several products do. */
function clientKind(asked: ClusterKind | undefined, env: NodeJS.ProcessEnv): (typeof CLIENT_KINDS)[number] | undefined {
  const set = CLIENT_KINDS.filter((kind) => clientEnvironment(kind, env).endpoints !== null);
  if (asked !== undefined) return set.find((kind) => kind === asked);
  if (set.length > 1 && set[0] !== 'etcd')
    throw new UsageError(
      `the environment names clusters of ${set.join(' and ')}`,
      `Say which you mean: --cluster-kind ${set[0]}`,
    );
  return set[0];
}

function connectionOfKind(
  kind: ClusterKind,
  named: readonly string[],
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv,
): Connection {
  const isNative = kind === 'native';
  const client = isNative ? null : clientEnvironment(kind, env);
  const tls = tlsFrom(flags, client, isNative ? (flags['cluster-kind'] as ClusterKind | undefined) : kind);
  const endpoints = client?.wantsTls === true ? named.map(withTls) : named;
  return {
    endpoints,
    clusterId: null,
    tls,
    requiresTls: endpoints.every((endpoint) => (endpoint.includes('://') ? /^https:/i.test(endpoint) : tls !== null)),
    isNamed: true,
    scope: { ...client?.scope, region: flags.region ?? client?.scope.region ?? null },
    user: client?.user ?? null,
    token: isNative || kind === 'etcd' ? null : readToken(flags['token-file'], client),
    serverName: client?.serverName ?? null,
  };
}

/** Where no member answers, the calls that follow say so. */
async function detect(connection: Connection): Promise<ClusterKind> {
  const { detectKind } = await import('../engine/workflows/connect/detect.ts');
  return (await detectKind(connection)) ?? 'native';
}

/** Members of the embedded engine and their clients identify each other, so they need all three files; etcd does not. */
function tlsFrom(
  flags: LiveFlagValues,
  fallback: ClientEnvironment | null,
  kind: ClusterKind | undefined,
): Connection['tls'] {
  const names = ['cacert', 'cert', 'key'] as const;
  const files = names.map((name) => flags[name] ?? fallback?.[name] ?? null);
  const missing = names.filter((_, at) => files[at] === null);
  if (missing.length === names.length) return null;
  if (kind === 'native' ? missing.length > 0 : missing.includes('cert') !== missing.includes('key'))
    throw new UsageError(
      `certificates are incomplete without ${missing.map((name) => `--${name}`).join(' and ')}`,
      'Give all three: --cacert, --cert, --key',
    );
  const [ca = null, certificate = null, key = null] = files.map((file) => (file === null ? null : readPem(file)));
  return { ca, certificate, key };
}
