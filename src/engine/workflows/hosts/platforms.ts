import type { Host } from '../../hosts/host.ts';
import { BUILT_IN_TRANSPORTS, transportOf } from '../../hosts/transports.ts';
import type { HostServer } from './find-server.ts';
import * as linuxHost from './find-server.ts';
import { findServerInContainer, findServerOrContainer } from './find/container.ts';
import { findServerInPod } from './find/pod.ts';

/** Looks only at the units, static pods and processes of a machine, and not at its containers. */
export const findServerOnMachine = linuxHost.findServer;

/**
 * Finds the server of a machine, pod or container, whether it runs or not, and changes nothing. The server brings its
 * own `Service`, and the host on which its data can be read, which need not be the one that runs it.
 * @throws {HostError} If the host cannot be used.
 * @throws {UsageError} If there is no server, or there are several.
 */
export function findServer(host: Host, hints: linuxHost.ServerHints): Promise<HostServer> {
  const transport = transportOf(host.target);
  if (transport === BUILT_IN_TRANSPORTS.kubernetes) return findServerInPod(host, hints);
  if (transport === BUILT_IN_TRANSPORTS.containers) return findServerInContainer(host, hints);
  return findServerOrContainer(findServerOnMachine, host, hints);
}
