// Answers "may this member stop now?" for a loop that the operator runs. It only reads, and reserves nothing.
import { refuseStop } from '../../cluster/may-stop.ts';
import { UnreachableError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { confirmOtherVoters } from '../../live/confirm-voters.ts';
import { isTransient } from '../../live/failures.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import type { RunningHook } from '../../model/change-record.ts';
import { showDuration } from '../../model/measure-words.ts';
import { type Clock, waitUntil } from '../../system/wait.ts';

const ASK_MS = 5000;

export interface SafeToStopOptions extends Clock {
  readonly timeoutMs: number;
  /** How long the answer has to stay the same. A member that has just stopped is called healthy for a moment. */
  readonly stableMs: number;
  /** @throws {RefusedError} `unknown-member`. */
  readonly memberIn: (list: MemberList) => LiveMember;
  /** Describes the change that is running, if any, and lists the hooks that may still stop a member. */
  readonly findChanges: (list: MemberList) => Promise<{ running: string | null; hooks: readonly RunningHook[] }>;
  readonly progress?: (text: string) => void;
}

/**
 * Says why the majority cannot do without a member, or returns null.
 * @param mark A voter counts only if it holds the entries up to this index.
 */
export function findReasonToStay(
  list: MemberList,
  { id, role }: LiveMember,
  mark: number,
  hooks: readonly RunningHook[],
): string | null {
  if (list.leader === null) return 'there is no leader';
  if (role !== 'voter') return null;
  const isBehind = ({ healthy, isLeader, matchIndex }: LiveMember): boolean =>
    healthy && !isLeader && matchIndex !== null && matchIndex < mark;
  const own = list.members.filter((member) => member.id === id);
  const refusal = refuseStop(list, own, hooks);
  if (refusal !== null) return refusal.reason;
  const members = list.members.map((member) => (isBehind(member) ? { ...member, healthy: false } : member));
  const behind = list.members.find((member) => member.id !== id && isBehind(member));
  return behind === undefined || refuseStop({ ...list, members }, own, hooks) === null
    ? null
    : `${nameOf(list, behind.id)} has not caught up`;
}

/** @throws {UnreachableError} At the time limit. */
export async function waitUntilSafeToStop(
  cluster: LiveCluster,
  options: SafeToStopOptions,
): Promise<{ list: MemberList; member: LiveMember; waitedMs: number }> {
  const { timeoutMs, nowMs, memberIn, findChanges } = options;
  const startedAt = nowMs();
  const stableMs = Math.min(options.stableMs, timeoutMs / 2);
  let mark: number | null = null;
  let safeSince: number | null = null;
  let reason = 'no member of the cluster answered';
  const look = async (): Promise<{ list: MemberList; member: LiveMember } | null> => {
    const listed = await cluster.memberList({ timeoutMs: ASK_MS });
    if (listed.leader === null) throw new UnreachableError('there is no leader', '');
    const member = memberIn(listed);
    const since = (mark ??= listed.commitIndex);
    const { running, hooks } = await findChanges(listed);
    let obstacle = running ?? findReasonToStay(listed, member, since, hooks);
    if (obstacle === null && nowMs() - (safeSince ??= nowMs()) < stableMs) return null;
    const list =
      obstacle === null
        ? await confirmOtherVoters(cluster, listed, member.id, { timeoutMs: 2 * ASK_MS, mayWrite: false })
        : listed;
    obstacle ??= findReasonToStay(list, member, since, hooks);
    if (obstacle !== null) throw new UnreachableError(obstacle, '');
    return { list, member: memberOf(list, member.id) ?? member };
  };
  const lookOrNote = () =>
    look().catch((error: unknown) => {
      if (!(error instanceof UnreachableError) && !isTransient(error)) throw error;
      [reason, safeSince] = [(error as Error).message, null];
      options.progress?.(reason);
      return null;
    });
  const found = await waitUntil(lookOrNote, { timeoutMs, intervalMs: 500, clock: options, endsEarly: true });
  const waitedMs = Math.round(nowMs() - startedAt);
  if (found !== null) return { ...found, waitedMs };
  throw new UnreachableError(
    `it is not safe to stop the member after ${showDuration(waitedMs)}: ${safeSince === null ? reason : 'the others have not been seen to work for long enough'}`,
    'Leave it running. Remove that cause, or wait longer with --timeout',
  );
}
