import path from 'node:path';
import { DeclinedError, InspectorError, RefusedError } from '../../errors.ts';
import type { Service } from '../../sites/services/service.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { handOver as transfer, longestGap, startProbing } from '../../live/leader-gap.ts';
import { type LiveMember, type MemberList, memberOf, nameOf, toleranceOf } from '../../live/member-list.ts';
import type { HookToRun, Pass, Permit } from '../../operations/change/gate.ts';
import { forecastUpgrade } from './forecast-upgrade.ts';
import { HookService } from '../../operations/restart/hook-service.ts';
import { waitUntilRestarted } from './wait-for-restart.ts';
import { waitUntilStable, waitForReplication } from './waits.ts';
import { findUnfinishedMember, isUnfinished, isUpgraded, type UpgradeEvent } from './upgrade-journal.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';
import { restartOrder, type UpgradePlan } from './upgrade-plan.ts';
import { judgeWayBack, upgradeRules } from './version-rules.ts';
import { type Clock } from '../../system/wait.ts';

const PROBE_MS = 1000;
const PROBE_EVERY_MS = 10;
const HAND_OVER_MS = 15_000;
/** An answer that takes longer than this came from a person. */
const ANSWER_MS = 500;
/** A member list of this age is read again before a member is stopped. */
const STALE_MS = 5000;

/**
 * Restarts the members one at a time in the new version. Progress is read from the cluster before each member, so an
 * interrupted run repeats nothing. Between two restarts, all members must stay healthy for a while.
 */
export async function runUpgrade(cluster: LiveCluster, plan: UpgradePlan, run: UpgradeRun): Promise<void> {
  const upgrade = { cluster, plan, run };
  const { events } = run.journal;
  const { mostMembers = Infinity } = run;
  let isJudged = false;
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
    const checkedAt = run.nowMs();
    // A restart command may have rebooted its host, which ends the lock there.
    await run.gate.confirmLock();
    await (isJudged ? run.refuseStops?.() : refuseObstacles(upgrade, list));
    // Asking the hosts can take a while, in which another member may have failed.
    if (run.nowMs() - checkedAt > STALE_MS) list = await waitUntilStable(upgrade);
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
    await restart(upgrade, memberOf(list, next.id) ?? next, list);
    if (run.oneStep || list.members.length - rest.length + 1 >= mostMembers) return;
  }
}

/** @throws {InspectorError} The first obstacle. */
async function refuseObstacles({ cluster, plan, run }: Upgrade, list: MemberList): Promise<void> {
  const forecast = await forecastUpgrade(cluster, plan, list, run);
  run.onForecast?.(forecast);
  if (forecast.obstacles[0] !== undefined) throw forecast.obstacles[0];
}

/**
 * An earlier run may have left its member down, because the restart failed or was interrupted. The cluster does not
 * become stable by waiting then. Restarting a member that is down takes nothing from the quorum.
 */
async function repeatFailedRestart(upgrade: Upgrade, list: MemberList | null): Promise<boolean> {
  const { plan, run } = upgrade;
  const { journal } = run;
  const member = findUnfinishedMember(plan, journal.events);
  if (member === undefined) return false;
  const { id, name } = member;
  if (list !== null && memberOf(list, id)?.healthy === true) return false;
  const service = serviceOf(upgrade, { id, name, version: plan.from });
  if (service === null) return false;
  if (service instanceof HookService) {
    // Without an answer from the cluster, it is not known that this member is the one that is down.
    const hook = service.stateOf('restart');
    if (list === null || hook.state === 'running' || (hook.state === 'ended' && hook.code === 0)) return false;
  }
  run.progress(`starting ${name} again`);
  journal.add({ event: 'restart', member: id });
  await noteFailure(run, id, async () => {
    if (service instanceof HookService) return run.gate.start(name, service, { hook: hookOf(run, id) });
    if (!(await service.isRunning())) journal.add({ event: 'stopped', member: id });
    return run.services?.start(id, run.gate);
  });
  return true;
}

/** The service that restarts a member, or null if the operator does. A hook may install the new version, so it comes first. */
function serviceOf(
  { cluster, plan, run }: Upgrade,
  member: Pick<LiveMember, 'id' | 'name' | 'version'>,
): Service | null {
  if (plan.hookRestart === null) return run.services?.serviceOf(member.id) ?? null;
  return new HookService({
    member,
    commands: { restart: plan.hookRestart },
    env: { RAFT_INSPECTOR_FROM_VERSION: member.version ?? plan.from, RAFT_INSPECTOR_TO_VERSION: plan.to },
    stateFile: () => run.journal.restartFile(member.id),
    timeoutMs: run.restartMs,
    cluster,
  });
}

function hookOf({ journal, restartMs }: UpgradeRun, memberId: string): HookToRun {
  return { memberId, file: path.resolve(journal.restartFile(memberId)), timeoutMs: restartMs };
}

async function restartService(service: Service, pass: Pass, id: string, run: UpgradeRun): Promise<void> {
  if (service instanceof HookService) return pass.restart(hookOf(run, id));
  await pass.stop();
  run.journal.add({ event: 'stopped', member: id });
  await run.services?.start(id, run.gate);
}

/** With fewer than three voters, the operator has confirmed that every restart stops the cluster. */
function permitFor({ cluster }: Upgrade, { id }: LiveMember, list: MemberList): Permit {
  if (toleranceOf(list.members).voters < 3) return { kind: 'confirmed-outage' };
  return { kind: 'spare', cluster, memberIn: (now) => memberOf(now, id) };
}

/** Whether a member's restart command is running or has run to its end. */
function hasHookRun(service: Service | null): service is HookService {
  return service instanceof HookService && ['running', 'ended'].includes(service.stateOf('restart').state);
}

async function noteFailure<T>({ journal }: UpgradeRun, id: string, attempt: () => Promise<T>): Promise<T> {
  try {
    return await attempt();
  } catch (error) {
    if (error instanceof InspectorError) journal.addFailure({ event: 'failed', member: id, detail: error.message });
    throw error;
  }
}

function wasStopped({ id }: LiveMember, events: readonly UpgradeEvent[]): boolean {
  return events.some(({ event, member }) => event === 'stopped' && member === id);
}

/**
 * Completes an interrupted restart of a member that already runs the new version. It waits for the restart command,
 * which may have more to do, and checks that a write arrives.
 */
async function finishRestart(upgrade: Upgrade, member: LiveMember, name: string): Promise<void> {
  const { plan, run } = upgrade;
  const service = plan.hookRestart === null ? null : serviceOf(upgrade, { name, id: member.id, version: plan.from });
  if (hasHookRun(service)) {
    run.progress(`waiting for the restart command of ${name}`);
    await service.awaitEnd('restart');
  }
  await waitForReplication(upgrade, member, name);
  run.journal.add({ event: 'upgraded', member: member.id, isObserved: true });
  run.onDone(name, null, true);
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
  const service = serviceOf(upgrade, { ...member, name });
  const begun = journal.events.findLast(({ event, member: id }) => event === 'restart' && id === member.id);
  // A command that an earlier run began, or the operator, may have restarted the member already.
  const mayBeDone = begun !== undefined && (plan.hookRestart === null || hasHookRun(service));
  // A run that was killed before it started the command has already journaled the restart.
  const isNoted = begun !== undefined && begun === journal.events.findLast(({ member: id }) => id === member.id);
  const { stableMs } = upgradeRules(plan.kind);
  const earlier = mayBeDone ? { agoMs: Date.now() - Date.parse(begun.at), uptimeMs: stableMs } : null;
  const others = await connectThroughOthers(member.id, list, run);
  const presence =
    plan.from === plan.to && run.services === undefined ? await run.watchPresence(member, list, earlier) : null;
  let gap = (): Promise<number> => Promise.resolve(0);
  let gapMs: number;
  let isObserved: boolean;
  let isConfirmed = false;
  try {
    const [pass] = await run.gate.admit([{ name, service, permit: permitFor(upgrade, member, list) }]);
    if (!mayBeDone && !isNoted) journal.add({ event: 'restart', member: member.id });
    gap = measureGap(others ?? cluster, run);
    isObserved = await noteFailure(run, member.id, async () => {
      if (service === null) {
        await pass.stop();
        run.askPeople(member, name, () => (isConfirmed = presence !== null));
      } else {
        run.progress(`restarting ${name}`);
        await restartService(service, pass, member.id, run);
      }
      return waitUntilRestarted(upgrade, {
        id: member.id,
        service,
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
