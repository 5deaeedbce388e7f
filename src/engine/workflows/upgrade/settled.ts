import { RefusedError, UnreachableError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { productNamed } from '../../products/index.ts';
import { type MemberList, memberOf, nameOf, toleranceOf } from '../../live/member-list.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { UpgradeEvent } from './upgrade-journal.ts';
import type { UpgradeRun, UpgradeTime } from './upgrade-run.ts';
import { upgradeRules } from './version-rules.ts';
import { commandText } from '../../model/command.ts';

const ASK_MS = 5000;
const POLL_MS = 300;
const FIRST_MS = 10_000;
const RESTART_MS = 60_000;

/**
 * Waits until nothing stands in the way of stopping a member. `after`: what was done last.
 * @throws {RefusedError} When something stays.
 */
export async function settled(
  cluster: LiveCluster,
  plan: UpgradePlan,
  run: UpgradeRun,
  after: 'restart' | 'hand-over' = 'restart',
): Promise<MemberList> {
  const rules = upgradeRules(plan.kind);
  const stableMs = after === 'hand-over' && rules.stopsAfterHandover ? 0 : rules.stableMs;
  const endsAt = run.nowMs() + run.settleMs;
  let since = run.nowMs();
  let term: number | null = null;
  for (;;) {
    const list = await cluster.memberList({ timeoutMs: ASK_MS }).catch((error: unknown) => {
      if (error instanceof UnreachableError) return error;
      throw error;
    });
    const trouble = list instanceof Error ? list.message : troubleIn(list, plan);
    if (trouble !== null || (!(list instanceof Error) && term !== null && list.term !== term)) since = run.nowMs();
    if (!(list instanceof Error)) term = list.term;
    if (trouble === null && !(list instanceof Error) && run.nowMs() - since >= stableMs) return list;
    if (run.nowMs() >= endsAt)
      throw new RefusedError(
        'not-settled',
        `no member is stopped now: ${trouble ?? 'the leader keeps changing'}`,
        'Bring that in order, then run the same command again',
      );
    run.progress(trouble ?? 'watching that all members stay well');
    await run.pause(POLL_MS);
  }
}

/**
 * What a run sees first. One that was cut off while a member restarts may have that member's endpoint only: it is waited
 * for. @throws {UnreachableError}
 */
export async function firstLook(
  cluster: LiveCluster,
  events: readonly UpgradeEvent[],
  { nowMs, pause }: UpgradeTime,
): Promise<MemberList> {
  const isMidway = events.findLast(({ event }) => event !== 'run')?.event === 'restart';
  const endsAt = nowMs() + (isMidway ? RESTART_MS : 0);
  for (;;) {
    try {
      return await cluster.memberList({ timeoutMs: FIRST_MS });
    } catch (error) {
      if (!(error instanceof UnreachableError) || nowMs() >= endsAt) throw error;
    }
    await pause(POLL_MS);
  }
}

/** What a run sees last. The member that was restarted last gets a moment to answer everywhere. Null: no answer. */
export async function lastLook(cluster: LiveCluster, { nowMs, pause }: UpgradeTime): Promise<MemberList | null> {
  const endsAt = nowMs() + FIRST_MS;
  for (;;) {
    const list = await cluster.memberList({ timeoutMs: FIRST_MS }).catch(() => null);
    if ((list !== null && isAllWell(list)) || nowMs() >= endsAt) return list;
    await pause(POLL_MS);
  }
}

/** Whether every member is healthy and every named endpoint could be read. */
export function isAllWell({ members, unreadEndpoints }: MemberList): boolean {
  return members.every(({ healthy }) => healthy) && unreadEndpoints === undefined;
}

/** Why no member may be stopped now; null when one may. @throws {RefusedError} When the plan is for other members. */
function troubleIn(list: MemberList, plan: UpgradePlan): string | null {
  const away = awayIn(list, plan);
  if (away !== null) return away;
  if (list.leader === null) return 'there is no leader';
  const down = list.members.find(({ healthy }) => !healthy);
  if (down !== undefined) return `${nameOf(list, down.id)} is down: ${down.problem ?? 'it does not answer'}`;
  if (list.alarms !== undefined) return `alarm: ${list.alarms.join('; ')}`;
  const { voters, failuresTolerated } = toleranceOf(list.members);
  return voters > 2 && failuresTolerated === 0 ? 'no member may fail now' : null;
}

/**
 * Who of the plan is not what it was. Consul and Nomad take a server out when it is away for long, and give it its vote
 * back some time after it has returned: that is waited for.
 */
function awayIn(list: MemberList, plan: UpgradePlan): string | null {
  const { joinsByItself } = productNamed(plan.kind).membership;
  const moved = plan.members.find(({ id, role }) => {
    const now = memberOf(list, id)?.role;
    // It had just joined when the plan was made, and has got its vote.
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
    `Compare ${commandText('member list')} with the plan, and find out who changed them. Then plan again`,
  );
}
