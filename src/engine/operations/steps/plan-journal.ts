import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import { isRecord } from '../../model/is-record.ts';
import type { DataLock } from '../../system/data-lock.ts';
import { thisHost } from '../../system/this-host.ts';
import { StepRecorder, type Unstamped } from './recorder.ts';
import { type InUse, lockRunDirectory } from './run-lock.ts';
import { unwritableError } from './unwritable.ts';
import { pathExists } from '../../system/permission.ts';

const JOURNAL = 'journal.ndjson';

/** An event in the journal of a run. */
export interface PlanEvent {
  /** The id of the plan or runbook, because an earlier one may have had the same file name. */
  readonly planId: string;
  readonly at: string;
}

/**
 * The progress of a plan or runbook, kept in a directory beside its file. The directory holds the journal, whose lines
 * are synced before the run continues, and the state of each command. Only one run can hold it at a time.
 */
export class PlanJournal<Event extends PlanEvent> {
  readonly directory: string;
  readonly events: Event[];
  /** Distinguishes this run from one that uses a copy of the same file. */
  readonly place: string;
  private readonly lock: DataLock;
  private readonly recorder: StepRecorder<Event>;

  /**
   * @throws {RefusedError} The refusal `inUse`, if another run holds the journal.
   * @throws {UsageError} When the directory cannot be written.
   */
  constructor(
    planFile: string,
    protected readonly planId: string,
    inUse: InUse,
  ) {
    this.directory = runDirectory(planFile);
    try {
      fs.mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      this.place = runPlace(planFile);
      this.lock = lockRunDirectory(this.directory, inUse);
    } catch (cause) {
      throw cause instanceof RefusedError ? cause : notWritable(this.directory, cause);
    }
    try {
      this.recorder = openRecorder(planFile, planId);
    } catch (cause) {
      this.lock.release();
      throw notWritable(this.directory, cause);
    }
    this.events = this.recorder.lines;
  }

  /** @throws {UsageError} When the journal can no longer be written, for example because the disk is full. */
  add(event: Omit<Event, keyof PlanEvent>): void {
    this.recorder.record(this.withPlanId(event));
  }

  /** See {@link StepRecorder.replace}. */
  replace(events: readonly Event[]): void {
    this.recorder.replace(events);
  }

  /** See {@link StepRecorder.recordFailure}. */
  addFailure(event: Omit<Event, keyof PlanEvent>): void {
    this.recorder.recordFailure(this.withPlanId(event));
  }

  close(): void {
    this.recorder.close();
    this.lock.release();
  }

  private withPlanId(event: Omit<Event, keyof PlanEvent>): Unstamped<Event> {
    return { planId: this.planId, ...event } as unknown as Unstamped<Event>;
  }
}

/** Without its journal a copy of the plan would do everything again. */
function notWritable(directory: string, cause: unknown): UsageError {
  const journal = fs.statSync(path.join(directory, JOURNAL), { throwIfNoEntry: false });
  return unwritableError(
    directory,
    cause,
    journal === undefined || journal.size === 0
      ? 'The journal is stored beside the plan: copy the plan to a writable directory'
      : 'Make room there and run it again. To continue elsewhere, copy this directory with the plan, because it records what is done',
  );
}

/** The `place` that a run of this plan has, or will have. It creates nothing. */
export function runPlace(planFile: string): string {
  const directory = runDirectory(planFile);
  const real = pathExists(directory)
    ? fs.realpathSync(directory)
    : path.join(fs.realpathSync(path.dirname(directory)), path.basename(directory));
  return `${thisHost.host}:${real}`;
}

/** Checks that a run could keep its journal, and creates nothing. @throws {UsageError} */
export function checkJournalPlace(planFile: string): void {
  const directory = runDirectory(planFile);
  try {
    fs.accessSync(pathExists(directory) ? directory : path.dirname(directory), fs.constants.W_OK);
  } catch (cause) {
    throw notWritable(directory, cause);
  }
}

/** Returns the events of this plan, which are none if it was never run. */
export function readPlanEvents<Event extends PlanEvent>(planFile: string, planId: string): Event[] {
  return pathExists(path.join(runDirectory(planFile), JOURNAL)) ? openRecorder<Event>(planFile, planId).lines : [];
}

function openRecorder<Event extends PlanEvent>(planFile: string, planId: string): StepRecorder<Event> {
  const directory = runDirectory(planFile);
  return StepRecorder.open(path.join(directory, JOURNAL), {
    parse: (value) => (isRecord(value) && value['planId'] === planId ? (value as unknown as Event) : null),
    // Other plans may have used the file, and earlier versions left empty and unfinished lines in the middle of it.
    otherLines: 'skip',
    unwritable: (cause) => notWritable(directory, cause),
  });
}

function runDirectory(planFile: string): string {
  return `${planFile}.run`;
}
