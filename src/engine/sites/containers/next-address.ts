// A container without a fixed address has none while it is stopped, and may get another one at each start.
import net from 'node:net';
import { z } from 'zod';
import { tryParseJson } from '../../model/is-record.ts';
import type { Engine } from './engine.ts';
import { hasProcess, type Inspected } from './inspected.ts';
import { fixedAddresses, networksOf } from './networks.ts';

const text = z.string().nullish();
/** Docker's keys begin with a capital, and Podman's do not. */
const POOLS = z.array(
  z.union([
    z
      .object({ IPAM: z.object({ Config: z.array(z.object({ Subnet: text, IPRange: text, Gateway: text })) }) })
      .transform(({ IPAM }) => IPAM.Config.map((it) => ({ subnet: it.IPRange || it.Subnet, gateway: it.Gateway }))),
    z.object({ subnets: z.array(z.object({ subnet: text, gateway: text })) }).transform(({ subnets }) => subnets),
  ]),
);

const toNumber = (address: string): number => address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
const toAddress = (number: number): string => [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.');

/** The lowest address of a network that is not taken. Null if it has no IPv4 subnet. */
export function firstFreeAddress(inspectedNetwork: string, taken: readonly string[]): string | null {
  const pools = POOLS.safeParse(tryParseJson(inspectedNetwork)).data?.[0] ?? [];
  const { subnet, gateway } = pools.find((pool) => net.isIPv4(pool.subnet?.split('/')[0] ?? '')) ?? {};
  if (subnet == null) return null;
  let number = toNumber(subnet.split('/')[0] ?? '') + 1;
  const used = [...taken, gateway || toAddress(number)];
  while (used.includes(toAddress(number))) number += 1;
  return toAddress(number);
}

/**
 * The IPv4 addresses that a container gets if it is the first of some stopped containers to start. Docker gives out the
 * lowest free one. Podman goes on counting, so that this one is at least not given to another server.
 */
export async function predictAddresses(engine: Engine, own: Inspected, stopped: readonly string[]): Promise<string[]> {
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
