// Products call a member healthy for a while after it has failed, and Vault does so for as long as it sends heartbeats.
import { withinTimeLimit } from '../system/time-limit.ts';
import { type Clock, REAL_CLOCK, retry, waitUntil } from '../system/wait.ts';
import type { ConfirmOptions, LiveCluster, SilentMember } from './cluster.ts';
import { isTransient, unlessFailed } from './failures.ts';
import { type MemberList, memberNamed, toleranceOf } from './member-list.ts';

/** The time within which the leader of every product hears from a follower that works. */
export const SIGN_OF_LIFE_MS = 10_000;
const NEEDED_MS = SIGN_OF_LIFE_MS + 2000;

export const NOT_HEARD = 'its leader no longer hears from it';

const REPORT_POLL_MS = 500;
const LIST_MS = 5000;

/** Lists the members of a cluster that has just proved its majority. */
export function listWithMajority(cluster: LiveCluster, timeoutMs: number, clock = REAL_CLOCK): Promise<MemberList> {
  const list = async (): Promise<MemberList> => {
    await cluster.probe({ timeoutMs: LIST_MS });
    return cluster.memberList({ timeoutMs: LIST_MS });
  };
  return retry(list, { timeoutMs, intervalMs: 100, retryOn: isTransient, clock });
}

export function awaitsReports({ leader, members }: MemberList): boolean {
  return leader !== null && members.some(({ isUnknown }) => isUnknown === true);
}

/**
 * Reads the members again until each has reported to a new leader, or has had the time to. Those that a short
 * `--timeout` does not wait for stay unknown.
 */
export async function waitForReports(
  cluster: Pick<LiveCluster, 'memberList'>,
  first: MemberList,
  clock?: Clock,
): Promise<MemberList> {
  let list = first;
  const hasAll = async (leftMs: number): Promise<boolean> => {
    list = (await unlessFailed(cluster.memberList({ timeoutMs: leftMs }))) ?? list;
    return !awaitsReports(list);
  };
  const wait = { timeoutMs: withinTimeLimit(2 * NEEDED_MS) / 2, intervalMs: REPORT_POLL_MS, endsEarly: true };
  if (awaitsReports(list)) await waitUntil(hasAll, { ...wait, ...(clock && { clock }) });
  return list;
}

/** Returns the followers that are not seen to work. A `--timeout` that is too short for this skips it. */
export async function findSilentFollowers(
  cluster: LiveCluster,
  list: MemberList,
  options: Pick<ConfirmOptions, 'askFollowers'> = {},
): Promise<SilentMember[]> {
  const followers = list.members.filter(({ healthy, isLeader }) => healthy && !isLeader).map(({ id }) => id);
  if (list.leader === null || followers.length === 0 || withinTimeLimit(NEEDED_MS) < NEEDED_MS) return [];
  return (await cluster.findSilent?.(list, followers, { ...options, timeoutMs: SIGN_OF_LIFE_MS })) ?? [];
}

export async function confirmFollowers(cluster: LiveCluster, list: MemberList): Promise<MemberList> {
  return markSilent(list, await findSilentFollowers(cluster, list));
}

/**
 * Before a working voter is taken away, this marks the others as down unless they are seen to work.
 * @param leaving The id or name of the member that is taken away, or null if there is none.
 */
export async function confirmOtherVoters(
  cluster: LiveCluster,
  list: MemberList,
  leaving: string | null,
  options: ConfirmOptions,
): Promise<MemberList> {
  const target = leaving === null ? undefined : memberNamed(list, leaving);
  const working = list.members.filter(({ role, healthy }) => role === 'voter' && healthy);
  if (list.leader === null || target === undefined || !working.includes(target)) return list;
  const followers = working.filter((member) => member !== target && !member.isLeader).map(({ id }) => id);
  return markSilent(list, followers.length === 0 ? [] : ((await cluster.findSilent?.(list, followers, options)) ?? []));
}

/** Marks the members as down that `findSilent` has returned. */
export function markSilent(list: MemberList, silent: readonly SilentMember[]): MemberList {
  if (silent.length === 0) return list;
  const members = list.members.map((member) => {
    const found = silent.find(({ id }) => id === member.id);
    return found === undefined ? member : { ...member, ...found, healthy: false };
  });
  return { ...list, members, failuresTolerated: toleranceOf(members).failuresTolerated };
}
