import { presentAddress } from '../../cluster/situation/addresses.ts';
import { unlessFailed } from '../../live/failures.ts';
import { isLoopback } from '../../live/client-listener.ts';
import { showList } from '../../model/measure-words.ts';
import { addressOf, hostOf } from '../../system/route.ts';
import type { SeenHost } from './probes.ts';

const ATTEMPTS_MS = [2000, 6000];

/** Says that a host reaches none of these running members at their peer addresses. Null unless that was seen twice. */
export async function findCutOff(
  { name, server: { host } }: SeenHost,
  members: readonly SeenHost[],
): Promise<string | null> {
  const addresses = members
    .flatMap((member) => presentAddress(member) ?? [])
    .map(addressOf)
    .filter((address) => !isLoopback(hostOf(address)));
  // A connection from a pod goes through the API server, and says nothing about the network between pods.
  if (host.container !== undefined || addresses.length < Math.max(1, members.length)) return null;
  for (const timeoutMs of ATTEMPTS_MS) {
    const results = await Promise.all(addresses.map((address) => unlessFailed(host.reach(address, timeoutMs))));
    if (results.some((result) => result === 'open' || result === null)) return null;
  }
  return `${name} cannot connect to ${showList(addresses, 'or')}, where the members expect their peers`;
}
