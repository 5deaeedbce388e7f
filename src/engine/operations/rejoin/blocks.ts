// All members of a rebuilt cluster block the same old voters. A machine is let in when it becomes a member.
import { RefusedError } from '../../errors.ts';
import { type Block, type BlockedVoter, differsFrom, mergeVoters, needsRules, showVoter } from '../../model/block.ts';
import { showList } from '../../model/measure-words.ts';
import { readNetwork } from '../../sites/addresses.ts';
import { findBlockGap, liftMachineRules, readBlock, writeBlock } from '../../sites/block/host-block.ts';
import { machineOf } from '../../sites/containers/container-host.ts';
import type { HostServer } from '../../sites/servers/find-server.ts';
import { settleAll } from '../../system/parallel.ts';

/** A server that is a member or is going to join, with the peer address in its settings. */
export interface Joiner {
  readonly server: HostServer;
  readonly address: string | null;
}

export interface BlockOptions {
  readonly overrides?: readonly string[] | undefined;
}

/** The IP address or the name in a peer address. Null if it has neither, since addresses come from a server's data. */
export function hostPart(address: string): string | null {
  const match = /^(?:[a-z]+:\/\/)?(?:\[([\da-f:.]+)\]|([a-z\d][\w.-]*))(?::\d+)?\/?$/i.exec(address);
  const [, ipv6, other = null] = match ?? [];
  return (ipv6?.includes(':') === true ? ipv6 : other)?.toLowerCase() ?? null;
}

/** The IP addresses of a server's machine, and those behind its peer address, which may be translated. */
export async function listIps({ server, address }: Joiner): Promise<string[]> {
  const machine = machineOf(server.host);
  if (machine === null) return [];
  const { own, resolved } = await readNetwork(machine, [hostPart(address ?? '') ?? []].flat());
  return [...new Set([...own, ...Object.values(resolved).flat()])];
}

export function impossibleBlockError(gap: string, voters: readonly BlockedVoter[]): RefusedError {
  const names = showList(voters.filter((voter) => needsRules([voter])).map(showVoter));
  return new RefusedError(
    'block-impossible',
    `nothing would keep ${names} of the old cluster from overwriting the new one, because ${gap}`,
    'Correct that, and run the command again. If those machines are destroyed, or you keep them away in another way, add --override block-impossible',
  );
}

function judgeGap(gap: string | null, voters: readonly BlockedVoter[], { overrides = [] }: BlockOptions) {
  if (gap === null || !needsRules(voters) || overrides.includes('block-impossible')) return null;
  return impossibleBlockError(gap, voters);
}

/** Returns the refusal for a host that cannot keep these voters away, or null. It only reads. */
export async function forecastBlock(server: HostServer, voters: readonly BlockedVoter[], options: BlockOptions) {
  return needsRules(voters) ? judgeGap(await findBlockGap(server, voters), voters, options) : null;
}

/**
 * Returns why the voters are not kept away for good, if that is accepted.
 * @throws {RefusedError} `block-impossible`.
 */
export async function setBlock(server: HostServer, voters: readonly BlockedVoter[], options: BlockOptions) {
  const gap = await writeBlock(server, voters);
  const refusal = judgeGap(gap, voters, options);
  if (refusal !== null) throw refusal;
  return gap;
}

export interface ClusterBlocks {
  /** The old voters that any of the members knows, except those whose machines have become members. */
  readonly voters: readonly BlockedVoter[];
  readonly hosts: readonly { readonly server: HostServer; readonly block: Block }[];
}

/**
 * It only reads.
 * @param admitted The servers whose machines must not be blocked.
 */
export async function surveyBlocks(
  members: readonly HostServer[],
  admitted: readonly Joiner[],
): Promise<ClusterBlocks> {
  const hosts = await settleAll(members.map(async (server) => ({ server, block: await readBlock(server) })));
  const known = mergeVoters(hosts.flatMap(({ block }) => block.voters));
  const ips = known.length === 0 ? [] : (await settleAll(admitted.map(listIps))).flat();
  return { hosts, voters: known.filter(({ ip }) => !ips.includes(ip)) };
}

/** The servers whose block is not the one that the cluster should have. */
export function listUneven({ hosts, voters }: ClusterBlocks): HostServer[] {
  return hosts.filter(({ block }) => differsFrom(block, voters)).map(({ server }) => server);
}

/** The names of the hosts that block a machine which is let in. */
export function listBlocking({ hosts, voters }: ClusterBlocks): string[] {
  const isLetIn = ({ ip, isBlocked }: BlockedVoter): boolean => isBlocked && !voters.some((each) => each.ip === ip);
  return hosts.filter(({ block }) => block.voters.some(isLetIn)).map(({ server }) => server.host.name);
}

/**
 * Gives a joining host the block of the members, and lifts theirs against it. Its old data must have been set aside.
 * @returns The names of the hosts that had blocked it.
 */
export async function admitJoiner(
  joiner: Joiner,
  members: readonly HostServer[],
  options: BlockOptions,
): Promise<string[]> {
  const { server } = joiner;
  const others = members.filter(({ host }) => host.name !== server.host.name);
  const [blocks, own] = await Promise.all([surveyBlocks(others, [joiner]), readBlock(server)]);
  if (differsFrom(own, blocks.voters)) await setBlock(server, blocks.voters, options);
  // A member that cannot keep rules has been accepted before.
  await settleAll(listUneven(blocks).map((member) => writeBlock(member, blocks.voters)));
  if (server.product.recovery.returningVoters.recover.areIgnored) return listBlocking(blocks);
  const ips = await listIps(joiner);
  const lifted = await settleAll(others.map((member) => liftMachineRules(member, ips)));
  const formerly = others.filter((_, at) => (lifted[at] ?? []).length > 0).map(({ host }) => host.name);
  return [...new Set([...listBlocking(blocks), ...formerly])];
}

/**
 * Lets machines in again on one host, which resolves their names itself.
 * @param machines IP addresses and host names.
 * @returns The addresses that were blocked.
 */
export async function liftBlocksOn(server: HostServer, machines: readonly string[]): Promise<string[]> {
  const machine = machineOf(server.host);
  if (machines.length === 0 || machine === null) return [];
  const [{ resolved }, block] = await Promise.all([readNetwork(machine, machines), readBlock(server)]);
  const ips = Object.values(resolved).flat();
  const rest = block.voters.filter(({ ip }) => !ips.includes(ip));
  if (differsFrom(block, rest)) await writeBlock(server, rest);
  const lifted = block.voters.flatMap(({ ip, isBlocked }) => (isBlocked && ips.includes(ip) ? ip : []));
  return [...new Set([...lifted, ...(await liftMachineRules(server, ips))])];
}
