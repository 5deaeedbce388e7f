// The places from which the processes of a server can be seen, on each platform.
import { ContainerHost } from '../containers/container-host.ts';
import type { Host } from '../host.ts';
import type { HostServer } from './find-server.ts';

/** A place from which the processes of a server can be seen. */
export interface Viewpoint {
  readonly run: Host['run'];
  /** Without them and without a `group`, all processes count, as inside a container. */
  readonly pids?: readonly number[];
  /** A part of the name of their control group. */
  readonly group?: string;
  /** Set if the paths of the server mean nothing here, so that only a deletion shows. */
  readonly isOutside?: boolean;
}

export async function listViewpoints({ host, data, findPids }: HostServer): Promise<Viewpoint[]> {
  if (host instanceof ContainerHost) {
    const { Id: group } = await host.look();
    const onMachine: Viewpoint = { run: (...call) => host.machine.run(...call), group };
    // Only then are the paths of its data those of the machine.
    if (!host.isLocal && data.host.container === host && !(data.host instanceof ContainerHost)) return [onMachine];
    return [...(host.isLocal ? [host.inside()] : []), { ...onMachine, isOutside: true }];
  }
  const run: Host['run'] = (...call) => host.run(...call);
  if (findPids !== undefined) return [{ run, pids: await findPids() }];
  // A helper pod has the volumes of the server, and not its processes.
  return host.orchestrator === undefined || (await host.orchestrator.needsHelper()) ? [] : [{ run }];
}
