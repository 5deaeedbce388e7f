import type { Connection, PemTexts } from '../../live/connection.ts';
import {
  type AskedProgram,
  ChildServer,
  findProgram,
  type FoundProgram,
  type Guard,
  type Launch,
  type StartedServer,
  withDeadProxy,
  withoutVariables,
} from '../../live/servers/child-server.ts';
import { freePorts } from '../../system/free-ports.ts';
import { HttpClient } from '../../system/http.ts';
import { EtcdClient } from './live/etcd-client.ts';
import { METHODS } from './live/methods.ts';

const READY_MS = 30_000;
const STATUS_MS = 1000;
const DEMAND_CERTIFICATES = ['--client-cert-auth', '--peer-client-cert-auth'];
const NEEDS_USER = /user name is empty|permission denied|authentication failed|invalid auth token/;

export type StartedEtcd = StartedServer & {
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** Pass these to restart the server at the same addresses. */
  readonly ports: { readonly client: number; readonly peer: number };
};

export interface EtcdOptions {
  /** Defaults to `ETCD_BINARY`, and then to `etcd` on PATH. */
  readonly binary?: string | undefined;
  readonly dataDir: string;
  readonly name: string;
  /** Defaults to free ports. */
  readonly ports?: StartedEtcd['ports'] | undefined;
  /** Such as `n1=http://127.0.0.1:2380,...`. Defaults to this member alone. etcd ignores it if the member has data. */
  readonly initialCluster?: string | undefined;
  readonly state?: 'new' | 'existing' | undefined;
  /** Additional command-line arguments. They override the flags that are set here. */
  readonly extra?: readonly string[] | undefined;
  /** Pass false for the members of a new cluster, which have no leader until a majority of them runs. */
  readonly awaitLeader?: boolean | undefined;
  /** Replaces the question to the server, for one that never serves. */
  readonly isReady?: () => boolean;
  readonly readyMs?: number | undefined;
  /** The user for the readiness check, if authentication is enabled. */
  readonly user?: Connection['user'] | undefined;
  /** The client's certificates, if the server uses TLS for clients and peers. Pass the server's own in `extra`. */
  readonly tls?: PemTexts | null | undefined;
  readonly launch?: Launch | undefined;
  readonly guard?: Guard | null | undefined;
}

/** Looks for `binary`, then for `ETCD_BINARY`, then on PATH. */
export function findEtcd(binary?: string | AskedProgram, env = process.env): Promise<FoundProgram | null> {
  return findProgram(binary ?? defaultBinary(env), ['--version'], /etcd Version: (\d+\.\d+\.\d+\S*)/, env);
}

/**
 * Starts an etcd server on loopback.
 * @throws {UnreachableError} When it does not start. The message includes the end of its log.
 */
export async function startEtcd(options: EtcdOptions): Promise<StartedEtcd> {
  const { name, tls = null, user = null, binary = defaultBinary(process.env), extra = [], guard = null } = options;
  const [client = 0, peer = 0] =
    options.ports === undefined ? await freePorts(2) : [options.ports.client, options.ports.peer];
  const scheme = tls === null ? 'http' : 'https';
  const [clientUrl, peerUrl] = [`${scheme}://127.0.0.1:${client}`, `${scheme}://127.0.0.1:${peer}`];
  const flags = {
    '--name': name,
    '--data-dir': options.dataDir,
    '--listen-client-urls': clientUrl,
    '--advertise-client-urls': clientUrl,
    '--listen-peer-urls': peerUrl,
    '--initial-advertise-peer-urls': peerUrl,
    '--initial-cluster': options.initialCluster ?? `${name}=${peerUrl}`,
    '--initial-cluster-state': options.state ?? 'new',
    ...(guard !== null && guardFlags(guard)),
  };
  const { launch = ChildServer.launch } = options;
  const args = [...Object.entries(flags).flat(), ...(guard === null ? [] : DEMAND_CERTIFICATES), ...extra];
  // A server that never serves lets every connection wait.
  const reached = options.isReady === undefined ? [client, peer] : [];
  const child = await launch('etcd', binary, args, { env: isolatedEnvironment(), ports: reached });
  const statusClient = new EtcdClient({ tls, user });
  try {
    await child.ready(async () => {
      if (options.isReady !== undefined) return options.isReady();
      try {
        const { leader } = await statusClient.call(clientUrl, METHODS.status, {}, STATUS_MS);
        return options.awaitLeader === false || leader !== '0';
      } catch (error) {
        // Some versions show their status only to users. The health endpoint is public, and also requires a leader.
        return NEEDS_USER.test(String(error)) && (await isHealthy(clientUrl));
      }
    }, options.readyMs ?? READY_MS);
  } finally {
    statusClient.close();
  }
  return Object.assign(child, { endpoints: [clientUrl], clientUrl, peerUrl, ports: { client, peer } });
}

/** The port for peers serves the keys too. */
function guardFlags({ ports: [client, peer], files }: Guard): Record<string, string> {
  return {
    '--listen-client-urls': `https://127.0.0.1:${client}`,
    '--cert-file': files.certificate,
    '--key-file': files.key,
    '--trusted-ca-file': files.ca,
    '--listen-peer-urls': `https://127.0.0.1:${peer}`,
    '--peer-cert-file': files.certificate,
    '--peer-key-file': files.key,
    '--peer-trusted-ca-file': files.ca,
  };
}

function defaultBinary(env: NodeJS.ProcessEnv): string {
  return env['ETCD_BINARY'] || 'etcd';
}

async function isHealthy(clientUrl: string): Promise<boolean> {
  const answer = await new HttpClient().ask(`${clientUrl}/health`, { timeoutMs: STATUS_MS }).catch(() => null);
  return answer?.status === 200;
}

/**
 * Removes the operator's `ETCD_*` settings, which could point this server at the real data or the real cluster.
 *
 * A copied directory also lists the old members until the entries that remove them are applied. Members that are still
 * running must not hear from a copy that claims to be one of them. etcd sends every request for another machine through
 * the proxy in its environment, so the proxy is set to an address that leads nowhere.
 */
function isolatedEnvironment(): NodeJS.ProcessEnv {
  return withDeadProxy(withoutVariables(/^ETCD_(?!UNSUPPORTED_ARCH$)/));
}
