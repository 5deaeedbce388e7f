import path from 'node:path';
import type { LiveMember } from '../../live/member-list.ts';
import { cutHexNameFor, hexNameFor } from '../../model/file-names.ts';
import { readCommandState } from '../../operations/steps/command-once.ts';
import { readPlanEvents, type PlanEvent, PlanJournal } from '../../operations/steps/plan-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';
import { isTargetVersion } from './version-rules.ts';
import { pathExists } from '../../system/permission.ts';

export interface UpgradeEvent extends PlanEvent {
  /** `stopped`: the member's process was seen to be gone, so any that runs later is a new one. */
  readonly event: 'run' | 'restart' | 'stopped' | 'upgraded' | 'hand-over' | 'failed' | 'aborted';
  readonly member?: string;
  readonly gapMs?: number;
  /** For `upgraded`: whether a new process was observed. Earlier versions did not write it. */
  readonly isObserved?: boolean;
  readonly detail?: string;
}

/**
 * Finds the event that records a member's restart. Earlier versions skipped the restart command of a member whose id
 * began like that of a previous one, and still recorded it as done. Such an event does not count.
 */
export function restartRecord(
  { hookRestart }: Pick<UpgradePlan, 'hookRestart'>,
  id: string,
  events: readonly UpgradeEvent[],
): UpgradeEvent | undefined {
  const last = events.findLast(({ event, member }) => event === 'upgraded' && member === id);
  const wasSkipped = hookRestart !== null && last?.isObserved === undefined && firstWithCutName(id, events) !== id;
  return wasSkipped ? undefined : last;
}

/** A member's version shows whether it is done. For a plain restart, or a member that is down, the journal does. */
export function isUpgraded(plan: UpgradePlan, member: LiveMember, events: readonly UpgradeEvent[]): boolean {
  if (plan.from === plan.to || member.version === null) return restartRecord(plan, member.id, events) !== undefined;
  return isTargetVersion(member.version, plan);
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

/** The member that the file with the shortened name belongs to. */
function firstWithCutName(id: string, events: readonly UpgradeEvent[]): string {
  const name = cutHexNameFor(id);
  return events.find(({ event, member = '' }) => event === 'restart' && cutHexNameFor(member) === name)?.member ?? id;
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

  /** Finds a restart command that is still running. Such a command outlives the run that started it. */
  restartUnderWay(members: UpgradePlan['members']): { name: string; pid: string } | null {
    for (const { id, name } of members) {
      const current = readCommandState(this.restartFile(id));
      if (current.state === 'running') return { name, pid: current.pid };
    }
    return null;
  }

  /** The file in which the restart command of a member records its state. */
  restartFile(member: string): string {
    const file = (name: string): string => path.join(this.directory, `restart-${this.planId.slice(0, 8)}-${name}`);
    const earlier = file(cutHexNameFor(member));
    const isOwn = firstWithCutName(member, this.events) === member && pathExists(earlier);
    return isOwn ? earlier : file(hexNameFor(member));
  }
}
