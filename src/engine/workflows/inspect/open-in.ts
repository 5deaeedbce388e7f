import type { MemberReport } from '../../model/member-report.ts';
import { readProcessName } from '../../system/proc.ts';

/**
 * Describes the process that has the member's files open, such as `etcd (pid 4711)`. Null if there is none. Use it only
 * for local files, because a pid from another host or from an evidence file means nothing here.
 */
export function describeOpeningProcess({ running }: Pick<MemberReport, 'running'>, proc = '/proc'): string | null {
  if (running === null) return null;
  const { pid } = running;
  if (pid === null) return 'a process that is not visible from here, such as one in another container';
  const name = readProcessName(pid, proc);
  return name === null ? `pid ${pid}` : `${name} (pid ${pid})`;
}
