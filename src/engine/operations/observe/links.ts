import { presentAddress } from '../../cluster/situation/addresses.ts';
import { unlessFailed } from '../../live/failures.ts';
import { isLoopback } from '../../live/client-listener.ts';
import { showList } from '../../model/measure-words.ts';
import { quorumOf } from '../../model/raft.ts';
import { addressOf, hostOf } from '../../system/route.ts';
import type { SeenHost } from './probes.ts';

const ATTEMPTS_MS = [2000, 6000];

/** Says that a host reaches none of these members at their peer addresses. Null unless that was seen twice. */
export async function findCutOff(
  { name, server: { host } }: SeenHost,
  members: readonly SeenHost[],
  { mayBeStopped = false } = {},
): Promise<string | null> {
  const addresses = members
    .flatMap((member) => presentAddress(member) ?? [])
    .map(addressOf)
    .filter((address) => !isLoopback(hostOf(address)));
  // A connection from a pod goes through the API server, and says nothing about the network between pods.
  if (!host.abilities.sharesServerNetwork || addresses.length < Math.max(1, members.length)) return null;
  for (const timeoutMs of ATTEMPTS_MS) {
    const results = await Promise.all(addresses.map((address) => unlessFailed(host.reach(address, timeoutMs))));
    // The host of a stopped server refuses the connection, which shows that the way is open.
    if (results.some((result) => result !== 'silent' && (result !== 'closed' || mayBeStopped))) return null;
  }
  return `${name} cannot connect to ${showList(addresses, 'or')}, where the members expect their peers`;
}

/** Names a broken connection if it leaves none of these servers with enough others for an election. */
export async function findSplitMajority(starters: readonly SeenHost[], voters: number): Promise<string | null> {
  const needed = Math.min(quorumOf(voters), starters.length);
  const pairs = starters.flatMap((from) => starters.filter((to) => to !== from).map((to) => ({ from, to })));
  const problems = await Promise.all(
    pairs.map(({ from, to }) => findCutOff(from, [to], { mayBeStopped: to.state?.state !== 'no-leader' })),
  );
  const broken = pairs.filter((_, at) => problems[at] !== null);
  const isLinked = (a: SeenHost, b: SeenHost): boolean =>
    !broken.some(({ from, to }) => [a, b].includes(from) && [a, b].includes(to));
  const mayWin = (candidate: SeenHost): boolean =>
    starters.filter((voter) => isLinked(candidate, voter)).length >= needed;
  return starters.some(mayWin) ? null : (problems.find((problem) => problem !== null) ?? null);
}
