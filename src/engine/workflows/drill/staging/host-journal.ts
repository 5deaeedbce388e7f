import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../../errors.ts';
import { readRunEvents, type RunEvent, RunJournal } from '../../steps/run-journal.ts';
import type { DrillKeys } from './staging-journal.ts';

/** Each event is written before the change that it names, except `settled` and `removed`. */
interface HostEvent extends RunEvent {
  readonly event: 'begin' | 'stop' | 'aside' | 'recovering' | 'putting-back' | 'settled' | 'keys' | 'removed';
  readonly runId?: string;
  readonly hosts?: readonly string[];
  readonly keys?: DrillKeys;
}

/** What a drill has done to its hosts since they last were a healthy cluster. */
export interface HostChanges {
  readonly runId: string;
  /** All hosts of the drill. */
  readonly hosts: readonly string[];
  readonly stopped: readonly string[];
  /** The hosts whose data is set aside under the id of the run, and not yet replaced by a finished recovery. */
  readonly setAside: readonly string[];
  readonly isRecovering: boolean;
  readonly isPuttingBack: boolean;
}

const PLAN_ID = 'hosts';

/** Records what a drill does to the operator's hosts, so that the next run can put things right if it is killed. */
export class HostJournal extends RunJournal<HostEvent> {
  /** @throws {RefusedError} `drill-running`. @throws {UsageError} When the directory cannot be written. */
  constructor(private readonly history: string) {
    super(
      path.join(history, PLAN_ID),
      PLAN_ID,
      (holder) =>
        new RefusedError(
          'drill-running',
          `another drill is already running on hosts (${holder})`,
          'Wait for it, or end it with Ctrl-C, which brings its cluster back',
        ),
    );
  }

  /** Null if the hosts were left as a healthy cluster. */
  changes(): HostChanges | null {
    return changesIn(this.events);
  }

  /** The hosts of a drill that has left something to be done, or null. */
  unfinished(): readonly string[] | null {
    return unfinishedIn(this.events);
  }

  /** The case of the drill's recovery. */
  caseDir(runId: string): string {
    return path.join(this.history, `${runId}.case`);
  }

  keys(): DrillKeys | null {
    return keysIn(this.events);
  }

  noteKeys(keys: DrillKeys): void {
    this.add({ event: 'keys', keys });
  }

  noteRemoved(): void {
    this.add({ event: 'removed' });
  }

  /** Removes the journal if nothing is left to do. */
  override close(): void {
    const isDone = this.unfinished() === null;
    super.close();
    if (isDone) fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Like `unfinished`, without writing anything. */
export function findUnfinishedDrill(history: string): readonly string[] | null {
  return unfinishedIn(readRunEvents<HostEvent>(path.join(history, PLAN_ID), PLAN_ID));
}

function unfinishedIn(events: readonly HostEvent[]): readonly string[] | null {
  if (changesIn(events) === null && keysIn(events) === null) return null;
  return events.findLast(({ event }) => event === 'begin')?.hosts ?? [];
}

function keysIn(events: readonly HostEvent[]): DrillKeys | null {
  return events.findLast(({ event }) => event === 'keys' || event === 'removed')?.keys ?? null;
}

function changesIn(events: readonly HostEvent[]): HostChanges | null {
  const { runId = '', hosts = [] } = events.findLast(({ event }) => event === 'begin') ?? {};
  const since = events.slice(events.findLastIndex(({ event }) => event === 'begin' || event === 'settled') + 1);
  const named = (wanted: HostEvent['event']): string[] => [
    ...new Set(since.flatMap((line) => (line.event === wanted ? (line.hosts ?? []) : []))),
  ];
  const has = (wanted: HostEvent['event']): boolean => since.some(({ event }) => event === wanted);
  if (!has('stop')) return null;
  return {
    runId,
    hosts,
    stopped: named('stop'),
    setAside: named('aside'),
    isRecovering: has('recovering'),
    isPuttingBack: has('putting-back'),
  };
}
