import path from 'node:path';
import { UsageError } from '../../engine/errors.ts';
import type { Host } from '../../engine/sites/host.ts';
import type { HostNames } from '../../engine/sites/named-hosts.ts';
import { productNamed } from '../../engine/products/index.ts';
import type { Profile } from '../../engine/workflows/profiles/profile.ts';
import type { ClusterAccess } from '../../engine/sites/servers/access.ts';
import type { ServerHints } from '../../engine/sites/servers/find-server.ts';
import { hostFlags, type LiveFlagValues, namesHosts, operatorCredentials, profileOf } from '../cluster/live-flags.ts';
import { showWarning } from '../frame/output-options.ts';
import { splitCommas, type Values } from './common.ts';

export { hostFlags };

export type HostFlagValues = Values<typeof hostFlags>;

export interface OpenedHosts {
  readonly hosts: Host[];
  readonly names: HostNames;
  readonly hints: ServerHints;
  readonly access: ClusterAccess;
  /** Ends the connections to all hosts. */
  close(): Promise<void>;
}

/**
 * Returns the hosts that the flags or the profile name, or null if they name none.
 * @throws {UsageError} If a host is named twice, or flags conflict.
 */
export async function openHosts(
  flags: LiveFlagValues,
  env: NodeJS.ProcessEnv = process.env,
  avoidsHelpers?: boolean,
): Promise<OpenedHosts | null> {
  return openPlaces(flags, await profileOf(flags, env), env, avoidsHelpers);
}

/**
 * Returns the targets of a restore drill: the hosts that the flags name, or else the spares of the profile.
 * @throws {UsageError} If the hosts of the profile may have been meant.
 */
export async function openSpares(flags: LiveFlagValues): Promise<OpenedHosts | null> {
  const profile = await profileOf(flags, process.env);
  if (profile === null) return openPlaces(flags, null, process.env);
  const isTyped = namesHosts(flags);
  if (!isTyped && flags.profile !== undefined && namesHosts(profile) && (profile.spares ?? profile.repo) === undefined)
    throw new UsageError(
      `the profile ${flags.profile} has no spares, and a restore drill never uses the hosts of its cluster`,
      'Add the key spares to it, or name them with --host. For a server on this machine, leave out --profile',
    );
  const { withSpares } = await import('../../engine/workflows/profiles/spares.ts');
  return openPlaces(flags, withSpares(isTyped ? { ...profile, spares: undefined } : profile), process.env);
}

async function openPlaces(
  flags: LiveFlagValues,
  profile: Profile | null,
  env: NodeJS.ProcessEnv,
  avoidsHelpers?: boolean,
): Promise<OpenedHosts | null> {
  const given = chooseNames(flags, profile);
  if (given === null) return null;
  const [{ openNamedHosts }, { accessThroughHosts }] = await Promise.all([
    import('../../engine/sites/named-hosts.ts'),
    import('../../engine/sites/servers/access.ts'),
  ]);
  const { hosts, names } = await openNamedHosts(given, avoidsHelpers);
  const kind = flags['cluster-kind'] ?? profile?.['cluster-kind'];
  return {
    hosts,
    names,
    hints: {
      from: flags.from ?? ((flags.container ?? flags.statefulset) === undefined ? profile?.from : undefined),
      serviceStop: flags['service-stop'] ?? profile?.['service-stop'],
      serviceStart: flags['service-start'] ?? profile?.['service-start'],
      kind: kind === undefined ? undefined : productNamed(kind).name,
      onKill: showWarning,
    },
    access: accessThroughHosts(operatorCredentials(flags, profile, env)),
    close: async () => {
      await Promise.allSettled(hosts.map((host) => host.close()));
    },
  };
}

/** Hosts that the flags name replace those of the profile, whichever way either names them. */
function chooseNames(flags: LiveFlagValues, profile: Profile | null): HostNames | null {
  const source = namesHosts(flags) ? flags : profile;
  if (source === null || !namesHosts(source)) return null;
  const { host, container, statefulset } = source;
  const flag = statefulset !== undefined ? '--statefulset' : container !== undefined ? '--container' : '--host';
  if (flags.lab !== undefined)
    throw new UsageError(`--lab already says how to connect: leave out ${flag}`, 'Use one or the other');
  const others = (['host', 'container', 'service-stop', 'service-start'] as const).filter(
    (name) => source[name] !== undefined && (statefulset !== undefined || name.startsWith('service-')),
  );
  if (flag !== '--host' && others.length > 0)
    throw new UsageError(`${flag} and --${others[0]} cannot be combined`, `Leave out --${others[0]}`);
  const targets = host && splitCommas(host);
  if (targets?.length === 0) throw new UsageError('--host names no host', 'Write --host <[user@]name>,<[user@]name>');
  const kubeconfig = flags.kubeconfig ?? profile?.kubeconfig;
  return {
    host: targets,
    container: container && splitCommas(container),
    statefulset,
    context: flags.context ?? profile?.context,
    kubeconfig: kubeconfig && path.resolve(kubeconfig),
    'helper-image': flags['helper-image'] ?? profile?.['helper-image'],
  };
}
