import fs from 'node:fs';
import os from 'node:os';
import type { HostFacts } from './lock-record.ts';
import { orElse } from './or-else.ts';

/** Linux gives its first namespace of process ids this number. */
const FIRST_PID_SPACE = '4026531836';

/** The facts of this host, from /proc where there is one. */
export const thisHost: HostFacts = {
  host: os.hostname(),
  bootId: readText('/proc/sys/kernel/random/boot_id').trim(),
  pidSpace: readPidSpace(),
  startTicksOf(pid) {
    try {
      process.kill(pid, 0);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ESRCH') return null;
    }
    // Field 22; the second field is the command in parentheses and may hold anything, spaces and parentheses too.
    const text = readText(`/proc/${pid}/stat`);
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
    // A zombie holds nothing: it waits for its parent to read its exit code.
    return fields[0] === 'Z' || fields[0] === 'X' ? null : Number(fields[19] ?? 0) || 0;
  },
};

function readPidSpace(): string | undefined {
  const [space] = /\d+/.exec(orElse(() => fs.readlinkSync('/proc/self/ns/pid'), '')) ?? [];
  return space === FIRST_PID_SPACE ? undefined : space;
}

function readText(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return ''; // no /proc: the process number alone has to do
  }
}
