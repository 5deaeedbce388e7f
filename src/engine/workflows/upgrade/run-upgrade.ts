import { DeclinedError, InspectorError, RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { mayPass } from '../../live/failures.ts';
import { handOver as transfer, longestGap } from '../../live/leader-gap.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { claimCluster } from './claim.ts';
import { standingOf } from '../steps/command-once.ts';
import { restartByHook } from './restart-hook.ts';
import { waitUntilBack } from './member-back.ts';
import { restartRecord, type UpgradeEvent } from './upgrade-journal.ts';
import { settled } from './settled.ts';
import type { UpgradeRun, UpgradeTime } from './upgrade-run.ts';
import { orderOf, preflight, type UpgradePlan } from './upgrade-plan.ts';
import { isTargetVersion, judgeWayBack, upgradeRules } from './version-rules.ts';
import { writeArrives } from './write-arrives.ts';

const ASK_MS = 5000;
const POLL_MS = 300;
const PROBE_MS = 1000;
const PROBE_EVERY_MS = 10;
const HAND_OVER_MS = 15_000;
/** An answer that took longer was a person's. */
const ANSWER_MS = 500;

/** Whether all run the wanted version already, and are to be restarted in it. */
function isRestartOnly({ from, to }: UpgradePlan): boolean {
  return from === to;
}

/** Whether a member is done: its version says so; for a mere restart, and of one that is down, the journal. */
export function isUpgraded(plan: UpgradePlan, member: LiveMember, events: readonly UpgradeEvent[]): boolean {
  if (isRestartOnly(plan) || member.version === null) return restartRecord(plan, member.id, events) !== undefined;
  return isTargetVersion(member.version, plan);
}

/**
 * Restarts one member after the other in the new version. Where to go on is read from the cluster each time, so a run
 * that was cut off repeats nothing. Between two members all of them are well, and stay so for a while.
 */
export async function runUpgrade(cluster: LiveCluster, plan: UpgradePlan, run: UpgradeRun): Promise<void> {
  const { events } = run.journal;
  const { mostMembers = Infinity } = run;
  let isJudged = false;
  // Without a leader there are no keys to read: that is waited for, and asked again before the first restart.
  await claimCluster(cluster, plan.planId, run.journal.place, run.settleMs).catch((error: unknown) => {
    if (!mayPass(error)) throw error;
  });
  for (;;) {
    let list = await settled(cluster, plan, run);
    const begun = list.members.find((member) => isUpgraded(plan, member, events) && isUnfinished(member, events));
    if (begun !== undefined) {
      await finish(cluster, plan, begun, nameOf(list, begun.id), run);
      continue;
    }
    const rest = orderOf(list).filter((member) => !isUpgraded(plan, member, events));
    const [next] = rest;
    if (next === undefined || list.members.length - rest.length >= mostMembers) return;
    if (!isJudged) await refuseStep(cluster, plan, list);
    isJudged = true;
    const atEnd = judgeWayBack(plan.kind, plan.from, plan.to, list.members.length, list.members.length);
    if (rest.length === 1 && atEnd.isClosed) {
      const askedAt = run.nowMs();
      if (!(await run.passNoReturn(nameOf(list, next.id))))
        throw new DeclinedError(
          `stopped before ${nameOf(list, next.id)}, the last member`,
          'Run the same command again',
        );
      // People take their time, and what was true before may not be any more.
      if (run.nowMs() - askedAt > ANSWER_MS) list = await settled(cluster, plan, run);
    }
    if (memberOf(list, next.id)?.isLeader === true && (await handOver(cluster, plan, list, run)))
      list = await settled(cluster, plan, run, 'hand-over');
    await claimSurely(cluster, plan.planId, run);
    await restart(cluster, plan, memberOf(list, next.id) ?? next, list, run);
    if (run.oneStep || list.members.length - rest.length + 1 >= mostMembers) return;
  }
}

/** The leader may just have changed: what may go well in a moment is tried again. */
async function claimSurely(cluster: LiveCluster, planId: string, run: UpgradeRun): Promise<void> {
  const endsAt = run.nowMs() + run.settleMs;
  for (;;) {
    try {
      return await claimCluster(cluster, planId, run.journal.place);
    } catch (error) {
      if (!mayPass(error) || run.nowMs() > endsAt) throw error;
    }
    await run.pause(POLL_MS);
  }
}

/** Whether a run was cut off, or stopped, after it had begun to restart this member. */
function isUnfinished({ id }: LiveMember, events: readonly UpgradeEvent[]): boolean {
  const last = events.findLast(({ event, member }) => member === id && event !== 'hand-over');
  return last !== undefined && last.event !== 'upgraded';
}

/**
 * What an earlier run still owed to a member that has its new version: the end of its restart command, which may have
 * more to do, and a write that arrives.
 */
async function finish(
  cluster: LiveCluster,
  plan: UpgradePlan,
  member: LiveMember,
  name: string,
  run: UpgradeRun,
): Promise<void> {
  const file = run.journal.restartFile(member.id);
  if (plan.hookRestart !== null && ['running', 'ended'].includes(standingOf(file).state)) {
    run.progress(`waiting for the restart command of ${name}`);
    const subject = { member: name, id: member.id, from: plan.from, to: plan.to };
    await restartByHook(plan.hookRestart, subject, { file, timeoutMs: run.restartMs });
  }
  await writeArrives(cluster, plan.planId, [member, name], run);
  run.journal.add({ event: 'upgraded', member: member.id, isObserved: true });
  run.onDone(name, null, true);
}

/** The plan is a file that people may edit, and days may lie between it and the run. @throws {RefusedError} */
async function refuseStep(cluster: LiveCluster, plan: UpgradePlan, list: MemberList): Promise<void> {
  const { obstacles } = await preflight(cluster, list, plan.to, ASK_MS);
  const obstacle = obstacles.find(({ rule, canLift }) => !canLift || !plan.overrides.includes(rule));
  if (obstacle !== undefined) throw new RefusedError(obstacle.rule, obstacle.message, obstacle.hint);
}

/** Moves the leadership to a member in the new version, once, where the product allows it. */
async function handOver(
  cluster: LiveCluster,
  plan: UpgradePlan,
  list: MemberList,
  { journal, progress, nowMs, pause }: UpgradeRun,
): Promise<boolean> {
  // Vault forbids it during an upgrade: its leader hands over by itself when it is stopped.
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
    return false; // an older release: the others elect when it stops
  }
  journal.add({ event: 'hand-over', member: target.id });
  return true;
}

async function restart(
  cluster: LiveCluster,
  plan: UpgradePlan,
  member: LiveMember,
  list: MemberList,
  run: UpgradeRun,
): Promise<void> {
  const { journal } = run;
  const name = nameOf(list, member.id);
  const begun = journal.events.findLast(({ event, member: id }) => event === 'restart' && id === member.id);
  // A command that an earlier run began, or the operator, may have restarted the member already.
  const mayBeDone =
    begun !== undefined &&
    (plan.hookRestart === null || ['running', 'ended'].includes(standingOf(journal.restartFile(member.id)).state));
  // A run that was killed before it started the command has noted the restart already.
  const isNoted = begun !== undefined && begun === journal.events.findLast(({ member: id }) => id === member.id);
  if (!mayBeDone && !isNoted) journal.add({ event: 'restart', member: member.id });
  const { stableMs } = upgradeRules(plan.kind);
  const earlier = mayBeDone ? { agoMs: Date.now() - Date.parse(begun.at), uptimeMs: stableMs } : null;
  const others = await throughOthers(member, list, run);
  const presence = isRestartOnly(plan) ? await run.watchPresence(member, list, earlier) : null;
  const gap = measureGap(others ?? cluster, run);
  let gapMs: number;
  let isObserved: boolean;
  let isConfirmed = false;
  try {
    if (plan.hookRestart === null) run.askPeople(member, name, () => (isConfirmed = presence !== null));
    else {
      run.progress(`restarting ${name}`);
      const subject = { member: name, id: member.id, from: member.version ?? plan.from, to: plan.to };
      await restartByHook(plan.hookRestart, subject, {
        file: journal.restartFile(member.id),
        timeoutMs: run.restartMs,
      });
    }
    const restarting = { name, mark: list.commitIndex, presence, isConfirmed: () => isConfirmed };
    isObserved = await waitUntilBack(cluster, plan, member, restarting, run);
  } catch (error) {
    if (error instanceof InspectorError) journal.add({ event: 'failed', member: member.id, detail: error.message });
    throw error;
  } finally {
    presence?.close();
    gapMs = await gap();
    await others?.close();
  }
  await writeArrives(cluster, plan.planId, [member, name], run);
  journal.add({ event: 'upgraded', member: member.id, gapMs, isObserved });
  run.onDone(name, gapMs, isObserved);
}

/** Null as well where the addresses that they give to clients lead nowhere from here. */
async function throughOthers({ id: own }: LiveMember, list: MemberList, run: UpgradeRun): Promise<LiveCluster | null> {
  const others = await run.through(list.members.filter(({ id, role }) => id !== own && role === 'voter'));
  const isReached = await others?.probe({ timeoutMs: PROBE_MS }).then(
    () => true,
    () => false,
  );
  if (isReached === true) return others;
  await others?.close();
  return null;
}

/** Asks without pause until the returned function is called, which tells the longest time without an answer. */
function measureGap(cluster: LiveCluster, { nowMs, pause }: UpgradeTime): () => Promise<number> {
  const answers: number[] = [];
  const startedAt = nowMs();
  let isOver = false;
  const probing = (async (): Promise<void> => {
    while (!isOver) {
      await cluster.probe({ timeoutMs: PROBE_MS }).then(
        () => answers.push(nowMs()),
        () => undefined, // not answered: that is what is measured
      );
      await pause(PROBE_EVERY_MS);
    }
  })();
  return async () => {
    isOver = true;
    await probing;
    const endedAt = nowMs(); // silence that lasts until now counts as well
    return Math.round(longestGap([startedAt, ...answers, endedAt], startedAt, endedAt));
  };
}
