import fs from 'node:fs';
import type { MemberReport } from '../../model/member-report.ts';

/**
 * Describes the process that has the member's files open, such as `etcd (pid 4711)`. Null if there is none. Use it only
 * for local files, because a pid from another host or from an evidence file means nothing here.
 */
export function describeOpeningProcess({ running }: Pick<MemberReport, 'running'>, proc = '/proc'): string | null {
  if (running === null) return null;
  const { pid } = running;
  if (pid === null) return 'a process that is not visible from here, such as one in another container';
  try {
    return `${fs.readFileSync(`${proc}/${pid}/comm`, 'utf8').trim()} (pid ${pid})`;
  } catch {
    return `pid ${pid}`;
  }
}
