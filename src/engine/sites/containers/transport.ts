import { UsageError } from '../../errors.ts';
import { shellQuote } from '../../model/shell-quote.ts';
import { lockWithScripts } from '../script-lock.ts';
import type { Transport } from '../transport.ts';
import { ContainerHost, containerTarget } from './container-host.ts';
import { lockWithHelpers } from './lock.ts';
import { THIS_MACHINE } from './this-machine.ts';

const NAME = '[a-zA-Z\\d][\\w.-]*';
const TARGET = new RegExp(`^docker://(?:([^/]+)/)?(${NAME})$`);

/** Containers of Docker and Podman: `docker://name` on this machine, and `docker://[user@]host/name` over ssh. */
export const containersOver = (remote: Transport): Transport => ({
  scheme: 'docker',
  open(target, { helperImage, avoidsHelpers } = {}) {
    const { machine, container } = parseTarget(target);
    return new ContainerHost(remote, machine === null ? THIS_MACHINE : remote.open(machine), container, {
      helperImage,
      avoidsHelpers,
    });
  },
  splitPlace: () => null,
  lock(hosts, holder, options) {
    const local = hosts.filter((host) => host instanceof ContainerHost && host.isLocal) as ContainerHost[];
    if (local.length === 0) return lockWithScripts(hosts, holder, options);
    if (local.length === hosts.length) return lockWithHelpers(local, holder);
    throw new UsageError('some containers are on this machine, and some on others', 'Name all machines with --host');
  },
  formatCommand(target, line, streams) {
    const { machine, container } = parseTarget(target);
    return machine === null
      ? `docker exec ${container} sh -c ${shellQuote(line)}`
      : remote.formatCommand(machine, line, streams);
  },
});

function parseTarget(target: string): { machine: string | null; container: string } {
  const [, machine = null, container] = TARGET.exec(target) ?? [];
  if (container !== undefined) return { machine, container };
  throw new UsageError(
    `"${target}" is not the name of a container`,
    'Write docker://<container>, and docker://<container>:/path for a path on one of its volumes',
  );
}

/**
 * The targets for the values of `--container` and `--host`.
 * @throws {UsageError} If a name is malformed, or the two lists do not fit.
 */
export function containerTargets(containers: readonly string[], machines: readonly string[]): string[] {
  const wrong = containers.find((name) => !new RegExp(`^${NAME}$`).test(name));
  if (wrong !== undefined || containers.length === 0)
    throw new UsageError(
      wrong === undefined ? '--container names no container' : `"${wrong}" is not the name of a container`,
      'Write --container <name>,<name>,<name> with the names that "docker ps --all" shows',
    );
  if (machines.length === 0) return containers.map((name) => containerTarget(null, name));
  if (containers.length > 1 && containers.length !== machines.length)
    throw new UsageError(
      `--container names ${containers.length} containers, and --host ${machines.length === 1 ? 'one host' : `${machines.length} hosts`}`,
      'Give one name for all hosts, or one for each. If all containers are on one machine, run the command there without --host',
    );
  return machines.map((machine, at) => containerTarget(machine, containers[at] ?? containers[0] ?? ''));
}

/** The values of `--host` and `--container` for some targets. */
export function flagsOfTargets(targets: readonly string[]): { host?: string[]; container?: string[] } {
  if (targets.length === 0 || !targets.every((target) => TARGET.test(target))) return { host: [targets.join(',')] };
  const parsed = targets.map(parseTarget);
  const machines = parsed.flatMap(({ machine }) => machine ?? []);
  const containers = parsed.map(({ container }) => container);
  const container = [(new Set(containers).size === 1 ? containers.slice(0, 1) : containers).join(',')];
  return machines.length === 0 ? { container } : { host: [machines.join(',')], container };
}
