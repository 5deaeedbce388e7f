// Lists the Raft servers on this machine. It asks none of them, needs no root, and changes nothing.
import { InspectorError } from '../../errors.ts';
import type { ClientListener } from '../../live/client-listener.ts';
import { resultOrError } from '../../live/failures.ts';
import { type ConnectionFlags, placeholder } from '../../model/command.ts';
import { productNamed } from '../../products/index.ts';
import { findEngines } from '../../sites/containers/engine.ts';
import { hasProcess, type Inspected, schedulerOf } from '../../sites/containers/inspected.ts';
import { THIS_MACHINE } from '../../sites/containers/this-machine.ts';
import { type HostProcess, listProcesses } from '../../sites/processes.ts';
import { kindInContainer } from '../../sites/servers/find/contained.ts';
import { startOf } from '../../sites/servers/find/container.ts';
import { isProgramOf, programNames, SERVER_KINDS, type ServerKind } from '../../sites/servers/find/kinds.ts';
import { readSource, startedCommand } from '../../sites/servers/find/source.ts';
import { commandProgram } from '../../sites/settings/launch.ts';
import { LOCAL_FILES } from '../../sites/settings/files.ts';
import { orElse } from '../../system/or-else.ts';
import { pathExists } from '../../system/permission.ts';
import { readProcFile, tryReadLink } from '../../system/proc.ts';
import { sleep } from '../../system/wait.ts';

/** An engine that hangs must not hold up a list that is only a convenience. */
const ENGINE_MS = 3000;

export interface ProcessSighting {
  readonly product: string;
  readonly pid: number;
  readonly user: string;
  /** Null if this user cannot read its settings, or they name no port. */
  readonly connection: ConnectionFlags | null;
}

/** The containers that probably form one cluster: those of one product in one Compose project, or on one network. */
export interface ContainerSighting {
  readonly product: string;
  readonly project: string | null;
  readonly containers: readonly { readonly name: string; readonly isRunning: boolean }[];
}

export interface LocalServers {
  readonly processes: readonly ProcessSighting[];
  readonly groups: readonly ContainerSighting[];
  /** The number of server processes that are in a container or a pod. */
  readonly containedCount: number;
  /** What could not be looked at, as sentences. */
  readonly problems: readonly string[];
}

/** @param product Restricts the list to this product. */
export async function listLocalServers(product: string | undefined): Promise<LocalServers> {
  const kinds = SERVER_KINDS.filter(
    ({ profile }) => product === undefined || profile.kind === productNamed(product).name,
  );
  const [all, { containers, problems }] = await Promise.all([
    resultOrError(listProcesses(THIS_MACHINE, kinds.flatMap(programNames))),
    listContainers(),
  ]);
  const servers = (all instanceof InspectorError ? [] : all).flatMap((each) => {
    const kind = kinds.find((one) => isProgramOf(one, commandProgram(each.words)));
    return kind === undefined ? [] : [{ each, kind }];
  });
  const own = servers.filter(({ each }) => !isApart(each));
  return {
    processes: (await Promise.all(own.map(({ each, kind }) => describeProcess(each, kind)))).flat(),
    groups: groupContainers(containers, kinds),
    containedCount: servers.length - own.length,
    problems:
      all instanceof InspectorError ? ['the processes of this machine cannot be listed', ...problems] : problems,
  };
}

/** Whether its addresses and paths are not those of this machine. Its namespaces are hidden from other users, but NSpid is not. */
function isApart({ pid, isContained }: HostProcess): boolean {
  const network = tryReadLink('/proc', String(pid), 'ns/net');
  const depthOf = (name: string) =>
    /^NSpid:(.*)$/m.exec(readProcFile('/proc', name, 'status') ?? '')?.[1]?.split('\t').length;
  const hasOwnNetwork = network !== null && network !== tryReadLink('/proc/self/ns/net');
  return isContained || hasOwnNetwork || depthOf(String(pid)) !== depthOf('self');
}

/** Returns nothing for a client or an agent that is no member. */
async function describeProcess(found: HostProcess, kind: ServerKind): Promise<ProcessSighting[]> {
  const seen = { product: kind.profile.kind, pid: found.pid, user: found.user };
  // The variables of another user's process are hidden, and without them its settings would be misread.
  if (found.workingDirectory === null) return [{ ...seen, connection: null }];
  const read = await resultOrError(readSource({ command: startedCommand(found, kind, [], LOCAL_FILES) }, LOCAL_FILES));
  if (read instanceof InspectorError) return [{ ...seen, connection: null }];
  if (!kind.installation.isMember(read.settings)) return [];
  const listener = productNamed(seen.product).client.readListener(read.settings);
  return [{ ...seen, connection: listener && connectionTo(listener, read.locate) }];
}

function connectionTo(listener: ClientListener, locate: (file: string) => string): ConnectionFlags {
  const { host, port, advertised, isSecure, authorities, clientPairs } = listener;
  const isAny = host === null || ['', '0.0.0.0', '::'].includes(host);
  const name = isAny ? '127.0.0.1' : host;
  const bound = `${name.includes(':') ? `[${name}]` : name}:${port}`;
  if (!isSecure) return { endpoint: bound };
  // The lists hold the usual names too, which may not exist.
  const find = (file: string): string | undefined =>
    orElse(() => (pathExists(locate(file)) ? locate(file) : undefined), undefined);
  const pair = clientPairs.find(({ cert, key }) => find(cert) !== undefined && find(key) !== undefined);
  const unknown = clientPairs.length === 0 ? undefined : placeholder('file');
  return {
    endpoint: `https://${advertised ?? bound}`,
    cacert: authorities.map(find).find((file) => file !== undefined),
    cert: pair === undefined ? unknown : find(pair.cert),
    key: pair === undefined ? unknown : find(pair.key),
  };
}

async function listContainers(): Promise<{ containers: Inspected[]; problems: string[] }> {
  const waiting = new AbortController();
  const late = sleep(ENGINE_MS, waiting.signal).then(() => null);
  try {
    const found = await Promise.race([findEngines(THIS_MACHINE), late]);
    if (found === null) return { containers: [], problems: ['docker does not answer'] };
    const problems = found.elsewhere === null ? [] : [`${found.elsewhere}, which was not asked`];
    const lists = found.engines.map(async (engine) => {
      const answer = await Promise.race([resultOrError(engine.inspectAll()), late]);
      if (Array.isArray(answer)) return answer;
      problems.push(answer?.message ?? `${engine.name} does not answer`);
      return [];
    });
    // The program docker may be Podman under another name.
    const byId = new Map((await Promise.all(lists)).flat().map((each) => [each.Id, each]));
    return { containers: [...byId.values()], problems };
  } finally {
    waiting.abort();
  }
}

/** Stopped containers count, because they are the ones that need help. Those of a scheduler cannot be named. */
function groupContainers(all: readonly Inspected[], kinds: readonly ServerKind[]): ContainerSighting[] {
  const groups = new Map<string, ContainerSighting>();
  for (const each of all.toSorted((a, b) => a.Name.localeCompare(b.Name, 'en', { numeric: true }))) {
    const kind = schedulerOf(each) === null ? kindInContainer(startOf(each), {}) : null;
    if (kind === null || !kinds.includes(kind)) continue;
    const product = kind.profile.kind;
    const project = each.Config.Labels['com.docker.compose.project'] ?? null;
    const key = JSON.stringify([product, project ?? Object.keys(each.NetworkSettings.Networks).sort()]);
    const containers = [...(groups.get(key)?.containers ?? []), { name: each.Name, isRunning: hasProcess(each) }];
    groups.set(key, { product, project, containers });
  }
  return [...groups.values()];
}
