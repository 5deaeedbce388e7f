// The periodic tasks of a backup, and their last results in the repository.
import { z } from 'zod';
import { isFuture } from '../history/types.ts';
import type { ObjectStore } from '../object-store.ts';
import { readReplaceable, writeReplaceable } from '../replaceable.ts';

/** In the order in which they run when several are due. */
export const TASKS = ['snapshot', 'prune', 'rehearsal'] as const;
export type TaskName = (typeof TASKS)[number];

/** A task may take this long, or be retried for this long, before it counts as overdue. */
export const GRACE_MS = 3_600_000;

const TASK_RECORD = z.object({
  everyMs: z.number().positive(),
  /** `incomplete` is a rehearsal that lacked something for its proof. */
  outcome: z.enum(['done', 'failed', 'incomplete']),
  detail: z.string(),
  endedAt: z.iso.datetime(),
  succeededAt: z.iso.datetime().nullable(),
  /** Set if no log is shipped between the snapshots. */
  isOnlyBackup: z.boolean().optional(),
  /** Set if it has failed because an object is damaged, which a listing may not show. */
  foundDamage: z.boolean().optional(),
  /** Set if the result only repeats what the history says. Versions up to 0.4.0 recorded a rehearsal nowhere else. */
  isInHistory: z.boolean().optional(),
});

export type TaskRecord = z.output<typeof TASK_RECORD>;
export type TaskResult = Pick<TaskRecord, 'outcome' | 'detail' | 'foundDamage'>;
export type TaskRecords = Record<TaskName, TaskRecord | null>;

export function readTask(store: ObjectStore, task: TaskName): Promise<TaskRecord | null> {
  return readReplaceable(store, { name: `tasks/${task}.json`, schema: TASK_RECORD });
}

export function writeTask(store: ObjectStore, task: TaskName, record: TaskRecord): Promise<void> {
  return writeReplaceable(store, { name: `tasks/${task}.json`, schema: TASK_RECORD }, record);
}

export async function readTasks(store: ObjectStore): Promise<TaskRecords> {
  const [snapshot = null, prune = null, rehearsal = null] = await Promise.all(
    TASKS.map((task) => readTask(store, task)),
  );
  return { snapshot, prune, rehearsal };
}

/** 0 if it has never succeeded. A time from a wrong clock must not put the task off. */
export function lastSuccessMs(record: TaskRecord | null, nowMs: number): number {
  const atMs = record?.succeededAt == null ? 0 : Date.parse(record.succeededAt);
  return isFuture(atMs, nowMs) ? 0 : atMs;
}

export function isOverdue(record: TaskRecord, nowMs: number): boolean {
  return nowMs - lastSuccessMs(record, nowMs) > record.everyMs + GRACE_MS;
}
