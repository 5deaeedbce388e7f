import { UsageError } from '../../engine/errors.ts';
import type { Host } from '../../engine/hosts/host.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { ClusterAccess, OperatorCredentials } from '../../engine/workflows/hosts/access.ts';
import type { ServerHints } from '../../engine/workflows/hosts/find-server.ts';
import { checkEndpoint, clientEnvironment } from '../cluster/client-environment.ts';
import { buildConnection, type LiveFlagValues, profileOf, renewing, withProfile } from '../cluster/live-flags.ts';
import { flagsIn, splitCommas, type Values } from './common.ts';

const { text, texts } = flagsIn('HOSTS');

/** The flags of every command that works on the machines of a cluster. */
export const hostFlags = {
  host: texts('<[user@]name>', 'Machines of the cluster, separated by commas; reached with ssh and sudo'),
  from: text(
    '<file>',
    'Static pod manifest, systemd unit, environment file or configuration of the server; with --host, a path on each host',
  ),
  'service-stop': text('<command>', 'Shell command that stops the server, run on its host as root (default: detected)'),
  'service-start': text(
    '<command>',
    'Shell command that starts the server, run on its host as root (default: detected)',
  ),
};

export type HostFlagValues = Values<typeof hostFlags>;

export interface OpenedHosts {
  readonly hosts: Host[];
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** Ends the connections to all hosts. */
  close(): Promise<void>;
}

/**
 * Returns the hosts that the flags or the profile name, or null if they name none. It connects to none of them yet.
 * @throws {UsageError} If a host is named twice, or flags conflict.
 */
export async function openHosts(
  flags: HostFlagValues & LiveFlagValues,
  env: NodeJS.ProcessEnv = process.env,
): Promise<OpenedHosts | null> {
  if (flags.host !== undefined && flags.lab !== undefined)
    throw new UsageError('--lab already says how to connect: leave out --host', 'Use one or the other');
  const profile = await profileOf(flags, env);
  const named = flags.host ?? profile?.host;
  if (named === undefined) return null;
  const targets = splitCommas(named);
  if (targets.length === 0) throw new UsageError('--host names no host', 'Write --host <[user@]name>,<[user@]name>');

  const [{ sshHost }, { accessThroughHosts }] = await Promise.all([
    import('../../engine/hosts/ssh.ts'),
    import('../../engine/workflows/hosts/access.ts'),
  ]);
  const hosts = targets.map((target) => sshHost(target));
  const names = hosts.map(({ name }) => name.toLowerCase());
  const repeated = hosts.find((_, at) => names.indexOf(names[at] ?? '') !== at);
  if (repeated !== undefined) throw new UsageError(`the host ${repeated.name} is named twice`, 'Name each host once');

  const kind = flags['cluster-kind'] ?? profile?.['cluster-kind'];
  const credentials: OperatorCredentials = ({ name }) => {
    const completed = withProfile({ ...flags, 'cluster-kind': name }, profile, env);
    const own = env['RAFT_INSPECTOR_ENDPOINTS'] || clientEnvironment(name, env).endpoints;
    const endpoints = [...new Set(splitCommas(completed.endpoint ?? [own ?? '']))];
    for (const endpoint of endpoints) checkEndpoint(endpoint, name);
    // Certificates that are missing may come from a host, so they are not required here.
    const connection = buildConnection(name, endpoints, { ...completed, 'cluster-kind': undefined }, env);
    return { ...connection, ...renewing(name, flags, completed, env) };
  };
  return {
    hosts,
    hints: {
      from: flags.from ?? profile?.from,
      serviceStop: flags['service-stop'] ?? profile?.['service-stop'],
      serviceStart: flags['service-start'] ?? profile?.['service-start'],
      kind: kind === undefined ? undefined : productNamed(kind).name,
    },
    access: accessThroughHosts(credentials),
    close: async () => {
      await Promise.allSettled(hosts.map((host) => host.close()));
    },
  };
}
