import crypto from 'node:crypto';
import { RefusedError, UnreachableError, CheckFailedError, UsageError } from '../../errors.ts';
import type { LiveCluster, KvAccess } from '../../live/cluster.ts';
import { productNamed } from '../../products/index.ts';
import { type MemberList, memberOf, type LiveMember, nameOf } from '../../live/member-list.ts';
import { isAbsent, type UpgradePlan, sortedVersions } from './upgrade-plan.ts';
import { listFaulty, type UpgradeEvent } from './upgrade-journal.ts';
import type { Upgrade } from './upgrade-run.ts';
import type { UpgradedMembers } from './upgraded-members.ts';
import { refuseUnsettled } from '../../cluster/may-stop.ts';
import { showDuration } from '../../model/measure-words.ts';
import { upgradeRules } from './version-rules.ts';
import { commandText, type ConnectionFlags } from '../../model/command.ts';
import { type Clock, retry, waitUntil } from '../../system/wait.ts';
import { findTrouble } from '../../live/cluster-checks.ts';
import { isDenied, isTransient } from '../../live/failures.ts';
import { trialKey } from '../../operations/change/claim.ts';
import { majorMinor } from '../../model/version.ts';
import { listAfterElection } from '../../cluster/election.ts';
import { confirmOtherVoters } from '../../live/confirm-voters.ts';

const ASK_MS = 5000;
const LIST_MS = 10_000;
const RESTART_MS = 60_000;
const LOOK_EVERY_MS = 300;

export interface StableOptions {
  /** The last thing that the upgrade did. */
  readonly after?: 'restart' | 'hand-over';
  /** Is called while something is wrong, and returns whether it has done something about it. */
  readonly repair?: (list: MemberList | null) => Promise<boolean>;
  /** What the run has seen so far, and the members whose unasked restart ends the wait. */
  readonly upgraded: UpgradedMembers;
  /** How long the cluster is watched at least. */
  readonly watchMs?: number;
  /** A faulty member that has been restarted, and has to be healthy like the others. */
  readonly subject?: string;
  /** Whether the followers have to be seen to work in the end. They have to by default. */
  readonly confirms?: (list: MemberList) => boolean;
}

/**
 * Waits until it is safe to stop a member. The faulty members may be down, because they are restarted first.
 * @throws {RefusedError} `not-settled`, after the timeout.
 */
export async function waitUntilStable(upgrade: Upgrade, options: StableOptions): Promise<MemberList> {
  const { cluster, plan, run } = upgrade;
  const { after = 'restart', repair, upgraded, watchMs = 0, subject, confirms } = options;
  const rules = upgradeRules(plan.kind);
  const periodMs = after === 'hand-over' && rules.stopsAfterHandover ? 0 : rules.stableMs;
  const excused = listExcused(plan, run.journal.events).filter((id) => id !== subject);
  const findTroubleWithout = (list: MemberList, ids: readonly string[]): string | null => {
    const counted = withoutMembers(list, ids);
    const others = { ...plan, members: plan.members.filter(({ id }) => !ids.includes(id)) };
    return findMissingMember(counted, others, run.connection) ?? findTrouble(counted);
  };
  const findOnlyCause = (list: MemberList | null): string | undefined =>
    plan.members.find(({ id }) => list !== null && findTroubleWithout(list, [...excused, id]) === null)?.id;
  const watchedUntil = run.nowMs() + watchMs;
  let trouble: string | null = null;
  let unconfirmed: string | null = null;
  const readIfStable = async (): Promise<MemberList | 'repaired' | null> => {
    let list: MemberList | null = null;
    await upgraded.checkNowAndThen();
    try {
      list = await cluster.memberList({ timeoutMs: ASK_MS });
      trouble = findTroubleWithout(list, excused);
      if (trouble === null) upgraded.note({ kind: 'healthy', term: list.term });
      if (trouble === null && run.nowMs() >= watchedUntil && upgraded.isSteady(periodMs)) {
        if (confirms?.(list) === false) return list;
        list = await confirmOtherVoters(cluster, list, list.leader, { timeoutMs: LIST_MS, mayWrite: true });
        trouble = unconfirmed = findTrouble(withoutMembers(list, excused));
        if (trouble === null) return list;
      }
    } catch (error) {
      if (!(error instanceof UnreachableError)) throw error;
      [list, trouble] = [null, error.message];
    }
    if (trouble !== null) upgraded.note({ kind: 'trouble', member: findOnlyCause(list) });
    if (trouble !== null && (await repair?.(list)) === true) return 'repaired';
    // After the timeout, reporting progress would throw a general error in place of the refusal below.
    if (run.nowMs() < watchedUntil + run.settleMs) run.progress(trouble ?? describeWatch(watchedUntil - run.nowMs()));
    return null;
  };
  const list = await waitUntil(readIfStable, {
    timeoutMs: watchMs + run.settleMs,
    intervalMs: LOOK_EVERY_MS,
    clock: run,
  });
  if (list === 'repaired') return waitUntilStable(upgrade, options);
  if (list !== null) return list;
  throw refuseUnsettled(trouble ?? unconfirmed ?? 'the leader keeps changing');
}

function describeWatch(leftMs: number): string {
  return `checking that all members stay healthy${leftMs > 1000 ? `, for another ${showDuration(Math.round(leftMs / 1000) * 1000)}` : ''}`;
}

/** The members that need not be healthy before a stop: the faulty ones, and those that a rollback goes on without. */
export function listExcused(plan: UpgradePlan, events: readonly UpgradeEvent[]): string[] {
  return [...listFaulty(plan, events), ...(plan.absent ?? []).map(({ id }) => id)];
}

export function withoutMembers(list: MemberList, ids: readonly string[]): MemberList {
  return { ...list, members: list.members.filter(({ id }) => !ids.includes(id)) };
}

/**
 * Reads the member list at the start of a run. If an earlier run was interrupted during a restart, the only endpoint may
 * be that of the restarting member, so this waits for it.
 * @throws {UnreachableError}
 */
export function readMembersAtStart(
  cluster: LiveCluster,
  events: readonly UpgradeEvent[],
  clock: Clock,
): Promise<MemberList> {
  const isMidway = ['restart', 'stopped'].includes(events.findLast(({ event }) => event !== 'run')?.event ?? '');
  const retryOn = (error: unknown): boolean => error instanceof UnreachableError;
  const wait = { timeoutMs: isMidway ? RESTART_MS : 0, clock, retryOn };
  return retry(() => listAfterElection(cluster, { timeoutMs: LIST_MS }, clock), wait);
}

/** Reads the member list at the end of a run, giving the last member a moment to answer. Returns null if none answers. */
export async function readMembersAtEnd(
  cluster: LiveCluster,
  plan: UpgradePlan,
  clock: Clock,
): Promise<MemberList | null> {
  let list: MemberList | null = null;
  const isHealthy = async (): Promise<boolean> => {
    list = await cluster.memberList({ timeoutMs: LIST_MS }).catch(() => null);
    return list !== null && isAllWell(list, plan);
  };
  await waitUntil(isHealthy, { timeoutMs: LIST_MS, clock });
  return list;
}

/** Whether every member that the plan needs is healthy, and every named endpoint but those of the others could be read. */
export function isAllWell({ members, unreadEndpoints = [] }: MemberList, plan: UpgradePlan): boolean {
  const isRead = unreadEndpoints.length <= (plan.absent?.length ?? 0);
  return isRead && members.every(({ id, healthy }) => healthy || isAbsent(plan, id));
}

/**
 * Describes a member of the plan that is expected to return. Consul and Nomad remove a server that is away for long,
 * and restore its vote some time after it is back.
 * @throws {RefusedError} `membership-moved`, for any other difference from the plan.
 */
export function findMissingMember(
  list: MemberList,
  plan: UpgradePlan,
  connection: ConnectionFlags = {},
): string | null {
  const { joinsByItself } = productNamed(plan.kind).membership;
  const moved = plan.members.find(({ id, role }) => {
    const now = memberOf(list, id)?.role;
    // A server that had just joined when the plan was made may have become a voter since.
    return now !== role && !(joinsByItself && now === 'voter');
  });
  const isStranger = list.members.some(({ id }) => !plan.members.some((planned) => planned.id === id));
  if (moved === undefined && !isStranger) return null;
  const present = moved === undefined ? undefined : memberOf(list, moved.id);
  const mayReturn = joinsByItself && !isStranger && moved !== undefined;
  if (mayReturn && list.members.length > 0)
    return `${moved.name} ${present === undefined ? 'is not a member now' : 'has no vote yet'}`;
  throw new RefusedError(
    'membership-moved',
    'the members have changed since the plan was made',
    `Compare ${commandText('member list', [], connection)} with the plan, and find out who changed them. Then end it with upgrade abort, and plan again`,
  );
}

/**
 * A member can be reported as healthy too early, so this checks that a new write reaches it. The write is retried for
 * `restartMs`, because requests fail during an election.
 * @throws {CheckFailedError} When it does not arrive.
 */
export async function waitForReplication(
  { cluster, plan, run }: Upgrade,
  member: LiveMember,
  name: string,
): Promise<void> {
  const own = await run.through([member]);
  const pair = [trialKey(plan.planId), Buffer.from(crypto.randomUUID())] as const;
  const wait = { timeoutMs: run.restartMs, clock: run, retryOn: isTransient };
  try {
    if ((await waitUntil(() => writeAndReadBack(cluster, own, pair, member), wait)) === null)
      throw new CheckFailedError(`a new write does not arrive at ${name}`, 'Read its log before you go on');
  } finally {
    await own?.close();
  }
}

async function writeAndReadBack(
  cluster: LiveCluster,
  own: LiveCluster | null,
  [key, value]: readonly [key: Uint8Array, value: Uint8Array],
  { id }: LiveMember,
): Promise<boolean> {
  let kv: KvAccess;
  try {
    kv = cluster.kv();
    await kv.put(key, value, { timeoutMs: ASK_MS });
  } catch (error) {
    // The product has no keys, or this user may not write them. All that can be checked is that the leader answers.
    if (!(error instanceof UsageError) && !isDenied(error)) throw error;
    await cluster.probe({ timeoutMs: ASK_MS });
    return true;
  }
  const { commitIndex } = await cluster.memberList({ timeoutMs: ASK_MS });
  const hasArrived = await (own?.kv() ?? kv)
    .get(key, { level: { kind: 'stale' }, timeoutMs: ASK_MS })
    .then(({ found }) => found !== null && Buffer.from(value).equals(found.value))
    .catch(async (error: unknown) => {
      if (!isDenied(error) && (own === null || !(error instanceof UnreachableError))) throw error;
      // The key cannot be read from this member, so the leader's view of it has to do.
      const member = memberOf(await cluster.memberList({ timeoutMs: ASK_MS }), id);
      return member?.healthy === true && (member.matchIndex ?? 0) >= commitIndex;
    });
  if (hasArrived) await kv.delete(key, { timeoutMs: ASK_MS });
  return hasArrived;
}

/**
 * Returns the version that every member runs, once its features are enabled. An etcd leader enables them a few seconds
 * after the last restart, so this waits.
 * @throws {RefusedError} `member-down`, `version-mixed`.
 */
export async function versionInUse(cluster: LiveCluster, timeoutMs: number, time: Clock): Promise<string> {
  const endsAt = time.nowMs() + timeoutMs;
  const list = await cluster.memberList({ timeoutMs });
  const silent = list.members.filter(({ version }) => version === null).map(({ id }) => nameOf(list, id));
  if (silent.length > 0 || list.members.length === 0)
    throw new RefusedError(
      'member-down',
      `${silent.join(', ') || 'every member'} does not report its version`,
      `Start what is down first: ${commandText('member list')}`,
    );
  const newest = sortedVersions(list).at(-1) ?? '';
  const behind = list.members.filter(({ version }) => version !== newest);
  if (behind.length > 0)
    throw new RefusedError(
      'version-mixed',
      behind.map(({ id, version }) => `${nameOf(list, id)} runs ${version}, not ${newest}`).join('; '),
      `Upgrade every member first: ${commandText('upgrade plan')}`,
    );
  const isOlder = (version: string): boolean => majorMinor(version) !== majorMinor(newest);
  let problem = '';
  const isRaised = async (leftMs: number): Promise<boolean> => {
    const levels = (await cluster.features?.({ timeoutMs: leftMs })) ?? [];
    const old = levels.find(({ versions }) => versions.some(isOlder));
    if (old !== undefined)
      problem = `${nameOf(list, old.member)} runs ${newest} and works as ${old.versions.find(isOlder)}`;
    return old === undefined;
  };
  if (await waitUntil(isRaised, { timeoutMs: endsAt - time.nowMs(), intervalMs: 500, endsEarly: true, clock: time }))
    return newest;
  throw new RefusedError(
    'version-mixed',
    problem,
    'The leader raises it when every member has the new version; its log says why not. ' +
      'If a downgrade of etcd was begun, end it: etcdctl downgrade cancel',
  );
}
