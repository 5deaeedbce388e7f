// Sets, finds and lifts the routing rules that `describeReturningVoters` advises. Other rules of a host are left alone.
import net from 'node:net';
import { CheckFailedError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { readNetwork } from '../../sites/addresses.ts';
import { machineOf } from '../../sites/containers/container-host.ts';
import type { Host } from '../../sites/host.ts';
import { shellScript } from '../../system/shell-script.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';

/** A server that is going to join, with the peer address in its settings. */
export interface Joiner {
  readonly server: HostServer;
  readonly address: string | null;
}

/** Returns the names of the members' hosts that block the joiner. It only reads. */
export function findBlocks(joiner: Joiner, members: readonly HostServer[]): Promise<string[]> {
  return visitMembers('find', joiner, members);
}

/**
 * Lifts the blocks against a host, which could not join otherwise. Its old data must have been set aside.
 * @returns The names of the hosts that had blocked it.
 */
export function liftBlocks(joiner: Joiner, members: readonly HostServer[]): Promise<string[]> {
  return visitMembers('lift', joiner, members);
}

/**
 * Lifts the blocks on one host, which resolves the names as it did when they were set.
 * @param machines IP addresses and host names.
 * @returns The addresses that were blocked.
 */
export async function liftBlocksOn(host: Host, machines: readonly string[]): Promise<string[]> {
  const machine = machineOf(host);
  if (machines.length === 0 || machine === null) return [];
  const { resolved } = await readNetwork(machine, machines);
  return runScript('lift', host, Object.values(resolved).flat());
}

/** @throws {CheckFailedError} Unless the host then shows a rule for each of these IP addresses. */
export async function setBlocksOn(host: Host, addresses: readonly string[]): Promise<void> {
  const blocked = await runScript('set', host, addresses);
  const open = addresses.filter((address) => !blocked.includes(address));
  if (open.length > 0)
    throw new CheckFailedError(
      `${host.name} could not add a routing rule that blocks ${showList(open)}`,
      'Install iproute2 there, or block the old voters in another way and leave out --block-old-voters',
    );
}

async function visitMembers(action: 'find' | 'lift', { server, address }: Joiner, members: readonly HostServer[]) {
  const machine = machineOf(server.host);
  if (machine === null) return [];
  if (Object.values(server.product.recovery.returningVoters).every(({ areIgnored }) => areIgnored)) return [];
  const addresses = [...(await readNetwork(machine, [])).own, hostPart(address ?? '') ?? ''];
  const names = await Promise.all(
    members.map(async ({ host }) => ((await runScript(action, host, addresses)).length === 0 ? [] : [host.name])),
  );
  return names.flat();
}

async function runScript(action: 'find' | 'lift' | 'set', host: Host, addresses: readonly string[]): Promise<string[]> {
  const script = shellScript('operations/rejoin/shell/blocks.sh');
  const ips = new Set(addresses.filter((each) => net.isIP(each) !== 0));
  const { stdout } = await (machineOf(host) ?? host).run(script, [action, String(BLOCK_PRIORITY), ...ips]);
  return [...new Set(stdout.split('\n').filter((line) => ips.has(line)))];
}

/** The priority of the routing rules that block old voters. It is ahead of the usual ones, and identifies them. */
export const BLOCK_PRIORITY = 7;

/** The IP address or the name in a peer address. Null if it has neither, since addresses come from a server's data. */
export function hostPart(address: string): string | null {
  const match = /^(?:[a-z]+:\/\/)?(?:\[([\da-f:.]+)\]|([a-z\d][\w.-]*))(?::\d+)?\/?$/i.exec(address);
  const [, ipv6, other = null] = match ?? [];
  return (ipv6 !== undefined && net.isIPv6(ipv6) ? ipv6 : other)?.toLowerCase() ?? null;
}
