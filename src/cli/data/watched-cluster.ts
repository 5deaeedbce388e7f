// Opens the cluster for `snapshot follow`. Each call reads all credentials again.
import path from 'node:path';
import { UnreachableError, UsageError } from '../../engine/errors.ts';
import type { Connection } from '../../engine/live/connection.ts';
import { DEFAULT_KIND, productNamed } from '../../engine/products/index.ts';
import type { Product } from '../../engine/products/product.ts';
import { orElse } from '../../engine/system/or-else.ts';
import { readTokenFile } from '../cluster/client-environment.ts';
import { openStatusReader } from '../../engine/sites/endpoints/ask-endpoint.ts';
import { LOCAL_HOST } from '../../engine/sites/servers/local-server.ts';
import { HealthReader } from '../../engine/workflows/doctor/cluster/health-reader.ts';
import type { WatchedCluster } from '../../engine/workflows/repository/shipping/cluster-link.ts';
import { type RecordedServers, STATUS_MS, toBackedUpCluster } from '../../engine/workflows/repository/source.ts';
import { type LiveFlagValues, openCluster, type OpenedCluster } from '../cluster/live-command.ts';
import { operatorCredentials, profileOf } from '../cluster/live-flags.ts';
import { flagsIn, type Values } from '../flags/common.ts';

const SERVICE_ACCOUNT_TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount/token';
const MAX_JWT_BYTES = 64 << 10;
const OPENING = { looks: true, showsHosts: true, avoidsHelpers: true };

const vault = flagsIn('VAULT');

export const loginFlags = {
  'login-role': vault.text('<role>', 'Log in to this role with the service account, instead of using a token'),
  'login-path': vault.text('<mount>', 'Where the auth method is mounted (default: kubernetes)'),
  'login-token-file': vault.text('<file>', "JWT to log in with (default: that of the pod's service account)"),
};

type Flags = LiveFlagValues & Values<typeof loginFlags> & { readonly scratch?: string | undefined };

/** A data directory on this machine. */
interface LocalMember {
  readonly product: Product;
  readonly directory: string;
}

export async function openWatchedCluster(flags: Flags, local: LocalMember | undefined): Promise<WatchedCluster> {
  const opened = await openDetected(flags, local?.product);
  try {
    const product = productNamed(opened.cluster.kind);
    const credentials = operatorCredentials(flags, await profileOf(flags, process.env), process.env);
    // A file is missing or half written while it is being renewed.
    const readCredentials = (): string | null => orElse(() => JSON.stringify(credentials(product)), null);
    const used = readCredentials();
    const connection = await logIn(product, opened.reached, flags);
    const cluster = await product.connect(connection);
    const { hosts, endpoints } = opened;
    const absentMembers = hosts === null ? 0 : hosts.hosts.length - endpoints.length;
    const status = await openStatusReader(product, { ...connection, absentMembers });
    // The shipper does not wait for this, because it may be looking for a new leader.
    if (hosts !== null)
      cluster
        .memberList({ timeoutMs: STATUS_MS })
        .then(opened.compareHosts)
        .catch(() => undefined);
    const health = new HealthReader(cluster, opened);
    return {
      ...status,
      ...toBackedUpCluster(
        {
          cluster,
          endpoints,
          ask: status.ask,
          reached: connection,
          hosts: hosts ?? (local && { servers: describeLocal(local) }) ?? null,
        },
        { scratch: flags.scratch },
      ),
      servers: hosts?.servers.map((server) => ({ endpoint: hosts.access.endpoint(server), data: server.data })) ?? [],
      unusable: hosts?.unusable.map(({ error }) => error) ?? [],
      token: connection.token ?? null,
      readHealth: () => health.read(),
      hasNewCredentials: () => (readCredentials() ?? used) !== used,
      async close() {
        await Promise.allSettled([status.close(), cluster.close()]);
        await opened.close();
      },
    };
  } catch (error) {
    await opened.close();
    throw error;
  }
}

function describeLocal({ product, directory }: LocalMember): RecordedServers {
  const data = { host: LOCAL_HOST, dataDir: path.resolve(directory), walDir: null, only: null, owner: null };
  return [{ host: LOCAL_HOST, product, data }];
}

/** A server that is down cannot be detected. The data directory then tells the product, or it has to be waited for. */
async function openDetected(flags: Flags, expected: Product | undefined): Promise<OpenedCluster> {
  const opened = await openCluster(flags, OPENING);
  const isGuess = opened.cluster.kind === DEFAULT_KIND && (flags['cluster-kind'] ?? flags.lab) === undefined;
  if (!isGuess || expected?.name === DEFAULT_KIND) return opened;
  if (expected !== undefined) {
    await opened.close();
    return openCluster({ ...flags, 'cluster-kind': expected.name }, OPENING);
  }
  const states = await Promise.all(opened.endpoints.map((endpoint) => opened.ask(endpoint, STATUS_MS)));
  if (states.some(({ memberId }) => memberId !== null)) return opened;
  await opened.close();
  throw new UnreachableError(
    states.map(({ endpoint, problem }) => `${endpoint}: ${problem}`).join('; '),
    'If the servers are running, check their endpoints and the certificates',
  );
}

async function logIn({ title, data }: Product, connection: Connection, flags: Flags): Promise<Connection> {
  const {
    'login-role': role,
    'login-path': mount = 'kubernetes',
    'login-token-file': file = SERVICE_ACCOUNT_TOKEN,
  } = flags;
  if (role === undefined) return connection;
  if (data?.logIn == null) throw new UsageError(`--login-role cannot be used with ${title}`, 'Leave it out');
  const jwt = readTokenFile(file, MAX_JWT_BYTES) ?? '';
  return { ...connection, token: await data.logIn(connection, { path: mount, role, jwt }) };
}
