import fs from 'node:fs';
import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { DataLock } from '../../system/data-lock.ts';
import { LOCK_FILE } from '../../system/lock-record.ts';
import { hasProcessEnded } from '../../system/process-end.ts';

/** The refusal that a second run gets. The holder of the lock is added to its reason. */
export type InUse = Pick<RefusedError, 'rule' | 'reason' | 'hint'>;

/** Allows one run at a time in the directory of a journal. @throws {RefusedError} The refusal `inUse`. */
export function lockRunDirectory(directory: string, inUse: InUse): DataLock {
  try {
    const lock = DataLock.take(directory);
    removeOrphans(directory);
    return lock;
  } catch (cause) {
    if (!(cause instanceof RefusedError)) throw cause;
    throw new RefusedError(inUse.rule, `${inUse.reason} (${cause.reason})`, inUse.hint, { cause });
  }
}

/** Removes the temporary lock files of runs that were killed before they linked them into place. */
function removeOrphans(directory: string): void {
  for (const name of fs.readdirSync(directory)) {
    const pid = new RegExp(`^${LOCK_FILE}(?:\\.stale)?\\.(\\d+)$`).exec(name)?.[1];
    if (pid !== undefined && hasProcessEnded({ pid: Number(pid) }))
      fs.rmSync(path.join(directory, name), { force: true });
  }
}
