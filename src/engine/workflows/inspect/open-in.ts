import fs from 'node:fs';
import type { MemberReport } from '../../model/member-report.ts';

/**
 * `etcd (pid 4711)` for the process that holds the member's files, null when none does. Only for files of this machine:
 * a pid that another host or an evidence file tells is not one of ours.
 */
export function openIn({ running }: Pick<MemberReport, 'running'>, proc = '/proc'): string | null {
  if (running === null) return null;
  const { pid } = running;
  if (pid === null) return 'a process that is not visible from here, such as one in another container';
  try {
    return `${fs.readFileSync(`${proc}/${pid}/comm`, 'utf8').trim()} (pid ${pid})`;
  } catch {
    return `pid ${pid}`;
  }
}
