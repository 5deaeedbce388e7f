// What `docker inspect` and `podman inspect` say about a container, in one shape.
import path from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import { type ProcessEnd, signalOfExitCode } from '../../model/process-end.ts';
import { isBelow } from '../../system/scope.ts';

const text = z
  .string()
  .nullish()
  .transform((value) => value ?? '');
const listOf = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .nullish()
    .transform((value) => value ?? []);
const recordOf = <T extends z.ZodType>(item: T) =>
  z
    .record(z.string(), item)
    .nullish()
    .transform((value) => value ?? {});

const NETWORK = z.object({
  IPAddress: text,
  GlobalIPv6Address: text,
  Gateway: text,
  Aliases: listOf(z.string()),
  IPAMConfig: z.object({ IPv4Address: text, IPv6Address: text, LinkLocalIPs: listOf(z.string()) }).nullish(),
  Links: listOf(z.string()),
  DriverOpts: recordOf(z.string()),
  GwPriority: z.number().nullish(),
});

const INSPECTED = z.object({
  Id: z.string(),
  Name: z.string().transform((name) => name.replace(/^\//, '')),
  Path: text,
  Args: listOf(z.string()),
  State: z.object({
    Status: z.string(),
    ExitCode: z.number().default(0),
    OOMKilled: z.boolean().default(false),
    StartedAt: text,
  }),
  Config: z.object({
    Image: text,
    Hostname: text,
    User: text,
    WorkingDir: text,
    Env: listOf(z.string()),
    Labels: recordOf(z.string()),
    CreateCommand: listOf(z.string()),
  }),
  HostConfig: z.object({
    AutoRemove: z.boolean().default(false),
    NetworkMode: text,
    PidMode: text,
    Memory: z.number().nullish(),
    ExtraHosts: listOf(z.string()),
    Mounts: listOf(z.object({ Target: text, VolumeOptions: z.object({ Subpath: text }).nullish() })),
    RestartPolicy: z.object({ Name: text }).nullish(),
  }),
  Mounts: listOf(
    z.object({ Type: text, Name: text, Source: text, SubPath: text, Destination: z.string(), RW: z.boolean() }),
  ),
  NetworkSettings: z.object({
    Ports: recordOf(listOf(z.object({ HostIp: text, HostPort: text }))),
    Networks: recordOf(NETWORK),
  }),
});

export type Inspected = z.output<typeof INSPECTED>;
export type Mount = Inspected['Mounts'][number];

/** The labels of containers that are replaced when they stop, with the name of what does that. */
const SCHEDULERS: Readonly<Record<string, string>> = {
  'io.kubernetes.pod.name': 'Kubernetes',
  'com.docker.swarm.task.id': 'Docker Swarm',
  'com.hashicorp.nomad.alloc_id': 'Nomad',
};

/** Returns null if the text is not a list of containers. */
export function parseInspected(output: string): Inspected[] | null {
  return z.array(INSPECTED).safeParse(tryParseJson(output)).data?.map(withSubPaths) ?? null;
}

/**
 * The source of a mount is the whole volume, even if the container sees only a directory of it. Docker names that
 * directory in another place. Podman names it in the mount since 5.4, and the command that created it may do so too.
 */
function withSubPaths(container: Inspected): Inspected {
  const asked = [
    ...container.HostConfig.Mounts.map(({ Target, VolumeOptions }) => [Target, VolumeOptions?.Subpath]),
    ...container.Config.CreateCommand.map((word) => [
      /(?:^|[=,])(?:target|dst|dest|destination)=([^,]+)/.exec(word)?.[1],
      /(?:^|[=,])(?:volume-)?subpath=([^,]+)/.exec(word)?.[1],
    ]),
  ];
  const find = (mount: Mount): string | undefined =>
    asked.find(([target, subPath]) => target && subPath && path.posix.resolve('/', target) === placeOf(mount))?.[1];
  const Mounts = container.Mounts.map((mount) => ({ ...mount, SubPath: mount.SubPath || (find(mount) ?? '') }));
  return { ...container, Mounts };
}

/** A container that waits for its next restart has no process, but is not stopped either. */
export function hasProcess({ State }: Inspected): boolean {
  return ['running', 'paused', 'stopping'].includes(State.Status);
}

export function isStopped({ State }: Inspected): boolean {
  return ['created', 'configured', 'initialized', 'exited', 'stopped', 'dead'].includes(State.Status);
}

/** Null while it has a process, and after a good end. The engine also sets OOMKilled if only a child was killed. */
export function endOf(container: Inspected): ProcessEnd | null {
  const { ExitCode: exitCode, OOMKilled: isOutOfMemory } = container.State;
  if (hasProcess(container) || exitCode === 0) return null;
  const memoryLimitBytes = container.HostConfig.Memory || null;
  return { exitCode, signal: signalOfExitCode(exitCode), isOutOfMemory, memoryLimitBytes };
}

export function schedulerOf({ Config }: Inspected): string | null {
  return Object.entries(SCHEDULERS).find(([label]) => label in Config.Labels)?.[1] ?? null;
}

export function isLasting({ Type, RW }: Mount): boolean {
  return RW && (Type === 'volume' || Type === 'bind');
}

/** The innermost mount that holds a path. */
export function mountAt({ Mounts }: Inspected, file: string): Mount | undefined {
  return Mounts.filter((mount) => isBelow(file, placeOf(mount)))
    .toSorted((a, b) => placeOf(b).length - placeOf(a).length)
    .at(0);
}

export function placeOf({ Destination }: Mount): string {
  return path.posix.resolve('/', Destination);
}

/** Where the machine has what the container sees at a path of this mount. */
export function pathOnMachine(mount: Mount, inside = placeOf(mount)): string {
  return path.posix.join(mount.Source, mount.SubPath, path.posix.relative(placeOf(mount), inside));
}

/** A stopped container has only the addresses that were chosen for it. */
export function addressesOf({ NetworkSettings }: Inspected): string[] {
  const all = Object.values(NetworkSettings.Networks).flatMap(({ IPAddress, GlobalIPv6Address, IPAMConfig }) => [
    IPAddress || (IPAMConfig?.IPv4Address ?? ''),
    GlobalIPv6Address,
  ]);
  return all.filter((address) => address !== '');
}

/** The containers that a name or address stands for on the networks of `from`. Those that run come first. */
export function findNeighbours(from: Inspected, all: readonly Inspected[], wanted: string): Inspected[] {
  const isMeant = ({ Name, Config, NetworkSettings }: Inspected): boolean =>
    Object.entries(NetworkSettings.Networks).some(
      ([network, { Aliases, IPAddress, GlobalIPv6Address, IPAMConfig }]) => {
        const names = [Name, Config.Hostname, ...Aliases].flatMap((name) => [name, `${name}.${network}`]);
        const known = [...names, IPAddress, GlobalIPv6Address, IPAMConfig?.IPv4Address ?? ''];
        return (
          network in from.NetworkSettings.Networks && known.some((each) => each.toLowerCase() === wanted.toLowerCase())
        );
      },
    );
  const bridged = all.filter(({ HostConfig }) => HostConfig.NetworkMode !== 'host');
  return bridged.filter(isMeant).toSorted((a, b) => Number(hasProcess(b)) - Number(hasProcess(a)));
}

/** Where the machine takes connections for a port of the container, if it is published. */
export function publishedAt({ NetworkSettings }: Inspected, port: number): { host: string; port: number } | null {
  const [first] = NetworkSettings.Ports[`${port}/tcp`] ?? [];
  if (first === undefined) return null;
  const host = first.HostIp === '' || first.HostIp === '0.0.0.0' ? '127.0.0.1' : first.HostIp;
  return { host: host === '::' ? '::1' : host, port: Number(first.HostPort) };
}
