// This tool reaches a server through a tunnel to wherever it listens. Its clients use the address that it advertises.
import { isGlobalAddress, isLoopback } from '../../live/client-listener.ts';
import { reachAsServer, readMovingAddresses } from '../../sites/inside-server.ts';
import { unlessFailed } from '../../live/failures.ts';
import type { LiveMember } from '../../live/member-list.ts';
import type { Reach } from '../../sites/host.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { addressOf, joinAddress, splitAddress } from '../../system/route.ts';

const REACH_MS = 3000;

type Server = Pick<HostServer, 'host' | 'product' | 'settings' | 'nextStart'>;

/** The addresses that a member tells its clients. Not every product has them. */
export function listAdvertised({ clientUrls = [] }: LiveMember, { product, settings }: Server): string[] {
  const own = product.client.readListener(settings)?.advertised;
  return (clientUrls.length > 0 ? clientUrls.map(addressOf) : [own ?? '']).filter(isGlobalAddress);
}

/** The advertised addresses, or else the port for clients at the address that the other members use. */
export function listClientAddresses(member: LiveMember, server: Server): string[] {
  const advertised = listAdvertised(member, server);
  const port = server.product.client.readListener(server.settings)?.port;
  if (advertised.length > 0 || port === undefined) return advertised;
  return [joinAddress(splitAddress(addressOf(member.addresses[0] ?? '')).host, port)].filter(isGlobalAddress);
}

/** Tries an address from the server's own machine, so that no firewall on the way is blamed on it. Null if it cannot. */
export async function reachAsClient({ host }: Pick<Server, 'host'>, address: string): Promise<Reach | null> {
  const [own] = (await readMovingAddresses(host)) ?? [];
  const present = own === undefined ? address : joinAddress(own, splitAddress(address).port);
  return unlessFailed(reachAsServer(host, present, REACH_MS));
}

function listensOnLoopback({ product }: Server, settings: Server['settings']): boolean {
  return isLoopback(product.client.readListener(settings)?.host ?? '');
}

/** Whether the next start shuts out the clients on other machines, which the running server takes. */
export function movesToLoopback(server: Server): boolean {
  const { settings, nextStart } = server;
  return (
    nextStart !== undefined && listensOnLoopback(server, nextStart.settings) && !listensOnLoopback(server, settings)
  );
}

/** Finds an advertised address at which the settings have no listener, and no proxy takes connections either. */
export async function findClosedAddress(member: LiveMember, server: Server): Promise<string | undefined> {
  const port = server.product.client.readListener(server.settings)?.port;
  const advertised = listAdvertised(member, server);
  const isServed = advertised.some((address) => splitAddress(address).port === port);
  if (isServed && !listensOnLoopback(server, server.settings)) return undefined;
  const ends = await Promise.all(advertised.map((address) => reachAsClient(server, address)));
  return ends.every((end) => end === 'closed') ? advertised[0] : undefined;
}
