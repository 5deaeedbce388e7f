import fs from 'node:fs';
import os from 'node:os';
import { orElse } from './or-else.ts';

/** Facts about this host and its processes. */
export interface HostFacts {
  readonly host: string;
  /** Empty if the system has none. */
  readonly bootId: string;
  /** The number of the namespace in which process ids are valid, if the system tells it. */
  readonly pidSpace?: string | undefined;
  /** Start of a running process in clock ticks; 0 where unknown; null when no such process runs. */
  startTicksOf(pid: number): number | null;
}

/** False also if /proc belongs to another namespace, where the same ids stand for other processes. */
const hasOwnProc = orElse(() => fs.readlinkSync('/proc/self'), '') === String(process.pid);

/** The facts of this host, from /proc where there is one. */
export const thisHost: HostFacts = {
  host: os.hostname(),
  bootId: readText('/proc/sys/kernel/random/boot_id').trim(),
  pidSpace: /\d+/.exec(orElse(() => fs.readlinkSync('/proc/self/ns/pid'), ''))?.[0],
  startTicksOf(pid) {
    try {
      process.kill(pid, 0);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ESRCH') return null;
    }
    // Field 22; the second field is the command in parentheses and may hold anything, spaces and parentheses too.
    const text = hasOwnProc ? readText(`/proc/${pid}/stat`) : '';
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    // A zombie holds nothing: it waits for its parent to read its exit code.
    return fields[0] === 'Z' || fields[0] === 'X' ? null : Number(fields[19] ?? 0) || 0;
  },
};

function readText(file: string): string {
  return orElse(() => fs.readFileSync(file, 'utf8'), '');
}
