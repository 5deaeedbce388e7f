import { DeclinedError, RefusedError } from '../../errors.ts';
import type { LiveCluster } from '../../live/cluster.ts';
import { findTrouble } from '../../live/cluster-checks.ts';
import { unlessFailed } from '../../live/failures.ts';
import { handOver as transfer } from '../../live/leader-gap.ts';
import { type LiveMember, type MemberList, memberOf, nameOf } from '../../live/member-list.ts';
import { compareVersions } from '../../model/version.ts';
import { Preparation } from './preparation.ts';
import { awaitRestartCommand, repeatFailedRestart, restartMember } from './restart-member.ts';
import { attemptOf, isUnfinished, isUpgraded, listRemaining, type UpgradeEvent } from './upgrade-journal.ts';
import { restorePrograms } from './roll-back.ts';
import { nextSoakMs } from './soak.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import type { Upgrade, UpgradeRun } from './upgrade-run.ts';
import { UpgradedMembers } from './upgraded-members.ts';
import { verifyMember } from './verify-member.ts';
import { judgeWayBack, upgradeRules } from './version-rules.ts';
import { listExcused, type StableOptions, waitUntilStable, withoutMembers } from './waits.ts';

const ASK_MS = 5000;
const HAND_OVER_MS = 15_000;
/** A member list of this age is read again before a member is stopped. */
const STALE_MS = 500;

/**
 * Restarts the members one at a time in the new version. Progress is read from the cluster before each member, so an
 * interrupted run repeats nothing. The next member follows once the last one has proven itself.
 */
export async function runUpgrade(cluster: LiveCluster, plan: UpgradePlan, run: UpgradeRun): Promise<void> {
  const upgrade = { cluster, plan, run };
  const rollout = new Rollout(upgrade);
  if (plan.rollBack?.rebuilds === true)
    await (await import('./rebuild-members.ts')).rebuildMembers(upgrade, rollout.preparation);
  else await rollout.restartMembers();
  if (plan.rollBack !== undefined) await restorePrograms(upgrade);
}

class Rollout {
  readonly preparation: Preparation;
  private readonly upgraded: UpgradedMembers;
  private isResumed = false;
  private hasPassedNoReturn = false;
  /** Set after the gate has found a member that only seemed healthy. */
  private isWary = false;

  constructor(private readonly upgrade: Upgrade) {
    this.preparation = new Preparation(upgrade);
    this.upgraded = new UpgradedMembers(upgrade);
  }

  async restartMembers(): Promise<void> {
    const { plan, run } = this.upgrade;
    const { events } = run.journal;
    const due = plan.members.filter((member) => !isUpgraded(plan, member, events)).map(({ id }) => id);
    // The programs on the hosts are tried during the first look at the cluster.
    if (
      !run.oneStep &&
      run.mostMembers === undefined &&
      !events.some(({ event }) => event === 'restart' || event === 'fault')
    )
      run.services?.lookAhead(due);
    try {
      while (await this.step());
    } finally {
      this.upgraded.close();
    }
  }

  /** Takes the next step that the cluster shows to be due. Returns whether the run goes on. */
  private async step(): Promise<boolean> {
    const { upgrade, upgraded, preparation } = this;
    const { plan, run } = upgrade;
    const { events } = run.journal;
    const { mostMembers = Infinity } = run;
    const list = await this.waitUntilStable({
      repair: (now) => repeatFailedRestart(upgrade, now, preparation),
    });
    if (!this.isResumed && !events.some(({ event }) => event === 'done')) {
      this.isResumed = true;
      const watchMs = await upgraded.resume(list);
      if (watchMs > 0) return this.waitUntilStable({ watchMs }).then(() => true);
    }
    const begun = list.members.find((member) => isNew(plan, member, events) && isUnproven(plan, member, events));
    if (begun !== undefined) {
      await awaitRestartCommand(upgrade, begun.id, nameOf(list, begun.id));
      await verifyMember(upgrade, upgraded, { member: begun, list }, {});
      return true;
    }
    const rest = listRemaining(plan, list, events);
    const [next] = rest;
    const doneCount = plan.members.length - rest.length;
    if (next === undefined) await this.finish();
    if (next === undefined || doneCount >= mostMembers) return false;
    const ready = await this.prepare(next, list, rest.length === 1);
    if (ready === null || !(await this.restart(memberOf(ready, next.id) ?? next, ready))) return true;
    return !run.oneStep && doneCount + 1 < mostMembers;
  }

  /** Returns the members as they are now, or null if they have changed meanwhile. */
  private async prepare(next: LiveMember, stable: MemberList, isLast: boolean): Promise<MemberList | null> {
    const { upgrade, preparation } = this;
    const { run } = upgrade;
    const named = { ...next, name: memberOf(stable, next.id) === undefined ? next.name : nameOf(stable, next.id) };
    const lookedAt = run.nowMs();
    await preparation.judge(stable);
    if (isLast) await this.passNoReturn(named.name, stable);
    await preparation.install(named);
    await preparation.rehearse(named);
    const list = run.nowMs() - lookedAt > STALE_MS ? await this.lookAgain(stable, next) : stable;
    if (list === null || memberOf(list, next.id)?.isLeader !== true || !(await handOver(upgrade, list))) return list;
    this.upgraded.note({ kind: 'election' });
    return this.waitUntilStable({ after: 'hand-over' });
  }

  /** A hook, a trial and a question take time, in which a member may fail, and a hook may restart its member. */
  private async lookAgain(before: MemberList, { id }: LiveMember): Promise<MemberList | null> {
    const { cluster, plan, run } = this.upgrade;
    const list = await unlessFailed(cluster.memberList({ timeoutMs: ASK_MS }));
    if (list?.term !== before.term) return null;
    const { events } = run.journal;
    const member = memberOf(list, id);
    const isDone = member !== undefined && isUpgraded(plan, member, events);
    return isDone || findTrouble(withoutMembers(list, listExcused(plan, events))) !== null ? null : list;
  }

  /** @throws {DeclinedError} If the operator does not want to give the old version up. */
  private async passNoReturn(name: string, { members }: MemberList): Promise<void> {
    const { plan, run } = this.upgrade;
    const { kind, from, to } = plan;
    if (this.hasPassedNoReturn || from === to || plan.rollBack !== undefined) return;
    if (judgeWayBack(kind, from, to, members.length, members.length).isClosed && !(await run.passNoReturn(name)))
      throw new DeclinedError(`stopped before ${name}, the last member`, 'Run the same command again');
    this.hasPassedNoReturn = true;
  }

  /** Returns false if the gate has found another member in trouble, which is then waited for. */
  private async restart(member: LiveMember, list: MemberList): Promise<boolean> {
    const { upgrade, upgraded } = this;
    upgraded.forget(member.id);
    let isStopping = false;
    const lastLook = async (): Promise<void> => {
      await upgraded.check();
      isStopping = true;
    };
    const outcome = await restartMember(upgrade, member, list, lastLook).catch((error: unknown) => {
      const isTrouble = error instanceof RefusedError && ['margin-lost', 'not-settled'].includes(error.rule);
      if (!isTrouble || isStopping || this.isWary) throw error;
      return null;
    });
    this.isWary = outcome === null;
    if (outcome === null) return false;
    upgraded.note({ kind: 'restart', member: member.id, reportLagMs: upgradeRules(upgrade.plan.kind).stableMs });
    if (member.isLeader) upgraded.note({ kind: 'election' });
    await verifyMember(upgrade, upgraded, { member, list }, outcome);
    if (!outcome.isObserved) upgraded.note({ kind: 'unproven' });
    return true;
  }

  private async finish(): Promise<void> {
    const { journal } = this.upgrade.run;
    await this.upgraded.check();
    if (!journal.events.some(({ event }) => event === 'done')) journal.add({ event: 'done' });
  }

  /** The gate sees for itself that the others work, which can take seconds. Only other steps need that from the wait. */
  private waitUntilStable(options: Omit<StableOptions, 'upgraded'>): Promise<MemberList> {
    const { cluster, plan, run } = this.upgrade;
    const confirms = (list: MemberList): boolean => {
      const [next] = listRemaining(plan, list, run.journal.events);
      const movesLeader = next?.isLeader === true && cluster.choosesLeader !== false;
      return this.isWary || next === undefined || movesLeader;
    };
    return waitUntilStable(this.upgrade, { upgraded: this.upgraded, confirms, ...options });
  }
}

/** Whether a member is known to run in a process that this upgrade has started. */
function isNew(plan: UpgradePlan, member: LiveMember, events: readonly UpgradeEvent[]): boolean {
  if (listExcused(plan, events).includes(member.id)) return false;
  const wasStopped = attemptOf(member.id, events).some(({ event }) => event === 'stopped');
  return isUpgraded(plan, member, events) || (plan.from === plan.to && wasStopped);
}

/** A member that has the new version from an unknown run has to pass the checks too, because that run may have failed. */
function isUnproven(plan: UpgradePlan, member: LiveMember, events: readonly UpgradeEvent[]): boolean {
  // On the way back to an older version, the members that have it have never left it.
  const awaitsSoak = nextSoakMs(plan, events) > 0 && compareVersions(plan.to, plan.from) >= 0;
  const isChecked = plan.checkCommands !== undefined || plan.soakMs !== undefined || awaitsSoak;
  const isRecorded = events.some(({ event, member: id }) => event === 'upgraded' && id === member.id);
  return isUnfinished(member, events) || (isChecked && plan.only === undefined && !isRecorded);
}

/** Moves the leadership to a member in the new version, once, where the product allows it. */
async function handOver({ cluster, plan, run }: Upgrade, list: MemberList): Promise<boolean> {
  const { journal, progress, nowMs, pause } = run;
  // Vault forbids a transfer during an upgrade. Its leader hands over by itself when it is stopped.
  if (cluster.choosesLeader === false) return false;
  const [target] = list.members
    .filter(({ role, healthy, isLeader }) => role === 'voter' && healthy && !isLeader)
    .filter((member) => isUpgraded(plan, member, journal.events))
    .toSorted((a, b) => (a.lag ?? Infinity) - (b.lag ?? Infinity) || (a.name < b.name ? -1 : 1));
  if (target === undefined) return false;
  progress(`moving the leader to ${nameOf(list, target.id)}`);
  try {
    const wait = { timeoutMs: HAND_OVER_MS, nowMs, pause };
    await run.gate.request((beforeSend) => transfer(cluster, list.leader, target.id, { ...wait, beforeSend }));
  } catch (error) {
    if (!(error instanceof RefusedError) || error.rule !== 'not-supported') throw error;
    return false; // An older release. The others hold an election when it stops.
  }
  journal.add({ event: 'hand-over', member: target.id });
  return true;
}
