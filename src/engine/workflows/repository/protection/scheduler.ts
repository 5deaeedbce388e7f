import { isDeepStrictEqual } from 'node:util';
import { InspectorError } from '../../../errors.ts';
import { unlessFailed } from '../../../live/failures.ts';
import type { PinnedStore } from '../pinned-store.ts';
import { lastSuccessMs, readTask, type TaskName, type TaskRecord, type TaskResult, writeTask } from './tasks.ts';
import { explainFullDisk } from '../../../system/full-disk.ts';

/** The results are read again this often, because another process may have done a task. */
const LOOK_MS = 60_000;
const MAX_RETRY_MS = 6 * 3_600_000;
/** A standby leaves a task to the active shipper for this long. */
const STANDBY_MS = 30 * 60_000;

export interface Task {
  readonly name: TaskName;
  readonly everyMs: number;
  /** The pause after a first failure. It doubles with each further one. */
  readonly retryMs: number;
  readonly isOnlyBackup?: boolean;
  /** When its work was last done, if the repository shows that better than its record does. */
  readonly findLastMs?: () => Promise<number>;
  /** Set if its results are in the history, to which others add too. Its own record then only repeats the last one. */
  readonly consult?: (stored: TaskRecord | null, mayWrite: boolean) => Promise<Consultation>;
  run(): Promise<TaskResult>;
}

export interface Consultation {
  readonly last: Omit<TaskRecord, 'everyMs'> | null;
  readonly dueAtMs: number;
}

export interface TaskStatus {
  readonly everyMs: number;
  record: TaskRecord | null;
  /** The failures in a row in this process. */
  failures: number;
  /** By the monotonic clock: when the repository is asked again, and when the pause after a failure ends. */
  lookAt: number;
  retryAt: number;
}

/** The pause after this many failures in a row. */
export function pauseAfter(failures: number, { everyMs, retryMs }: Pick<Task, 'everyMs' | 'retryMs'>): number {
  return Math.min(everyMs, MAX_RETRY_MS, retryMs * 2 ** (failures - 1));
}

/** Runs tasks when the repository says that they are due, so that a restart neither repeats nor skips one. */
export class Scheduler {
  readonly statuses = new Map<TaskName, TaskStatus>();

  /** @param mayRecord Whether the results belong in this repository. */
  constructor(
    private readonly store: PinnedStore,
    private readonly mayRecord: () => boolean,
  ) {}

  /** Makes a task appear in the metrics. */
  announce({ name, everyMs }: Task): TaskStatus {
    const status = this.statuses.get(name) ?? { everyMs, record: null, failures: 0, lookAt: 0, retryAt: 0 };
    this.statuses.set(name, status);
    return status;
  }

  /** Returns null if the task was not due. @throws {InspectorError} If the repository cannot be used. */
  async runIfDue(task: Task, isStandby: boolean, stopped: AbortSignal): Promise<TaskResult | InspectorError | null> {
    const status = this.announce(task);
    if (performance.now() < status.lookAt) return null;
    status.lookAt = performance.now() + Math.min(LOOK_MS, task.everyMs, task.retryMs);
    if (!(await this.isDue(task, status, isStandby))) return null;
    const beganAt = new Date().toISOString();
    const ending = await task.run().catch(toEnding);
    // Being stopped says nothing about the backup.
    if (stopped.aborted) return null;
    const result: TaskResult =
      ending instanceof InspectorError ? { outcome: 'failed', detail: ending.message } : ending;
    status.failures += 1;
    status.lookAt = status.retryAt = performance.now() + pauseAfter(status.failures, task);
    const isDone = result.outcome === 'done';
    if (task.consult !== undefined) await unlessFailed(this.isDue(task, status, isStandby));
    else if (isDone) await this.keep(task, status, result, beganAt);
    else await unlessFailed(this.keep(task, status, result, status.record?.succeededAt ?? null));
    if (!isDone) return ending;
    status.failures = status.lookAt = status.retryAt = 0;
    return result;
  }

  private async isDue(task: Task, status: TaskStatus, isStandby: boolean): Promise<boolean> {
    await this.store.check();
    const stored = await readTask(this.store, task.name);
    if (task.consult === undefined) return this.isDueByRecord(task, status, stored, isStandby);
    const { last, dueAtMs } = await task.consult(stored, !isStandby && this.mayRecord());
    status.record = last && { ...last, everyMs: task.everyMs };
    if (last !== null && !isStandby && !isDeepStrictEqual(stored, status.record))
      await this.keep(task, status, last, last.succeededAt);
    const pauseMs = status.retryAt === 0 ? -Infinity : status.retryAt - performance.now();
    return this.hasCome(task, status, Math.max(dueAtMs - Date.now(), pauseMs), isStandby);
  }

  /** If the time has not come, it plans the next look. */
  private hasCome({ everyMs }: Task, status: TaskStatus, leftMs: number, isStandby: boolean): boolean {
    const graceMs = isStandby ? Math.min(STANDBY_MS, everyMs) : 0;
    if (leftMs + graceMs <= 0 && performance.now() >= graceMs) return true;
    status.lookAt = performance.now() + Math.min(LOOK_MS, leftMs > 0 ? leftMs : graceMs);
    return false;
  }

  private async isDueByRecord(
    task: Task,
    status: TaskStatus,
    record: TaskRecord | null,
    isStandby: boolean,
  ): Promise<boolean> {
    status.record = record;
    const recordedMs = lastSuccessMs(record, Date.now());
    const lastMs = (await task.findLastMs?.()) ?? recordedMs;
    if (this.hasCome(task, status, lastMs + task.everyMs - Date.now(), isStandby)) return true;
    if (isStandby) return false;
    if (record === null || lastMs > Date.parse(record.endedAt) || lastMs - recordedMs > task.everyMs)
      await this.keep(
        task,
        status,
        { outcome: 'done', detail: 'a recent one was already there' },
        new Date(lastMs).toISOString(),
      );
    else if (record.everyMs !== task.everyMs || record.isOnlyBackup !== task.isOnlyBackup)
      await this.keep(task, status, record, record.succeededAt);
    return false;
  }

  private async keep(
    { name, everyMs, isOnlyBackup }: Task,
    status: TaskStatus,
    result: TaskResult,
    succeededAt: string | null,
  ): Promise<void> {
    status.record = { endedAt: new Date().toISOString(), ...result, everyMs, succeededAt, isOnlyBackup };
    // A first start that fails must not leave a repository behind.
    if (this.store.exists && this.mayRecord()) await writeTask(this.store, name, status.record);
  }
}

/** Whatever goes wrong in a task must not end the shipping, which would end again after each restart. */
function toEnding(thrown: unknown): TaskResult | InspectorError {
  const error = explainFullDisk(thrown);
  if (error instanceof InspectorError) return error;
  return { outcome: 'failed', detail: `unexpected failure: ${error instanceof Error ? error.message : String(error)}` };
}
