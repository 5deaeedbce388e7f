import { UsageError } from '../../engine/errors.ts';
import type { Host } from '../../engine/hosts/host.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { ClusterAccess } from '../../engine/workflows/hosts/access.ts';
import type { ServerHints } from '../../engine/workflows/hosts/find-server.ts';
import { hostFlags, type LiveFlagValues, operatorCredentials, profileOf } from '../cluster/live-flags.ts';
import { escapeControl } from '../frame/escape.ts';
import { writeError } from '../frame/output.ts';
import { splitCommas, type Values } from './common.ts';

export { hostFlags };

export type HostFlagValues = Values<typeof hostFlags>;

export interface OpenedHosts {
  readonly hosts: Host[];
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** Ends the connections to all hosts. */
  close(): Promise<void>;
}

export function warnOfKill(notice: string): void {
  writeError(`WARNING  ${escapeControl(notice)}\n`);
}

/**
 * Returns the hosts that the flags or the profile name, or null if they name none. It connects to none of them yet.
 * @throws {UsageError} If a host is named twice, or flags conflict.
 */
export async function openHosts(
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv = process.env,
): Promise<OpenedHosts | null> {
  if (flags.host !== undefined && flags.lab !== undefined)
    throw new UsageError('--lab already says how to connect: leave out --host', 'Use one or the other');
  const profile = await profileOf(flags, env);
  const named = flags.host ?? profile?.host;
  if (named === undefined) return null;
  const targets = splitCommas(named);
  if (targets.length === 0) throw new UsageError('--host names no host', 'Write --host <[user@]name>,<[user@]name>');

  const [{ commonTransport }, { accessThroughHosts }] = await Promise.all([
    import('../../engine/hosts/transports.ts'),
    import('../../engine/workflows/hosts/access.ts'),
  ]);
  const transport = commonTransport(targets);
  const hosts = targets.map((target) => transport.open(target));
  const names = hosts.map(({ name }) => name.toLowerCase());
  const repeated = hosts.find((_, at) => names.indexOf(names[at] ?? '') !== at);
  if (repeated !== undefined) throw new UsageError(`the host ${repeated.name} is named twice`, 'Name each host once');

  const kind = flags['cluster-kind'] ?? profile?.['cluster-kind'];
  return {
    hosts,
    hints: {
      from: flags.from ?? profile?.from,
      serviceStop: flags['service-stop'] ?? profile?.['service-stop'],
      serviceStart: flags['service-start'] ?? profile?.['service-start'],
      kind: kind === undefined ? undefined : productNamed(kind).name,
      onKill: warnOfKill,
    },
    access: accessThroughHosts(operatorCredentials(flags, profile, env)),
    close: async () => {
      await Promise.allSettled(hosts.map((host) => host.close()));
    },
  };
}
