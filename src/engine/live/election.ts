import { type Clock, REAL_CLOCK, waitUntil } from '../system/wait.ts';
import type { CallOptions, LiveCluster } from './cluster.ts';
import { unlessUnreachable } from './failures.ts';
import { type LiveMember, type MemberList, memberOf } from './member-list.ts';

/** With their default timing, Consul and Nomad can take this long to elect a leader. */
const ELECTION_MS = 10_000;

/** The voters that run, and those of which this is unknown. */
export function possibleVoters({ members }: MemberList): LiveMember[] {
  return members.filter(({ role, healthy, isUnknown }) => role === 'voter' && (healthy || isUnknown));
}

/**
 * Reads the members for a command that needs a leader. If there is none although a majority may be running, it waits
 * for the election, for at most half of the timeout. The result may still have no leader.
 */
export async function listAfterElection(
  cluster: Pick<LiveCluster, 'memberList'>,
  options: CallOptions,
  clock: Clock = REAL_CLOCK,
): Promise<MemberList> {
  const startedMs = clock.nowMs();
  const spentMs = (): number => clock.nowMs() - startedMs;
  let list = await cluster.memberList(options);
  const voters = possibleVoters(list);
  const timeoutMs = Math.min(ELECTION_MS, options.timeoutMs / 2) - spentMs();
  if (list.leader !== null || voters.length < list.quorum || timeoutMs <= 0) return list;
  const isSettled = async (): Promise<boolean> => {
    const askMs = Math.max(1, (options.timeoutMs - spentMs()) / 2);
    list = (await unlessUnreachable(cluster.memberList({ timeoutMs: askMs }))) ?? list;
    // A new leader reports the others as down until it has heard from them.
    return list.leader !== null && voters.every(({ id }) => memberOf(list, id)?.healthy !== false);
  };
  await waitUntil(isSettled, { timeoutMs, clock, endsEarly: true });
  return list;
}
