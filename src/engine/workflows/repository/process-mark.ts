// How a lease, an attempt or a scratch directory names its process.
import { z } from 'zod';
import { hasProcessEnded } from '../../system/process-end.ts';
import { thisHost } from '../../system/this-host.ts';

export const PROCESS_MARK = z.object({
  pid: z.int(),
  /** Identifies the boot and the container in which `pid` is valid. */
  pidSpace: z.string().nullable(),
});

type ProcessMark = z.output<typeof PROCESS_MARK>;

export function markThisProcess(): ProcessMark {
  const { bootId, pidSpace } = thisHost;
  return { pid: process.pid, pidSpace: bootId === '' || pidSpace === undefined ? null : `${bootId} pid:[${pidSpace}]` };
}

/** False if that cannot be seen from here. */
export function isGone({ pid, pidSpace }: ProcessMark): boolean {
  return pidSpace !== null && pidSpace === markThisProcess().pidSpace && hasProcessEnded({ pid });
}
