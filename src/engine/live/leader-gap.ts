import type { MemberId, Term } from '../model/raft.ts';
import { RefusedError, UnreachableError } from '../errors.ts';
import type { CallOptions, LiveCluster } from './cluster.ts';
import { OutcomeUnknownError, RateLimitedError, SEE_MEMBERS, unlessUnreachable } from './failures.ts';
import { memberOf, nameOf, type MemberList, type LeaderView, unknownMember } from './member-list.ts';
import { commandText } from '../model/command.ts';
import { type Clock, type WaitOptions, waitUntil } from '../system/wait.ts';

export interface StepdownReport {
  readonly before: { readonly leader: MemberId; readonly term: Term };
  readonly after: { readonly leader: MemberId; readonly term: Term };
  /** Longest time without an answered probe around the change of leaders, in milliseconds. */
  readonly gapMs: number;
  /** The number of answered probes. With fewer than two, the gap covers the whole measurement. */
  readonly probes: number;
}

type StepdownOptions = Clock & Pick<CallOptions, 'timeoutMs' | 'beforeSend'>;

const PROBE_EVERY_MS = 5;
/** Probing starts this long before the handover and ends this long after it, to see an answer on both sides. */
const AROUND_MS = 60;
/** The pause before a failed handover is requested again. */
const ASK_AGAIN_MS = 300;

export function requireLeader({ leader }: MemberList): MemberId {
  if (leader === null) throw new RefusedError('no-leader', 'there is no leader to step down', SEE_MEMBERS);
  return leader;
}

/**
 * Chooses the next leader: the requested voter, or else the most up-to-date healthy one.
 * @throws {RefusedError} `no-leader`, `unknown-member`, `transfer-target`, or `target-lagging` when it is further
 * behind than `maxLag` allows.
 */
export function chooseTarget(
  list: MemberList,
  asked: MemberId | null,
  maxLag: number,
  overrides: ReadonlySet<string>,
): { target: MemberId; lag: number | null } {
  requireLeader(list);
  const candidates = list.members
    .filter((member) => member.role === 'voter' && !member.isLeader && member.healthy)
    .sort((a, b) => (a.lag ?? Number.MAX_SAFE_INTEGER) - (b.lag ?? Number.MAX_SAFE_INTEGER) || (a.id < b.id ? -1 : 1));
  if (asked !== null) {
    const member = memberOf(list, asked);
    if (member === undefined) throw unknownMember(list, asked);
    if (member.role !== 'voter')
      throw new RefusedError(
        'transfer-target',
        `${nameOf(list, asked)} is a learner and cannot lead`,
        `Make it a voter first: ${commandText('member promote', [nameOf(list, asked)])}`,
      );
    if (!member.healthy && !member.isLeader)
      throw new RefusedError(
        'transfer-target',
        `${nameOf(list, asked)} is down: ${member.problem ?? 'it does not answer'}`,
        `Name a voter that is up: ${commandText('member list')}`,
      );
  }
  const target = asked === null ? candidates[0] : memberOf(list, asked);
  if (target === undefined)
    throw new RefusedError(
      'transfer-target',
      'no other voter is up',
      `Start another voter first: ${commandText('member list')}`,
    );
  if (target.lag !== null && target.lag > maxLag && !overrides.has('target-lagging')) {
    throw new RefusedError(
      'target-lagging',
      `${nameOf(list, target.id)} is ${target.lag} entries behind; at most ${maxLag} are allowed`,
      'Wait until it has caught up, or allow more with --max-lag. Writes pause until it has caught up',
    );
  }
  return { target: target.id, lag: target.lag };
}

/**
 * Transfers the leadership and measures how long the cluster was unavailable. Linearizable reads are sent 5 ms apart,
 * and the gap is the longest time between two answers around the change. A write would wait just as long, because both
 * need the first commit of the new leader.
 */
export async function stepDown(
  cluster: LiveCluster,
  from: { leader: MemberId; term: Term },
  to: MemberId,
  options: StepdownOptions,
): Promise<StepdownReport> {
  await cluster.checkMayOperate?.(options);
  const { answers, stop } = startProbing(cluster, options, PROBE_EVERY_MS);
  const wait = { timeoutMs: options.timeoutMs, intervalMs: PROBE_EVERY_MS, clock: options };
  const startedAt = options.nowMs();
  try {
    await waitUntil(() => answers.length > 0 && options.nowMs() - startedAt >= AROUND_MS, wait);
    const asked = options.nowMs();
    await handOver(cluster, from.leader, to, options);
    const moved = options.nowMs();
    await waitUntil(() => (answers.at(-1) ?? 0) > moved + AROUND_MS, wait);
    const after = await waitForNewLeader(cluster, from.term, wait);
    return { before: from, after, gapMs: Math.round(longestGap(answers, asked, moved)), probes: answers.length };
  } finally {
    await stop();
  }
}

/**
 * Repeats the request until the leader has changed. A voter on a busy machine may not take over in time, and the old
 * leader then simply continues.
 */
export async function handOver(
  cluster: LiveCluster,
  from: MemberId | null,
  to: MemberId,
  options: StepdownOptions,
): Promise<void> {
  const endsAt = options.nowMs() + options.timeoutMs;
  for (;;) {
    try {
      await cluster.transferLeadership(to, {
        timeoutMs: Math.max(1, endsAt - options.nowMs()),
        beforeSend: options.beforeSend,
      });
      return;
    } catch (error) {
      const isOpen =
        error instanceof OutcomeUnknownError || (error instanceof RefusedError && error.rule === 'transfer-timeout');
      if (!isOpen || options.nowMs() + ASK_AGAIN_MS >= endsAt) throw error;
      await options.pause(ASK_AGAIN_MS);
      const view = await unlessUnreachable(cluster.leader({ timeoutMs: Math.max(1, endsAt - options.nowMs()) }));
      if (view?.leader != null && view.leader !== from) return;
    }
  }
}

const SLOWEST_PROBE_MS = 2000;

/** Probes the cluster again and again until `stop` is called. `answers` collects the times of the answers. */
export function startProbing(
  cluster: LiveCluster,
  { timeoutMs, nowMs, pause }: StepdownOptions,
  intervalMs: number,
): { answers: readonly number[]; stop: () => Promise<void> } {
  const answers: number[] = [];
  let isOver = false;
  let pauseMs = intervalMs;
  const probing = (async (): Promise<void> => {
    while (!isOver) {
      await cluster.probe({ timeoutMs }).then(
        () => answers.push(nowMs()),
        // Missing answers are what is being measured. But the probes must not use up a rate limit.
        (error: unknown) => {
          if (error instanceof RateLimitedError) pauseMs = Math.min(2 * pauseMs, SLOWEST_PROBE_MS);
        },
      );
      await pause(pauseMs);
    }
  })();
  const stop = (): Promise<void> => {
    isOver = true;
    return probing;
  };
  return { answers, stop };
}

/** The longest time between two consecutive answers, among the intervals that overlap `from` to `to`. */
export function longestGap(answers: readonly number[], from: number, to: number): number {
  let longest = 0;
  for (let at = 1; at < answers.length; at += 1) {
    const [before, after] = [answers[at - 1] ?? 0, answers[at] ?? 0];
    if (before > to) break;
    if (after >= from) longest = Math.max(longest, after - before);
  }
  return longest;
}

/** Asks the members who leads, so that the report holds an observed result. */
async function waitForNewLeader(
  cluster: LiveCluster,
  oldTerm: Term,
  wait: WaitOptions,
): Promise<StepdownReport['after']> {
  let view: LeaderView = { leader: null, term: 0, since: null };
  await waitUntil(async () => {
    view = await cluster.leader({ timeoutMs: wait.timeoutMs });
    return view.leader !== null && view.term > oldTerm;
  }, wait);
  if (view.leader === null)
    throw new UnreachableError(
      'leadership was handed over, but no new leader appeared in time',
      `It may have moved anyway: ${commandText('leader show')}`,
    );
  return { leader: view.leader, term: view.term };
}
