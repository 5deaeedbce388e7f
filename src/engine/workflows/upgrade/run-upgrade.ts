import { DeclinedError, InspectorError, RefusedError, CheckFailedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { mayPass } from '../../live/failures.ts';
import { handOver as transfer, longestGap, startProbing } from '../../live/leader-gap.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { claimCluster } from './claim.ts';
import { readCommandState, forgetCommand, readOutputTail, runOnce } from '../steps/command-once.ts';
import { waitUntilRestarted } from './wait-for-restart.ts';
import { waitUntilStable, waitForReplication } from './waits.ts';
import { restartRecord, type UpgradeEvent } from './upgrade-journal.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';
import { restartOrder, preflight, type UpgradePlan } from './upgrade-plan.ts';
import { isTargetVersion, judgeWayBack, upgradeRules } from './version-rules.ts';
import { type Clock, retry } from '../../system/wait.ts';

const ASK_MS = 5000;
const PROBE_MS = 1000;
const PROBE_EVERY_MS = 10;
const HAND_OVER_MS = 15_000;
/** An answer that takes longer than this came from a person. */
const ANSWER_MS = 500;

/** A member's version shows whether it is done. For a plain restart, or a member that is down, the journal does. */
export function isUpgraded(plan: UpgradePlan, member: LiveMember, events: readonly UpgradeEvent[]): boolean {
  if (plan.from === plan.to || member.version === null) return restartRecord(plan, member.id, events) !== undefined;
  return isTargetVersion(member.version, plan);
}

/**
 * Restarts the members one at a time in the new version. Progress is read from the cluster before each member, so an
 * interrupted run repeats nothing. Between two restarts, all members must stay healthy for a while.
 */
export async function runUpgrade(cluster: LiveCluster, plan: UpgradePlan, run: UpgradeRun): Promise<void> {
  const upgrade = { cluster, plan, run };
  const { events } = run.journal;
  const { mostMembers = Infinity } = run;
  let isJudged = false;
  // The claim fails while there is no leader. The loop waits for one, and claims again before the first restart.
  await claimCluster(cluster, plan.planId, run.journal.place, run.settleMs, run.connection).catch((error: unknown) => {
    if (!mayPass(error)) throw error;
  });
  for (;;) {
    let list = await waitUntilStable(upgrade, 'restart', (now) => repeatFailedRestart(upgrade, now));
    const isNew = (member: LiveMember): boolean =>
      isUpgraded(plan, member, events) || (plan.from === plan.to && wasStopped(member, events));
    const begun = list.members.find((member) => isNew(member) && isUnfinished(member, events));
    if (begun !== undefined) {
      await finishRestart(upgrade, begun, nameOf(list, begun.id));
      continue;
    }
    const rest = restartOrder(list).filter((member) => !isUpgraded(plan, member, events));
    const [next] = rest;
    if (next === undefined || list.members.length - rest.length >= mostMembers) return;
    if (!isJudged) {
      await retry(() => repeatPreflight(upgrade, list), { timeoutMs: run.settleMs, clock: run, retryOn: mayPass });
      await checkServices(plan, list, events, run);
    }
    isJudged = true;
    const atEnd = judgeWayBack(plan.kind, plan.from, plan.to, list.members.length, list.members.length);
    if (rest.length === 1 && atEnd.isClosed) {
      const askedAt = run.nowMs();
      if (!(await run.passNoReturn(nameOf(list, next.id))))
        throw new DeclinedError(
          `stopped before ${nameOf(list, next.id)}, the last member`,
          'Run the same command again',
        );
      // The cluster may have changed while the operator was thinking.
      if (run.nowMs() - askedAt > ANSWER_MS) list = await waitUntilStable(upgrade);
    }
    if (memberOf(list, next.id)?.isLeader === true && (await handOver(upgrade, list)))
      list = await waitUntilStable(upgrade, 'hand-over');
    // The leader may just have changed, so transient errors are retried.
    const wait = { timeoutMs: run.settleMs, clock: run, retryOn: mayPass };
    await retry(() => claimCluster(cluster, plan.planId, run.journal.place, ASK_MS, run.connection), wait);
    await restart(upgrade, memberOf(list, next.id) ?? next, list);
    if (run.oneStep || list.members.length - rest.length + 1 >= mostMembers) return;
  }
}

/** @throws {RefusedError} If a member that is not done cannot be restarted in the new version through its service. */
export async function checkServices(
  plan: UpgradePlan,
  list: MemberList,
  events: readonly UpgradeEvent[],
  { services, oneStep, mostMembers = Infinity }: Pick<UpgradeRun, 'services' | 'oneStep' | 'mostMembers'>,
): Promise<void> {
  const left = restartOrder(list)
    .filter((member) => !isUpgraded(plan, member, events))
    .map(({ id }) => id);
  const count = Math.min(oneStep ? 1 : Infinity, mostMembers - (list.members.length - left.length));
  await services?.check(left, left.slice(0, Math.max(0, count)));
}

/**
 * An earlier run may have left its member down, because the restart failed or was interrupted. The cluster does not
 * become stable by waiting then. Restarting a member that is down takes nothing from the quorum.
 */
async function repeatFailedRestart(upgrade: Upgrade, list: MemberList | null): Promise<boolean> {
  const { plan, run } = upgrade;
  const { journal, services } = run;
  const last = journal.events.findLast(({ event }) => event === 'restart');
  const member = plan.members.find(({ id }) => id === last?.member);
  if (member === undefined || !isUnfinished(member, journal.events)) return false;
  const { id, name } = member;
  if (list !== null && memberOf(list, id)?.healthy === true) return false;
  if (plan.hookRestart !== null) {
    // Without an answer from the cluster, it is not known that this member is the one that is down.
    const hook = readCommandState(journal.restartFile(id));
    if (list === null || hook.state === 'running' || (hook.state === 'ended' && hook.code === 0)) return false;
    forgetCommand(journal.restartFile(id));
  } else if (services === undefined) return false;
  run.progress(`starting ${name} again`);
  journal.add({ event: 'restart', member: id });
  await noteFailure(run, id, async () => {
    if (plan.hookRestart !== null) return restartByHook(upgrade, plan.hookRestart, { id, name, version: plan.from });
    if ((await services?.isRunning(id)) === false) journal.add({ event: 'stopped', member: id });
    return services?.start(id);
  });
  return true;
}

async function noteFailure<T>({ journal }: UpgradeRun, id: string, attempt: () => Promise<T>): Promise<T> {
  try {
    return await attempt();
  } catch (error) {
    if (error instanceof InspectorError) journal.add({ event: 'failed', member: id, detail: error.message });
    throw error;
  }
}

function wasStopped({ id }: LiveMember, events: readonly UpgradeEvent[]): boolean {
  return events.some(({ event, member }) => event === 'stopped' && member === id);
}

/** Whether an earlier run began to restart this member and did not finish. */
function isUnfinished({ id }: Pick<LiveMember, 'id'>, events: readonly UpgradeEvent[]): boolean {
  const last = events.findLast(({ event, member }) => member === id && event !== 'hand-over');
  return last !== undefined && last.event !== 'upgraded';
}

/**
 * Completes an interrupted restart of a member that already runs the new version. It waits for the restart command,
 * which may have more to do, and checks that a write arrives.
 */
async function finishRestart(upgrade: Upgrade, member: LiveMember, name: string): Promise<void> {
  const { plan, run } = upgrade;
  if (plan.hookRestart !== null && hasHookRun(run, member)) {
    run.progress(`waiting for the restart command of ${name}`);
    await restartByHook(upgrade, plan.hookRestart, { name, id: member.id, version: plan.from });
  }
  await waitForReplication(upgrade, member, name);
  run.journal.add({ event: 'upgraded', member: member.id, isObserved: true });
  run.onDone(name, null, true);
}

/** The plan may have been edited, and may be days old. @throws {RefusedError} */
async function repeatPreflight({ cluster, plan, run }: Upgrade, list: MemberList): Promise<void> {
  const { obstacles } = await preflight(cluster, list, plan.to, ASK_MS, run.connection);
  const obstacle = obstacles.find(({ rule, canLift }) => !canLift || !plan.overrides.includes(rule));
  if (obstacle === undefined) return;
  const lift = obstacle.canLift ? `. To do it anyway, plan again with --override ${obstacle.rule}` : '';
  throw new RefusedError(obstacle.rule, obstacle.message, `${obstacle.hint}${lift}`);
}

/** Moves the leadership to a member in the new version, once, where the product allows it. */
async function handOver({ cluster, plan, run }: Upgrade, list: MemberList): Promise<boolean> {
  const { journal, progress, nowMs, pause } = run;
  // Vault forbids a transfer during an upgrade. Its leader hands over by itself when it is stopped.
  if (cluster.choosesLeader === false) return false;
  const [target] = list.members
    .filter((member) => member.role === 'voter' && !member.isLeader && isUpgraded(plan, member, journal.events))
    .toSorted((a, b) => (a.lag ?? Infinity) - (b.lag ?? Infinity) || (a.name < b.name ? -1 : 1));
  if (target === undefined) return false;
  progress(`moving the leader to ${nameOf(list, target.id)}`);
  try {
    await transfer(cluster, list.leader, target.id, { timeoutMs: HAND_OVER_MS, nowMs, pause });
  } catch (error) {
    if (!(error instanceof RefusedError) || error.rule !== 'not-supported') throw error;
    return false; // An older release. The others hold an election when it stops.
  }
  journal.add({ event: 'hand-over', member: target.id });
  return true;
}

async function restart(upgrade: Upgrade, member: LiveMember, list: MemberList): Promise<void> {
  const { cluster, plan, run } = upgrade;
  const { journal } = run;
  const name = nameOf(list, member.id);
  const begun = journal.events.findLast(({ event, member: id }) => event === 'restart' && id === member.id);
  // A command that an earlier run began, or the operator, may have restarted the member already.
  const mayBeDone = begun !== undefined && (plan.hookRestart === null || hasHookRun(run, member));
  // A run that was killed before it started the command has already journaled the restart.
  const isNoted = begun !== undefined && begun === journal.events.findLast(({ member: id }) => id === member.id);
  if (!mayBeDone && !isNoted) journal.add({ event: 'restart', member: member.id });
  const { stableMs } = upgradeRules(plan.kind);
  const earlier = mayBeDone ? { agoMs: Date.now() - Date.parse(begun.at), uptimeMs: stableMs } : null;
  const others = await connectThroughOthers(member.id, list, run);
  const presence =
    plan.from === plan.to && run.services === undefined ? await run.watchPresence(member, list, earlier) : null;
  const gap = measureGap(others ?? cluster, run);
  let gapMs: number;
  let isObserved: boolean;
  let isConfirmed = false;
  try {
    isObserved = await noteFailure(run, member.id, async () => {
      if (plan.hookRestart !== null || run.services !== undefined) run.progress(`restarting ${name}`);
      if (plan.hookRestart !== null) await restartByHook(upgrade, plan.hookRestart, { ...member, name });
      else if (run.services === undefined) run.askPeople(member, name, () => (isConfirmed = presence !== null));
      else {
        await run.services.stop(member.id);
        journal.add({ event: 'stopped', member: member.id });
        await run.services.start(member.id);
      }
      return waitUntilRestarted(upgrade, {
        id: member.id,
        by: plan.hookRestart !== null ? 'hook' : run.services === undefined ? 'operator' : 'service',
        name,
        mark: list.commitIndex,
        presence,
        isConfirmed: () => isConfirmed,
      });
    });
  } finally {
    presence?.close();
    gapMs = await gap();
    await others?.close();
  }
  await waitForReplication(upgrade, member, name);
  journal.add({ event: 'upgraded', member: member.id, gapMs, isObserved });
  run.onDone(name, gapMs, isObserved);
}

/** Connects through the other voters. Returns null if their client addresses are unknown or unreachable. */
async function connectThroughOthers(own: string, list: MemberList, run: UpgradeRun): Promise<LiveCluster | null> {
  const others = await run.through(list.members.filter(({ id, role }) => id !== own && role === 'voter'));
  const isReached = await others?.probe({ timeoutMs: PROBE_MS }).then(
    () => true,
    () => false,
  );
  if (isReached === true) return others;
  await others?.close();
  return null;
}

/** Probes the cluster until the returned function is called, which returns the longest time without an answer. */
function measureGap(cluster: LiveCluster, { nowMs, pause }: Clock): () => Promise<number> {
  const startedAt = nowMs();
  const { answers, stop } = startProbing(cluster, { timeoutMs: PROBE_MS, nowMs, pause }, PROBE_EVERY_MS);
  return async () => {
    await stop();
    const endedAt = nowMs(); // A gap that lasts until now counts too.
    return Math.round(longestGap([startedAt, ...answers, endedAt], startedAt, endedAt));
  };
}

/** Whether a member's restart command is running or has run to its end. */
function hasHookRun({ journal }: UpgradeRun, { id }: LiveMember): boolean {
  return ['running', 'ended'].includes(readCommandState(journal.restartFile(id)).state);
}

/**
 * Runs the operator's restart command once for a member, through `sh -c`.
 * @throws {CheckFailedError} When it fails, or takes longer than `restartMs`.
 */
async function restartByHook(
  { plan, run }: Upgrade,
  hook: string,
  { name, id, version }: Pick<LiveMember, 'name' | 'id' | 'version'>,
): Promise<void> {
  const [file, timeoutMs] = [run.journal.restartFile(id), run.restartMs];
  const env = {
    RAFT_INSPECTOR_MEMBER: name,
    RAFT_INSPECTOR_MEMBER_ID: id,
    RAFT_INSPECTOR_FROM_VERSION: version ?? plan.from,
    RAFT_INSPECTOR_TO_VERSION: plan.to,
  };
  const end = await runOnce({ command: hook, env, file, timeoutMs });
  if (end.state === 'ended' && end.code === 0) return;
  if (end.state === 'running')
    throw new CheckFailedError(
      `the restart command for ${name} is still running after ${Math.round(timeoutMs / 1000)} s`,
      `Its output is in ${file}.log. Run the same command again to keep waiting, or end it first: kill -- -${end.pid}`,
    );
  forgetCommand(file); // the next run tries again
  const words = readOutputTail(file);
  const how = end.state === 'ended' ? `ended with ${end.code}` : 'was killed';
  throw new CheckFailedError(
    `the restart command for ${name} ${how}${words === '' ? '' : `: ${words}`}`,
    'Fix it, or restart the member by hand, then run the same command again',
  );
}
