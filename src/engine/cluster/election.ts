import { RefusedError, UnreachableError } from '../errors.ts';
import { type Clock, REAL_CLOCK, waitUntil } from '../system/wait.ts';
import type { CallOptions, LiveCluster } from '../live/cluster.ts';
import { waitForReports } from '../live/confirm-voters.ts';
import { NoLeaderError } from '../live/failures.ts';
import { type LiveMember, type MemberList, memberOf } from '../live/member-list.ts';

/** Most elections are shorter. A longer wait would delay the answer when the majority is lost. */
const ELECTION_MS = 10_000;
/** Followers give up a dead leader sooner than this. One that they keep is only out of this machine's reach. */
const SILENT_LEADER_MS = 3000;
/** A repeated read gets this share of the remaining time, so that its own error comes before the command's timeout. */
const READ_SHARE = 0.8;

/** The voters that run, and those of which this is unknown. */
export function possibleVoters({ members }: MemberList): LiveMember[] {
  return members.filter(({ role, healthy, isUnknown }) => role === 'voter' && (healthy || isUnknown));
}

/**
 * Whether a leader that has just proved its majority calls itself unhealthy. Vault's autopilot can stop updating its
 * reports when a node regains the leadership.
 */
export function hasStaleLeader(list: MemberList): boolean {
  const leader = list.members.find(({ id }) => id === list.leader);
  // A member with client URLs is asked there. If it has no position, it has not answered, and so has not called itself anything.
  return leader?.healthy === false && (leader.clientUrls === undefined || leader.matchIndex !== null);
}

/** Whether the list of a cluster that has just proved its majority lacks members that must be working. */
export function lacksAnswers(list: MemberList): boolean {
  return !hasLiveLeader(list) || possibleVoters(list).length < list.quorum;
}

/** A leader whose autopilot is stuck waits for it when it steps down, and then answers nothing. Only a restart ends that. */
export function refuseStuckLeader(host: string): RefusedError {
  return new RefusedError(
    'start-cannot-help',
    `the server on ${host} leads with reports that are out of date, and does not step down`,
    'Restart that server, unseal it if it is sealed then, and run this again',
  );
}

/**
 * Reads the members for a command that needs a leader. If there is none although a majority may be running, it reads
 * them again, until about half of the timeout has passed. The last read decides, so the result may have no leader.
 */
export async function listAfterElection(
  cluster: Pick<LiveCluster, 'memberList'>,
  { timeoutMs }: CallOptions,
  clock: Clock = REAL_CLOCK,
): Promise<MemberList> {
  const startedMs = clock.nowMs();
  const spentMs = (): number => clock.nowMs() - startedMs;
  const read = (limitMs: number): Promise<MemberList | UnreachableError> =>
    cluster.memberList({ timeoutMs: Math.max(1, limitMs) }).catch((error: unknown) => {
      if (error instanceof UnreachableError) return error;
      throw error;
    });
  const first = await read(timeoutMs);
  let last = first;
  const isSettled = async (): Promise<boolean> => {
    last = await read(READ_SHARE * (timeoutMs - spentMs()));
    return !(last instanceof Error) && isElected(last, first instanceof Error ? null : first);
  };
  const waitMs = Math.min(expectedWaitMs(first), timeoutMs / 2) - spentMs();
  if (waitMs > 0) await waitUntil(isSettled, { timeoutMs: waitMs, clock, endsEarly: true });
  if (last instanceof Error) throw last;
  return waitForReports(cluster, last, clock);
}

function expectedWaitMs(answer: MemberList | UnreachableError): number {
  if (answer instanceof Error) return answer instanceof NoLeaderError ? ELECTION_MS : 0;
  if (hasLiveLeader(answer) || possibleVoters(answer).length < answer.quorum) return 0;
  return answer.leader === null ? ELECTION_MS : SILENT_LEADER_MS;
}

function hasLiveLeader(list: MemberList): boolean {
  return list.leader !== null && memberOf(list, list.leader)?.healthy !== false;
}

/** A new leader reports the others as down until it has heard from them. */
function isElected(list: MemberList, before: MemberList | null): boolean {
  const expected = before === null ? [] : possibleVoters(before);
  const areHeard = expected.every(({ id }) => memberOf(list, id)?.healthy !== false);
  return hasLiveLeader(list) && areHeard && possibleVoters(list).length >= list.quorum;
}
