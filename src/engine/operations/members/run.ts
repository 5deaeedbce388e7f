import type { MemberId, LogIndex } from '../../model/raft.ts';
import { RefusedError, UnreachableError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { ChangeOptions, ChangeOutcome, LiveCluster } from '../../live/cluster.ts';
import { isTransient, unlessUnreachable } from '../../live/failures.ts';
import {
  memberOf,
  type LiveMember,
  memberNamed,
  nameOf,
  type MemberList,
  unknownMember,
} from '../../live/member-list.ts';
import { Gate } from '../change/gate.ts';
import { moveLeaderAway } from './move-leader.ts';
import type { PlannedStep, MembershipPlan } from './plan.ts';
import { tryStep } from '../../system/time-step.ts';
import { type Clock, waitUntil } from '../../system/wait.ts';
import { productNamed } from '../../products/index.ts';
import { commandText } from '../../model/command.ts';
import { retryChange } from '../../live/retry-change.ts';
import { lagWatch, voteWatch } from './futile-waits.ts';

/** The result of a step. */
export interface StepReport {
  readonly id: string;
  /** Like `id`, but with the name of the member. Absent if both are equal. */
  readonly title?: string;
  readonly status: 'done' | 'already' | 'failed' | 'not-started';
  /** The index of the change in the log. Null for steps that only wait, and for those that were already done. */
  readonly index: number | null;
  readonly durationMs: number;
}

/** Called before and after every step. The run continues only when the call has returned. */
export interface StepJournal {
  started(step: PlannedStep): void;
  ended(step: PlannedStep, report: StepReport): void;
}

interface WaitOptions extends Clock {
  /** For the whole wait or run, in milliseconds. */
  readonly timeoutMs: number;
  readonly progress?: (text: string) => void;
}

type RunOptions = WaitOptions &
  Pick<ChangeOptions, 'controlsServer'> & {
    readonly journal: StepJournal;
    /** By default, a gate without a lock or a record. */
    readonly gate?: Gate;
  };

export interface MembershipReport {
  readonly steps: readonly StepReport[];
  /** Why the run ended before its last step, or null if it completed. */
  readonly failure: Error | null;
  /** The ids that the cluster assigned to new members, by the names under which they were added. */
  readonly given: ReadonlyMap<MemberId, MemberId>;
  /** Side effects that the operator should know about. */
  readonly warnings: readonly Finding[];
}

const TRUST_MS = 5000;
/** The promotion of a learner that is this close is retried. For one further behind, the cluster's refusal stands. */
const CLOSE_ENTRIES = 1000;

/**
 * Runs the steps of a plan in order. Each change id depends only on the step's arguments, so a step whose answer was
 * lost is never repeated, and an interrupted run continues where it stopped.
 */
export async function runMembership(
  cluster: LiveCluster,
  plan: MembershipPlan,
  options: RunOptions,
): Promise<MembershipReport> {
  let endsAt = options.nowMs() + options.timeoutMs;
  // If the cluster assigns ids, the later steps use the id that it gave to the new member.
  const given = new Map<MemberId, MemberId>();
  const warnings: Finding[] = [];
  let caughtUpAt = Number.NEGATIVE_INFINITY;
  const taken = await takeSteps(plan, options, async (planned) => {
    const step = withAssignedId(planned, given);
    options.progress?.(step.title);
    if (step.kind === 'remove' && leavesWhileRunning(cluster, plan, step.target)) {
      const startedAt = options.nowMs();
      await moveLeaderAway(cluster, step.target, { ...options, gate: options.gate ?? new Gate() });
      // The move has its own limit, and must not use up the time for the removal.
      endsAt += options.nowMs() - startedAt;
    }
    const until = { endsAt, trustedUntil: caughtUpAt + TRUST_MS };
    const { index, id, warning } = await takeStep(cluster, step, until, options);
    if (warning !== undefined) warnings.push(warning);
    if (step.kind === 'wait') caughtUpAt = options.nowMs();
    if (id !== undefined) given.set(planned.target, id);
    return index;
  });
  return { ...taken, given, warnings };
}

/** The servers of some products are stopped before they are removed, and it is then too late to move the leadership. */
function leavesWhileRunning({ kind }: LiveCluster, { members }: MembershipPlan, target: MemberId): boolean {
  const isUp = members.some(({ id, healthy }) => id === target && healthy);
  return isUp && productNamed(kind).membership.beforeRemoval === null;
}

/** Takes and records the steps that are not done yet, until one fails. `take` returns the log index of its change. */
export async function takeSteps(
  plan: MembershipPlan,
  { journal, nowMs }: Pick<RunOptions, 'journal' | 'nowMs'>,
  take: (step: PlannedStep) => Promise<number | null>,
): Promise<Pick<MembershipReport, 'steps' | 'failure'>> {
  const steps: StepReport[] = [];
  let failure: Error | null = null;
  for (const step of plan.steps) {
    if (failure !== null || step.isDone) {
      steps.push(stepReport(step, failure === null ? 'already' : 'not-started', null, 0));
      continue;
    }
    const end = await tryStep(() => {
      journal.started(step);
      return take(step);
    }, nowMs);
    if (end.status === 'failed') failure = toError(end.error);
    const report = stepReport(step, end.status, end.status === 'done' ? end.result : null, end.durationMs);
    steps.push(report);
    try {
      journal.ended(step, report);
    } catch (error) {
      // The run ends without its journal, but the operator still has to learn what the steps have done.
      failure ??= toError(error);
    }
  }
  return { steps, failure };
}

function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

function stepReport({ id, title }: PlannedStep, status: StepReport['status'], index: number | null, ms: number) {
  return { id, ...(title !== id && { title }), status, index, durationMs: Math.round(ms) };
}

function withAssignedId(step: PlannedStep, given: ReadonlyMap<MemberId, MemberId>): PlannedStep {
  const id = given.get(step.target);
  return id === undefined
    ? step
    : { ...step, target: id, change: step.change === null ? null : { ...step.change, id } };
}

interface Until {
  readonly endsAt: number;
  /**
   * Until this time, `learner-lagging` is retried for a member that was just seen to have caught up. A new leader has
   * to contact every member before it knows that.
   */
  readonly trustedUntil: number;
}

async function takeStep(
  cluster: LiveCluster,
  step: PlannedStep,
  { endsAt, trustedUntil }: Until,
  options: RunOptions,
): Promise<Omit<ChangeOutcome, 'term'>> {
  if (step.change === null || step.changeId === null) {
    await waitForMember(cluster, step.target, {
      ...options,
      timeoutMs: endsAt - options.nowMs(),
      address: step.address,
    });
    return { index: null };
  }
  const { change, changeId } = step;
  // After a lost answer, the request is repeated with the same change id. It is also repeated if the leader is new,
  // missing, or handing over because it is being removed. A permanent refusal goes to the caller.
  const retryOn = async (error: unknown): Promise<boolean> =>
    error instanceof RefusedError && error.rule === 'learner-lagging'
      ? options.nowMs() < trustedUntil || (await isNearlyCaughtUp(cluster, step.target, options))
      : isTransient(error);
  const request = { changeId, expectedIndex: null, ...(options.controlsServer === true && { controlsServer: true }) };
  const { gate = new Gate() } = options;
  return await retryChange((timeoutMs) => gate.changeMembers(cluster, change, { ...request, timeoutMs }), {
    timeoutMs: endsAt - options.nowMs(),
    intervalMs: 100,
    maxIntervalMs: 1000,
    endsEarly: true,
    clock: options,
    retryOn,
  });
}

/**
 * Under load a learner is always a few entries behind, so a promotion may be refused once and accepted the next time.
 */
async function isNearlyCaughtUp(cluster: LiveCluster, id: MemberId, { timeoutMs }: RunOptions): Promise<boolean> {
  const list = await unlessUnreachable(cluster.memberList({ timeoutMs: Math.min(2000, timeoutMs) }));
  const member = list === null ? undefined : memberOf(list, id);
  return member?.healthy === true && member.lag !== null && member.lag < CLOSE_ENTRIES;
}

const ASK_MS = 2000;

/**
 * Waits until a member is healthy and has every entry that was committed when the wait began. The target is fixed,
 * because under load the end of the log keeps moving. A server that becomes a voter by itself must also have its vote,
 * because no other server may leave before that.
 * @throws {RefusedError} `unknown-member`.
 * @throws {UnreachableError} After the timeout, with the member's progress and the reason.
 */
export async function waitForMember(
  cluster: LiveCluster,
  id: MemberId,
  options: WaitOptions & {
    readonly address?: string | undefined;
    /** Ends the wait once the lag of the member has grown for this long. */
    readonly fallsBehindMs?: number;
  },
): Promise<{ list: MemberList; member: LiveMember; waitedMs: number }> {
  const { joinsByItself } = productNamed(cluster.kind).membership;
  const startedAt = options.nowMs();
  let mark: LogIndex | null = null;
  let seen = 'no member of the cluster answered';
  let name = id;
  const watchLag = lagWatch(options.fallsBehindMs ?? Infinity);
  const explainVote = voteWatch(cluster, options.timeoutMs);
  const check = async (leftMs: number): Promise<{ list: MemberList; member: LiveMember } | null> => {
    const list = await unlessUnreachable(cluster.memberList({ timeoutMs: Math.min(ASK_MS, leftMs) }));
    if (list === null) return null;
    const member = memberNamed(list, id) ?? memberNamed(list, options.address ?? id);
    if (member === undefined) {
      // An etcd member publishes its name when it starts, so it cannot be found by name until then.
      const isNameless = list.members.some(({ hasStarted }) => hasStarted === false);
      if (!joinsByItself && !isNameless) throw unknownMember(list, id);
      seen = isNameless ? 'it has not started yet' : 'it has not joined';
      return null;
    }
    if (list.leader !== null) mark ??= list.commitIndex;
    const hasVote = member.role === 'voter' || !joinsByItself;
    if (mark !== null && member.healthy && member.matchIndex !== null && member.matchIndex >= mark && hasVote)
      return { list, member };
    seen = describeProgress(list, member, mark);
    name = nameOf(list, member.id);
    watchLag(name, member, options.nowMs());
    seen = (await explainVote(name, member, options.nowMs())) ?? seen;
    options.progress?.(seen);
    return null;
  };
  const { timeoutMs } = options;
  const found = await waitUntil(check, { timeoutMs, intervalMs: 100, clock: options, endsEarly: true });
  const waitedMs = Math.round(options.nowMs() - startedAt);
  if (found !== null) return { ...found, waitedMs };
  throw new UnreachableError(
    `${name} is not healthy and caught up after ${Math.round(waitedMs / 100) / 10} s: ${seen}`,
    `Check that it runs and can be reached, then wait longer: ${commandText('member wait', [name], { timeout: '5m' })}`,
  );
}

function describeProgress(list: MemberList, member: LiveMember, mark: LogIndex | null): string {
  if (list.leader === null) return 'there is no leader';
  if (!member.healthy) return member.problem ?? 'it does not answer';
  if (mark !== null && member.matchIndex !== null && member.matchIndex >= mark) return 'it has no vote yet';
  return `it holds entries up to ${member.matchIndex ?? 'an unknown one'}, and has to reach ${mark}`;
}
