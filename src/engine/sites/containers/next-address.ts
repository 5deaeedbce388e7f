// A container without a fixed address has none while it is stopped, and may get another one at each start.
import net from 'node:net';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import type { Engine } from './engine.ts';
import { hasProcess, type Inspected } from './inspected.ts';
import { fixedAddresses, networksOf } from './networks.ts';

const text = z.string().nullish();
const POOL = z.object({ Subnet: text, IPRange: text, Gateway: text });
const NETWORKS = z.array(z.object({ IPAM: z.object({ Config: z.array(POOL) }) }));

const toNumber = (address: string): number => address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
const toAddress = (number: number): string => [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.');

/** The lowest address of a network that is not taken. Null if it has no IPv4 subnet. */
export function firstFreeAddress(inspectedNetwork: string, taken: readonly string[]): string | null {
  const pools = NETWORKS.safeParse(tryParseJson(inspectedNetwork)).data?.[0]?.IPAM.Config ?? [];
  const first = pools
    .map(({ IPRange, Subnet, Gateway }) => ({ base: (IPRange || Subnet)?.split('/')[0] ?? '', gateway: Gateway }))
    .find(({ base }) => net.isIPv4(base));
  if (first === undefined) return null;
  let number = toNumber(first.base) + 1;
  const used = [...taken, first.gateway || toAddress(number)];
  while (used.includes(toAddress(number))) number += 1;
  return toAddress(number);
}

/**
 * The IPv4 addresses that a container gets if it is the first of some stopped containers to start. Docker gives out the
 * lowest free one. Podman does not show which one is next, so there is none for it.
 */
export async function predictAddresses(engine: Engine, own: Inspected, stopped: readonly string[]): Promise<string[]> {
  if (engine.name !== 'docker') return [];
  const staying = (await engine.inspectAll()).filter(
    (each) => hasProcess(each) && each.Id !== own.Id && !stopped.includes(each.Id),
  );
  const predict = async (network: string): Promise<string | null> => {
    const taken = staying.flatMap(({ NetworkSettings }) => NetworkSettings.Networks[network]?.IPAddress ?? []);
    const fixed = fixedAddresses(own, network).find((address) => net.isIPv4(address));
    return fixed ?? firstFreeAddress((await engine.call(['network', 'inspect', network])).stdout, taken);
  };
  return (await Promise.all(networksOf(own).map(predict))).filter((address) => address !== null);
}
