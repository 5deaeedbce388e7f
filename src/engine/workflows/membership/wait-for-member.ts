import type { LogIndex, MemberId } from '../../raft/core/types.ts';
import { RefusedError, UnreachableError } from '../../errors.ts';
import { productNamed } from '../../products/index.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { type LiveMember, memberNamed, nameOf, type MemberList } from '../../live/member-list.ts';
import { commandText } from '../../model/command.ts';

interface WaitOptions {
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
  readonly progress?: (text: string) => void;
}

const POLL_MS = 100;
const ASK_MS = 2000;

/**
 * Waits until a member is healthy and holds everything that was committed when the wait began. A fixed mark, because
 * under load the end of the log runs ahead forever. A server that gets its vote by itself has to have it, too: until then
 * no other may leave.
 * @throws {RefusedError} `unknown-member` when it is none.
 * @throws {UnreachableError} When it did not get there in time: how far it is, and why.
 */
export async function waitForMember(
  cluster: LiveCluster,
  id: MemberId,
  options: WaitOptions,
): Promise<{ list: MemberList; member: LiveMember; waitedMs: number }> {
  const { joinsByItself } = productNamed(cluster.kind).membership;
  const startedAt = options.nowMs();
  let mark: LogIndex | null = null;
  let seen = 'no member of the cluster answered';
  let name = id;
  for (;;) {
    const leftMs = options.timeoutMs - (options.nowMs() - startedAt);
    const list = await ask(cluster, Math.max(1, Math.min(ASK_MS, leftMs)));
    const member = list === null ? undefined : memberNamed(list, id);
    if (list !== null && member === undefined) {
      // An etcd member tells its name when it starts, so until then no name leads to it.
      const isNameless = list.members.some(({ hasStarted }) => hasStarted === false);
      seen = isNameless ? 'it has not started yet' : 'it has not joined';
      if (!joinsByItself && !isNameless)
        throw new RefusedError(
          'unknown-member',
          `${id} is not a member of this cluster`,
          `The members are ${list.members.map((member) => nameOf(list, member.id)).join(', ')}`,
        );
    }
    if (list !== null && member !== undefined) {
      if (list.leader !== null) mark ??= list.commitIndex;
      const hasVote = member.role === 'voter' || !joinsByItself;
      if (mark !== null && member.healthy && member.matchIndex !== null && member.matchIndex >= mark && hasVote)
        return { list, member, waitedMs: Math.round(options.nowMs() - startedAt) };
      seen = describe(list, member, mark);
      name = nameOf(list, member.id);
      options.progress?.(seen);
    }
    if (options.nowMs() - startedAt + POLL_MS >= options.timeoutMs) {
      throw new UnreachableError(
        `${name} is not healthy and caught up after ${Math.round((options.nowMs() - startedAt) / 100) / 10} s: ${seen}`,
        `Check that it runs and can be reached, then wait on: ${commandText('member wait', [name], { timeout: '5m' })}`,
      );
    }
    await options.pause(POLL_MS);
  }
}

async function ask(cluster: LiveCluster, timeoutMs: number): Promise<MemberList | null> {
  try {
    return await cluster.memberList({ timeoutMs });
  } catch (error) {
    if (error instanceof UnreachableError) return null;
    throw error;
  }
}

function describe(list: MemberList, member: LiveMember, mark: LogIndex | null): string {
  if (list.leader === null) return 'there is no leader';
  if (!member.healthy) return member.problem ?? 'it does not answer';
  if (mark !== null && member.matchIndex !== null && member.matchIndex >= mark) return 'it has no vote yet';
  return `it holds entries up to ${member.matchIndex ?? 'an unknown one'}, and ${mark} is to be reached`;
}
