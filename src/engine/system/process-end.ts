// The one answer to whether a process has ended. Whatever cannot be seen from here counts as not ended.
import { hash } from 'node:crypto';
import { thisHost } from './this-host.ts';

/** Linux gives its first namespace of process ids this number. */
const FIRST_PID_SPACE = '4026531836';

/** What has been recorded about a process. Without `host`, the caller has made sure that it ran in `thisPlace`. */
export interface RecordedProcess {
  readonly pid: number;
  /** In clock ticks since boot, or 0 if unknown. Without it, a process that has got the same id counts as this one. */
  readonly startTicks?: number;
  readonly host?: string;
  /** Empty if unknown. */
  readonly bootId?: string;
}

/** Returns `ended` only if that is certain, and `elsewhere` if the id belongs to another machine or container. */
export function processStanding(recorded: RecordedProcess, facts = thisHost): 'running' | 'ended' | 'elsewhere' {
  const { pid, startTicks = 0, host = facts.host, bootId = '' } = recorded;
  // Containers on one machine share the boot id but not the host name.
  if (host !== facts.host) return 'elsewhere';
  if (bootId !== '' && facts.bootId !== '' && bootId !== facts.bootId) return 'ended';
  const ticks = facts.startTicksOf(pid);
  return ticks === null || (startTicks !== 0 && ticks !== 0 && ticks !== startTicks) ? 'ended' : 'running';
}

export function hasProcessEnded(recorded: RecordedProcess): boolean {
  return processStanding(recorded) === 'ended';
}

/** Names where the process ids of this process are valid: the host, and in a container its namespace too. */
export function thisPlace(): string {
  const { host, pidSpace = FIRST_PID_SPACE } = thisHost;
  return pidSpace === FIRST_PID_SPACE ? host : `${host}/${pidSpace}`;
}

/** `thisPlace` in six hexadecimal digits, for the name of a file. */
export function thisPlaceDigest(): string {
  return hash('sha256', thisPlace()).slice(0, 6);
}
