// A cluster whose leader is removed or stopped serves nothing until the others have held an election.
import type { LiveCluster } from '../../live/cluster.ts';
import { SIGN_OF_LIFE_MS } from '../../live/confirm-voters.ts';
import { unlessFailed } from '../../live/failures.ts';
import { chooseTarget, handOver, requireLeader } from '../../live/leader-gap.ts';
import { type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import type { MemberId } from '../../model/raft.ts';
import { withinTimeLimit } from '../../system/time-limit.ts';
import { type Clock, waitUntil } from '../../system/wait.ts';
import type { Gate } from '../change/gate.ts';

const LIST_MS = 5000;
const HAND_OVER_MS = 10_000;
/** With less time than this, the removal itself could be cut off. */
const NEEDED_MS = HAND_OVER_MS + SIGN_OF_LIFE_MS;

interface MoveOptions extends Clock {
  readonly gate: Gate;
  readonly progress?: ((text: string) => void) | undefined;
}

/**
 * Moves the leadership to another voter if the member that is about to leave has it. This only shortens the pause for
 * clients, so nothing fails if the token or the version does not allow it.
 */
export async function moveLeaderAway(cluster: LiveCluster, leaving: MemberId, options: MoveOptions): Promise<void> {
  if (withinTimeLimit(NEEDED_MS) < NEEDED_MS) return;
  const before = await unlessFailed(cluster.memberList({ timeoutMs: LIST_MS }));
  if (before?.leader !== leaving || memberOf(before, leaving)?.healthy !== true) return;
  await options.gate.request((beforeSend) => unlessFailed(moveLeader(cluster, before, { ...options, beforeSend })));
  // A new leader calls the others down until it has heard from them, and the gate would refuse the next step.
  const isSettled = async (leftMs: number): Promise<boolean> => {
    const list = await unlessFailed(cluster.memberList({ timeoutMs: Math.min(LIST_MS, leftMs) }));
    return list?.leader != null && before.members.every(({ id, healthy }) => !healthy || memberOf(list, id)?.healthy);
  };
  const timeoutMs = withinTimeLimit(2 * SIGN_OF_LIFE_MS) / 2;
  await waitUntil(isSettled, { timeoutMs, intervalMs: 250, clock: options, endsEarly: true });
}

async function moveLeader(
  cluster: LiveCluster,
  list: MemberList,
  options: MoveOptions & { beforeSend(): void },
): Promise<void> {
  const { target } = chooseTarget(list, null, Infinity, new Set());
  options.progress?.(`moving the leadership away from ${nameOf(list, requireLeader(list))}`);
  await handOver(cluster, list.leader, target, { ...options, timeoutMs: HAND_OVER_MS });
}
