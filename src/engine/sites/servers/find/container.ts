// Finds a server in a container of Docker or Podman, from what the engine says about it.
import { UsageError } from '../../../errors.ts';
import { ContainerHost } from '../../containers/container-host.ts';
import { ContainerService } from '../../containers/container-service.ts';
import { type Engine, findEngines } from '../../containers/engine.ts';
import { type Inspected, isLasting, mountAt, pathOnMachine, placeOf, schedulerOf } from '../../containers/inspected.ts';
import { type Host, HostError } from '../../host.ts';
import { HostFiles } from '../../settings/host-files.ts';
import { transportOf } from '../../transports.ts';
import { CLEAR_FORECAST } from '../../../model/forecast.ts';
import { showList } from '../../../model/measure-words.ts';
import { unlessFailed } from '../../../live/failures.ts';
import { type HostProcess, listProcesses } from '../../processes.ts';
import { commandProgram, parseAssignments } from '../../settings/launch.ts';
import { isBelow } from '../../../system/scope.ts';
import { type HostServer, NoServerError, type ServerHints } from '../find-server.ts';
import { kindInContainer, readContainedServer, readStartScript, type StartedContainer } from './contained.ts';
import { isProgramOf, programNames, SERVER_KINDS, type ServerKind } from './kinds.ts';
import { onlyAsked } from './only-asked.ts';

/** `Platform.findServer` for a machine. Containers are considered only if it has no other server. */
export async function findServerOrContainer(
  findOther: (host: Host, hints: ServerHints) => Promise<HostServer>,
  host: Host,
  hints: ServerHints,
): Promise<HostServer> {
  try {
    return await findOther(host, hints);
  } catch (error) {
    const isDescribed = (hints.from ?? hints.serviceStop ?? hints.serviceStart) !== undefined;
    if (!(error instanceof NoServerError) || isDescribed) throw error;
    return findServerInContainer(await chooseContainer(host, hints, error), hints);
  }
}

async function chooseContainer(machine: Host, hints: ServerHints, none: NoServerError): Promise<ContainerHost> {
  const found = new Map<string, { engine: Engine; name: string }>();
  const problems: string[] = [];
  for (const engine of (await findEngines(machine)).engines) {
    const all = await engine.inspectAll().catch((error: unknown) => {
      if (!(error instanceof HostError) || error.fault !== 'refused') throw error;
      problems.push(error.message);
      return [];
    });
    for (const each of all)
      if (schedulerOf(each) === null && kindInContainer(startOf(each), hints) !== null)
        found.set(each.Id, { engine, name: each.Name });
  }
  const [first, second] = found.values();
  if (first === undefined)
    throw problems.length === 0 ? none : new NoServerError([none.message, ...problems].join('; '), none.hint);
  // Preferring the one that runs would choose differently once a recovery has stopped it.
  if (second !== undefined)
    throw new UsageError(
      `${machine.name} has servers in the containers ${showList([...found.values()].map(({ name }) => name).sort())}`,
      'Choose one with --container',
    );
  return new ContainerHost(transportOf(machine.target), machine, first.name, { engine: first.engine });
}

/** `Platform.findServer` for one container. It needs no helper. */
export async function findServerInContainer(host: Host, hints: ServerHints): Promise<HostServer> {
  if (!(host instanceof ContainerHost)) throw new Error(`${host.target} is not a container`);
  const inspected = await host.look();
  const started = startOf(inspected);
  const processes = await listServersIn(host, inspected, started);
  const kind = await findKind(host, started, processes, hints);
  if (kind === null)
    throw new NoServerError(
      `no server was found in the container ${inspected.Name} on ${host.machine.name}, whose image is ${started.image}`,
      'Name the containers of the servers. If a script starts the server and the container is stopped, the script has to name the program',
    );
  const server = await readContainedServer(started, kind, {
    host,
    service: new ContainerService(host),
    from: hints.from,
    mayLack: hints.mayLack,
    process: chooseProcess(processes, kind),
    async findData(dataDir, walDir, user) {
      const owner = await findOwner(host, inspected.Config.User);
      return { host, dataDir, walDir, owner, firstOwner: owner ?? (await findOwner(host, user ?? '')) };
    },
  });
  host.listensOn = server.product.client.readListener(server.settings)?.host ?? null;
  if (server.dataGap !== undefined) return server;
  const directories = [server.data.dataDir, server.data.walDir ?? []].flat();
  const obstacle = whyUnchangeable(inspected, directories) ?? (await whyNotOnMachine(host, inspected, directories));
  if (obstacle !== null)
    return onlyAsked(server, { kind: obstacle instanceof NoVolumeError ? 'no-volume' : 'barred', error: obstacle });
  const placed = host.isLocal ? server : withPathsOfMachine(server, host, inspected);
  const hazard = await kind.installation.findContainerHazard?.(server.settings);
  if (hazard == null) return placed;
  const hint = 'Create the container again without that setting, on the same volume. Then run the same command again';
  const drift = {
    ...CLEAR_FORECAST,
    obstacles: [new UsageError(`the container ${inspected.Name} ${hazard.reason}`, hint)],
  };
  return { ...placed, nextStart: { settings: server.settings, fixed: [], drift } };
}

/** The server processes of a running container. None if its command is the server itself, or it has no shell. */
async function listServersIn(host: ContainerHost, inspected: Inspected, { words }: StartedContainer) {
  // With the process ids of the machine or of another container, it would show their servers too.
  const isAlone = ['', 'private'].includes(inspected.HostConfig.PidMode);
  if (inspected.State.Status !== 'running' || !isAlone || commandProgram(words) !== null) return [];
  const all = await unlessFailed(listProcesses(host.inside(), SERVER_KINDS.flatMap(programNames)));
  return (all ?? []).filter((each) => commandProgram(each.words) !== null);
}

async function findKind(
  host: ContainerHost,
  started: StartedContainer,
  processes: readonly HostProcess[],
  hints: ServerHints,
): Promise<ServerKind | null> {
  const shown = [started, ...processes.map(({ words }) => ({ ...started, words }))];
  const [kind] = shown.flatMap((each) => kindInContainer(each, hints) ?? []);
  if (kind !== undefined) return kind;
  const script = await readStartScript(started, new HostFiles(host));
  return script && kindInContainer(script, hints);
}

/** Several servers in one container cannot be told apart. */
function chooseProcess(processes: readonly HostProcess[], kind: ServerKind): HostProcess | undefined {
  const own = processes.filter(({ words }) => isProgramOf(kind, commandProgram(words)));
  return new Set(own.map(({ words }) => words.join('\0'))).size === 1 ? own[0] : undefined;
}

export function startOf({ Name, Path, Args, Config }: Inspected): StartedContainer {
  return {
    name: Name,
    image: Config.Image,
    // Podman repeats a command of one word as its argument.
    words: Args.length === 1 && Args[0] === Path ? [Path] : [Path, ...Args],
    environment: new Map([['HOSTNAME', Config.Hostname], ...parseAssignments(Config.Env)]),
    workingDirectory: Config.WorkingDir || '/',
    isComplete: true,
  };
}

/** The ids of a `user[:group]` in a container. Null for root, and for a user that the container does not have. */
async function findOwner(host: ContainerHost, named: string): Promise<string | null> {
  const [user = '', group = ''] = named.split(':');
  if (['', '0', 'root'].includes(user)) return null;
  const file = await host.readFile('/etc/passwd');
  const accounts = (file.kind === 'file' ? file.content.toString() : '').split('\n').map((line) => line.split(':'));
  const [, , uid = user, gid = '0'] = accounts.find(([name, , id]) => name === user || id === user) ?? [];
  return /^\d+$/.test(uid) ? `${uid}:${/^\d+$/.test(group) ? group : gid}` : null;
}

class NoVolumeError extends UsageError {}

const TAKE_A_SNAPSHOT = 'Do not remove the container. Take a snapshot from it, and restore that into containers';

/** Why a stop would lose the data or would not last, or null. */
export function whyUnchangeable(inspected: Inspected, directories: readonly string[]): UsageError | null {
  const { Name, HostConfig } = inspected;
  const scheduler = schedulerOf(inspected);
  if (scheduler !== null)
    return new UsageError(
      `the container ${Name} belongs to ${scheduler}, which would replace it if it stopped`,
      scheduler === 'Kubernetes' ? 'Use --statefulset' : 'Use --host with --from, --service-stop and --service-start',
    );
  if (HostConfig.AutoRemove)
    return new UsageError(
      `the container ${Name} was started with --rm, so a stop would remove it`,
      `If a systemd unit runs it, use --host without --container. Otherwise create it again without --rm, on the same volume`,
    );
  for (const directory of directories) {
    const mount = mountAt(inspected, directory);
    if (mount === undefined || !isLasting(mount))
      return new NoVolumeError(
        `${directory} in the container ${Name} is not on a writable volume or bind mount`,
        `${TAKE_A_SNAPSHOT} that have a volume there`,
      );
  }
  return null;
}

/** Why scripts on another machine would not see the data that the server sees, or null. */
async function whyNotOnMachine(
  host: ContainerHost,
  inspected: Inspected,
  directories: readonly string[],
): Promise<UsageError | null> {
  if (host.isLocal) return null;
  const refusal = (reason: string): UsageError =>
    new UsageError(
      `the data of the container ${inspected.Name} cannot be reached from ${host.name}, because ${reason}`,
      'Keep the data in one directory of the host, or in one volume without a driver or a device',
    );
  for (const directory of directories) {
    const mount = mountAt(inspected, directory);
    if (mount?.Type === 'volume' && !(await (await host.engine()).isPlainVolume(mount.Name)))
      return refusal(`the volume ${mount.Name} is mounted only while the container runs`);
    const inner = inspected.Mounts.map(placeOf).find((at) => isBelow(at, directory) && !directories.includes(at));
    if (inner !== undefined) return refusal(`another volume is mounted inside it, at ${inner}`);
  }
  return null;
}

function withPathsOfMachine(server: HostServer, host: ContainerHost, inspected: Inspected): HostServer {
  const outside = (inside: string): string => {
    const mount = mountAt(inspected, inside);
    if (mount === undefined) throw new Error(`${inside} is not on a volume`);
    return pathOnMachine(mount, inside);
  };
  const { dataDir, walDir } = server.data;
  const places = { dataDir: outside(dataDir), walDir: walDir === null ? null : outside(walDir) };
  // Reports name the data as `host:path`, which other commands accept.
  const data = { ...server.data, ...places, host: { ...host.machine, container: host } };
  return { ...server, data, facts: { ...server.facts, ...places } };
}
