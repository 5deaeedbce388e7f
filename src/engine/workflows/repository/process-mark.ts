// Recognises a process of this machine that has ended.
import { z } from 'zod';
import { readProcFile, tryReadLink } from '../../system/proc.ts';

export const PROCESS_MARK = z.object({
  pid: z.int(),
  /** Identifies the boot and the container in which `pid` is valid. */
  pidSpace: z.string().nullable(),
});

type ProcessMark = z.output<typeof PROCESS_MARK>;

let ownPidSpace: string | null | undefined;

export function markThisProcess(): ProcessMark {
  if (ownPidSpace === undefined) {
    const [boot, namespace] = [readProcFile('/proc/sys/kernel/random/boot_id'), tryReadLink('/proc/self/ns/pid')];
    ownPidSpace = boot === null || namespace === null ? null : `${boot.trim()} ${namespace}`;
  }
  return { pid: process.pid, pidSpace: ownPidSpace };
}

/** False if that cannot be seen from here. */
export function isGone({ pid, pidSpace }: ProcessMark): boolean {
  if (pidSpace === null || pidSpace !== markThisProcess().pidSpace || pid === process.pid) return false;
  return !readProcFile('/proc', String(pid), 'cmdline');
}
