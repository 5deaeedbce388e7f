import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { cutHexNameFor, hexNameFor } from '../../model/file-names.ts';
import { standingOf } from '../steps/command-once.ts';
import { readRunEvents, type RunEvent, RunJournal } from '../steps/run-journal.ts';
import type { UpgradePlan } from './upgrade-plan.ts';

/** One thing that happened in a run. */
export interface UpgradeEvent extends RunEvent {
  readonly event: 'run' | 'restart' | 'upgraded' | 'hand-over' | 'failed' | 'aborted';
  readonly member?: string;
  readonly gapMs?: number;
  /** `upgraded`: whether a new process was observed. Left out by earlier versions. */
  readonly isObserved?: boolean;
  readonly detail?: string;
}

/**
 * The event that says that a member was restarted. Earlier versions skipped the restart command of a member whose id
 * began like that of one before it, and still recorded it as done: such an event does not count.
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

/** The member that the file with the shortened name belongs to. */
function firstWithCutName(id: string, events: readonly UpgradeEvent[]): string {
  const name = cutHexNameFor(id);
  return events.find(({ event, member = '' }) => event === 'restart' && cutHexNameFor(member) === name)?.member ?? id;
}

/** What became of an upgrade so far. */
export class UpgradeJournal extends RunJournal<UpgradeEvent> {
  static read(planFile: string, planId: string): UpgradeEvent[] {
    return readRunEvents(planFile, planId);
  }

  /** @throws {RefusedError} `upgrade-running`. @throws {UsageError} When the place cannot be written. */
  static open(planFile: string, planId: string): UpgradeJournal {
    return new UpgradeJournal(
      planFile,
      planId,
      (holder) =>
        new RefusedError(
          'upgrade-running',
          `another run of this upgrade is under way (${holder})`,
          'Wait for it, or stop it first',
        ),
    );
  }

  /** A restart command that is at work: it outlives the run that started it. */
  restartUnderWay(members: UpgradePlan['members']): { name: string; pid: string } | null {
    for (const { id, name } of members) {
      const standing = standingOf(this.restartFile(id));
      if (standing.state === 'running') return { name, pid: standing.pid };
    }
    return null;
  }

  /** Where the restart command of a member notes how it stands. */
  restartFile(member: string): string {
    const file = (name: string): string => path.join(this.directory, `restart-${this.planId.slice(0, 8)}-${name}`);
    const earlier = file(cutHexNameFor(member));
    const isOwn = firstWithCutName(member, this.events) === member && fs.existsSync(earlier);
    return isOwn ? earlier : file(hexNameFor(member));
  }
}
