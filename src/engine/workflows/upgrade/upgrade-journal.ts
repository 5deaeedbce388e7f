import path from 'node:path';
import { z } from 'zod';
import { type LiveMember, type MemberList, memberOf } from '../../live/member-list.ts';
import { hexNameFor } from '../../model/file-names.ts';
import { readCommandState } from '../../operations/steps/command-once.ts';
import { readPlanEvents, type PlanEvent, PlanJournal } from '../../operations/steps/plan-journal.ts';
import { isAbsent, restartOrder, UPGRADE_SNAPSHOT, type UpgradePlan, type UpgradeSnapshot } from './upgrade-plan.ts';
import { isTargetVersion } from './version-rules.ts';

export const UPGRADE_EVENT = z.object({
  planId: z.string(),
  at: z.iso.datetime(),
  /**
   * - `stopped`: the member's process was seen to be gone, so any that runs later is a new one.
   * - `failed`: its restart did not succeed. `fault`: it did, and the member has gone wrong since.
   * - `done`: all members were upgraded, and then seen to stay healthy.
   */
  event: z.enum([
    ...['run', 'snapshot', 'hand-over', 'done', 'aborted'],
    ...['prepare', 'restart', 'stopped', 'set-aside', 'upgraded', 'failed', 'fault'],
  ] as const),
  member: z.string().exactOptional(),
  gapMs: z.number().exactOptional(),
  /** For `upgraded`: whether a new process was observed. Earlier versions did not write it. */
  isObserved: z.boolean().exactOptional(),
  /** The member's process before a `restart`, or once it is `upgraded`, if its host has named it. */
  process: z.string().exactOptional(),
  /** For `restart`: the term, which shows later whether there has been an election. */
  term: z.number().exactOptional(),
  /** The addresses at which the member took clients before its first restart. */
  addresses: z.array(z.string().max(300)).max(20).readonly().exactOptional(),
  /** For `failed`: the restart command lost its connection. For `fault`: what has shown it. */
  cause: z.enum(['cut-off', 'restarted', 'check', 'address', 'earlier-upgrade']).exactOptional(),
  /** For `fault`, and for a `restart` with settings that may be new: how long the member has to run before it is trusted. */
  probationMs: z.number().nonnegative().exactOptional(),
  snapshot: UPGRADE_SNAPSHOT.exactOptional(),
});

/** `detail` may hold the output of a hook, and stays on this machine. */
export type UpgradeEvent = z.output<typeof UPGRADE_EVENT> & { readonly detail?: string };
export type NewEvent = Omit<UpgradeEvent, keyof PlanEvent>;

/** Finds the event that records a member's restart. */
export function restartRecord(id: string, events: readonly UpgradeEvent[]): UpgradeEvent | undefined {
  return events.findLast(({ event, member }) => event === 'upgraded' && member === id);
}

/** A member's version shows whether it is done. For a plain restart, a rollback, or a member that is down, the journal does. */
export function isUpgraded(
  plan: UpgradePlan,
  member: Pick<LiveMember, 'id' | 'version'>,
  events: readonly UpgradeEvent[],
): boolean {
  if (findFault(member.id, events) !== undefined) return false;
  // A host that has the new program installed may start it at any time, also during a rollback.
  const mayHaveStrayed = plan.rollBack !== undefined && plan.from !== plan.to;
  if (plan.only?.includes(member.id) === false)
    return !mayHaveStrayed || member.version === null || isTargetVersion(member.version, plan);
  const isRecorded = restartRecord(member.id, events) !== undefined;
  if (plan.from === plan.to || member.version === null) return isRecorded;
  return isTargetVersion(member.version, plan) && (isRecorded || plan.rollBack === undefined);
}

/** The fault of a member that has not come through a restart since. */
export function findFault(id: string, events: readonly UpgradeEvent[]): UpgradeEvent | undefined {
  const last = events.findLast(({ event, member }) => member === id && (event === 'fault' || event === 'upgraded'));
  return last?.event === 'fault' ? last : undefined;
}

export function listFaulty({ members }: UpgradePlan, events: readonly UpgradeEvent[]): string[] {
  return members.map(({ id }) => id).filter((id) => findFault(id, events) !== undefined);
}

/**
 * The members that are not done, in the order of their restarts. The faulty ones come first, and of those the ones that
 * are down. Consul and Nomad may have dropped such a member from their list.
 */
export function listRemaining(plan: UpgradePlan, list: MemberList, events: readonly UpgradeEvent[]): LiveMember[] {
  const faulty = listFaulty(plan, events);
  const dropped = plan.members
    .filter(({ id }) => faulty.includes(id) && memberOf(list, id) === undefined)
    .map(({ id, name, role, address }) => ({ ...DOWN, id, name, role, addresses: [address] }));
  const rank = ({ id, healthy }: LiveMember): number => (faulty.includes(id) ? Number(healthy) : 2);
  return [...dropped, ...restartOrder(list)]
    .filter((member) => !isUpgraded(plan, member, events) && (member.healthy || !isAbsent(plan, member.id)))
    .toSorted((a, b) => rank(a) - rank(b));
}

const DOWN = {
  isLeader: false,
  healthy: false,
  matchIndex: null,
  lag: null,
  version: null,
  lastContactMs: null,
  problem: 'it is not listed',
};

/** What has happened to a member since its last fault, after which it begins again. */
export function attemptOf(id: string, events: readonly UpgradeEvent[]): UpgradeEvent[] {
  const own = events.filter(({ member }) => member === id);
  return own.slice(own.findLastIndex(({ event }) => event === 'fault') + 1);
}

/** How long a member has to run, because of its last fault or of the settings with which it was restarted since. */
export function probationOf(id: string, events: readonly UpgradeEvent[]): number {
  return Math.max(...[findFault(id, events), ...attemptOf(id, events)].map((each) => each?.probationMs ?? 0));
}

export function addressesBefore(id: string, events: readonly UpgradeEvent[]): readonly string[] | undefined {
  return events.find(({ member, addresses }) => member === id && addresses !== undefined)?.addresses;
}

/** The faults with which a new plan begins, for the members that an earlier one has left in trouble. */
export function inheritFaults(earlier: readonly UpgradeEvent[]): NewEvent[] {
  const stopped = earlier.filter(({ event }) => event === 'restart' || event === 'fault');
  return [...new Set(stopped.flatMap(({ member }) => member ?? []))]
    .filter((id) => isUnfinished({ id }, earlier))
    .map((id) => {
      const [addresses, { probationMs = 0 } = {}] = [addressesBefore(id, earlier), findFault(id, earlier)];
      const { process } = stopped.find(({ member }) => member === id) ?? {};
      const known = { ...(addresses && { addresses }), ...(process && { process }) };
      return { event: 'fault', member: id, cause: 'earlier-upgrade', probationMs, ...known };
    });
}

/** The snapshot that a run has taken or was given, or else that of the plan, or else that of the upgrade before it. */
export function snapshotOf(plan: UpgradePlan, events: readonly UpgradeEvent[]): UpgradeSnapshot | null {
  const last = events.findLast(({ event }) => event === 'snapshot');
  return (last?.cause === undefined ? last?.snapshot : undefined) ?? plan.snapshot ?? last?.snapshot ?? null;
}

/** Whether an earlier run began to restart this member and did not finish. */
export function isUnfinished({ id }: Pick<LiveMember, 'id'>, events: readonly UpgradeEvent[]): boolean {
  const last = events.findLast(({ event, member }) => member === id && event !== 'hand-over');
  return last !== undefined && last.event !== 'upgraded';
}

/** The member whose restart was begun last, if that restart is not finished. */
export function findUnfinishedMember(
  { members }: UpgradePlan,
  events: readonly UpgradeEvent[],
): UpgradePlan['members'][number] | undefined {
  const last = events.findLast(({ event }) => event === 'restart');
  return members.find((member) => member.id === last?.member && isUnfinished(member, events));
}

/** The progress of an upgrade. */
export class UpgradeJournal extends PlanJournal<UpgradeEvent> {
  static read(planFile: string, planId: string): UpgradeEvent[] {
    return readPlanEvents(planFile, planId);
  }

  /** @throws {RefusedError} `upgrade-running`. @throws {UsageError} When the place cannot be written. */
  static open(planFile: string, planId: string): UpgradeJournal {
    return new UpgradeJournal(planFile, planId, {
      rule: 'upgrade-running',
      reason: 'another run of this upgrade is under way',
      hint: 'Wait for it, or stop it first',
    });
  }

  /** Finds a hook that is still running. Such a command outlives the run that started it. */
  hookUnderWay(members: UpgradePlan['members']): { verb: string; name: string; pid: string } | null {
    for (const { id, name } of members)
      for (const verb of ['restart', 'prepare']) {
        const current = readCommandState(this.hookFile(verb, id));
        if (current.state === 'running') return { verb, name, pid: current.pid };
      }
    return null;
  }

  /** The file in which a command for a member records its state. */
  hookFile(verb: string, member: string): string {
    return path.join(this.directory, `${verb}-${this.planId.slice(0, 8)}-${hexNameFor(member)}`);
  }
}
