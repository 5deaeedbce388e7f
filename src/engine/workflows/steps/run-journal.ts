import fs from 'node:fs';
import path from 'node:path';
import { RefusedError, UsageError } from '../../errors.ts';
import { syncDirectory } from '../../system/new-file.ts';
import { isRecord } from '../../model/is-record.ts';
import { DataLock } from '../../raft/adapters/data-lock.ts';
import { thisHost } from '../../raft/adapters/host-facts.ts';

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
  private readonly fd: number;

  /**
   * @param inUse The refusal when another run holds it; is told who.
   * @throws {RefusedError} That one. @throws {UsageError} When the place cannot be written.
   */
  constructor(
    planFile: string,
    protected readonly planId: string,
    inUse: (holder: string) => RefusedError,
  ) {
    this.directory = directoryOf(planFile);
    try {
      fs.mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      this.place = `${thisHost.host}:${fs.realpathSync(this.directory)}`;
      this.lock = DataLock.take(this.directory);
      this.events = readRunEvents(planFile, planId);
      this.fd = fs.openSync(path.join(this.directory, 'journal.ndjson'), 'a', 0o600);
      // Behind a line that was cut off a new one would be lost with it.
      if (fs.fstatSync(this.fd).size > 0) fs.writeSync(this.fd, '\n');
      syncDirectory(this.directory);
    } catch (cause) {
      if (cause instanceof RefusedError) throw inUse(cause.reason);
      throw notWritable(this.directory, cause);
    }
  }

  /** @throws {UsageError} When the place cannot be written any more: the disk is full, for one. */
  add(event: Omit<Event, keyof RunEvent>): void {
    const line = { at: new Date().toISOString(), planId: this.planId, ...event } as unknown as Event;
    try {
      fs.writeSync(this.fd, `${JSON.stringify(line)}\n`);
      fs.fsyncSync(this.fd);
    } catch (cause) {
      throw notWritable(this.directory, cause);
    }
    this.events.push(line);
  }

  close(): void {
    fs.closeSync(this.fd);
    this.lock.release();
  }
}

/** Without its journal a copy of the plan would do everything again. */
function notWritable(directory: string, cause: unknown): UsageError {
  const journal = fs.statSync(path.join(directory, 'journal.ndjson'), { throwIfNoEntry: false });
  return new UsageError(
    `${directory} cannot be written: ${(cause as NodeJS.ErrnoException).code ?? String(cause)}`,
    journal === undefined || journal.size === 0
      ? 'The journal lies beside the plan: copy the plan to a writable directory'
      : 'Make room there and run it again. To go on elsewhere, copy this directory with the plan: it says what is done',
    { cause },
  );
}

/** What is in the journal of this plan; nothing where it was never run. */
export function readRunEvents<Event extends RunEvent>(planFile: string, planId: string): Event[] {
  const file = path.join(directoryOf(planFile), 'journal.ndjson');
  if (!fs.existsSync(file)) return [];
  // The last line may have been cut off by a crash.
  return fs
    .readFileSync(file, 'utf8')
    .split('\n')
    .flatMap((line) => {
      try {
        const event: unknown = JSON.parse(line);
        return isRecord(event) && event['planId'] === planId ? [event as unknown as Event] : [];
      } catch {
        return [];
      }
    });
}

function directoryOf(planFile: string): string {
  return `${planFile}.run`;
}
