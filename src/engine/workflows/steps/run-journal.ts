import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import { AppendLog } from '../../system/append-log.ts';
import { REAL_FILES } from '../../system/file-ops.ts';
import { isRecord } from '../../model/is-record.ts';
import { DataLock } from '../../raft/adapters/data-lock.ts';
import { thisHost } from '../../raft/adapters/host-facts.ts';

const JOURNAL = 'journal.ndjson';

/** One thing that happened in a run. */
export interface RunEvent {
  /** The plan or runbook it belongs to: another one may have had the same file name. */
  readonly planId: string;
  readonly at: string;
}

/**
 * What became so far of a file that is run: a directory beside it with a journal, each line durable before the run goes
 * on, and what each command left behind. One run at a time holds it.
 */
export class RunJournal<Event extends RunEvent> {
  readonly directory: string;
  readonly events: Event[];
  /** What tells this run from one with a copy of the same file. */
  readonly place: string;
  private readonly lock: DataLock;
  private readonly log: AppendLog<Event>;

  /**
   * @param inUse The refusal when another run holds it; is told who.
   * @throws {RefusedError} That one. @throws {UsageError} When the place cannot be written.
   */
  constructor(
    planFile: string,
    protected readonly planId: string,
    inUse: (holder: string) => RefusedError,
  ) {
    this.directory = runDirectory(planFile);
    try {
      fs.mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      this.place = `${thisHost.host}:${fs.realpathSync(this.directory)}`;
      this.lock = DataLock.take(this.directory);
      this.log = readLog(planFile, planId);
      this.events = this.log.lines;
    } catch (cause) {
      if (cause instanceof RefusedError) throw inUse(cause.reason);
      throw notWritable(this.directory, cause);
    }
  }

  /** @throws {UsageError} When the place cannot be written any more: the disk is full, for one. */
  add(event: Omit<Event, keyof RunEvent>): void {
    const line = { at: new Date().toISOString(), planId: this.planId, ...event } as unknown as Event;
    try {
      this.log.append(line);
    } catch (cause) {
      throw notWritable(this.directory, cause);
    }
  }

  close(): void {
    this.log.close();
    this.lock.release();
  }
}

/** Without its journal a copy of the plan would do everything again. */
function notWritable(directory: string, cause: unknown): UsageError {
  const journal = fs.statSync(path.join(directory, JOURNAL), { throwIfNoEntry: false });
  return new UsageError(
    `${directory} cannot be written: ${(cause as NodeJS.ErrnoException).code ?? String(cause)}`,
    journal === undefined || journal.size === 0
      ? 'The journal lies beside the plan: copy the plan to a writable directory'
      : 'Make room there and run it again. To go on elsewhere, copy this directory with the plan: it says what is done',
    { cause },
  );
}

/** Returns the events of this plan, which are none if it was never run. */
export function readRunEvents<Event extends RunEvent>(planFile: string, planId: string): Event[] {
  return fs.existsSync(path.join(runDirectory(planFile), JOURNAL)) ? readLog<Event>(planFile, planId).lines : [];
}

/** Skips lines that are not JSON, because earlier versions left empty and unfinished lines in the middle of the file. */
function readLog<Event extends RunEvent>(planFile: string, planId: string): AppendLog<Event> {
  return AppendLog.read(REAL_FILES, path.join(runDirectory(planFile), JOURNAL), (value) =>
    isRecord(value) && value['planId'] === planId ? (value as unknown as Event) : null,
  );
}

function runDirectory(planFile: string): string {
  return `${planFile}.run`;
}
