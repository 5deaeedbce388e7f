// How the process of a server has ended, as its supervisor has recorded it. A process that is killed logs nothing.
import { showSize } from './measure-words.ts';

export interface ProcessEnd {
  /** Null if the supervisor shows only the signal. */
  readonly exitCode: number | null;
  /** Its name, such as `SIGKILL`. Null if the process has ended by itself. */
  readonly signal: string | null;
  /** Set if the supervisor knows that the kernel has killed it for lack of memory. It may not know. */
  readonly isOutOfMemory: boolean;
  /** Null if it has none of its own. */
  readonly memoryLimitBytes: number | null;
  /** Set if it was measured. */
  readonly databaseBytes?: number | undefined;
}

/** Containers and shells report a signal as an exit code above this. */
const SIGNAL_BASE = 128;
/** The numbers of Linux, which some signals do not have on the operator's machine. */
const SIGNALS: Readonly<Record<number, string>> = {
  1: 'SIGHUP',
  2: 'SIGINT',
  3: 'SIGQUIT',
  4: 'SIGILL',
  6: 'SIGABRT',
  7: 'SIGBUS',
  9: 'SIGKILL',
  11: 'SIGSEGV',
  13: 'SIGPIPE',
  15: 'SIGTERM',
  31: 'SIGSYS',
};
/** A server is asked to stop with these. */
const REQUESTS = ['SIGTERM', 'SIGINT'];

export function nameSignal(number: number): string {
  return SIGNALS[number] ?? `signal ${number}`;
}

export function signalOfExitCode(exitCode: number): string | null {
  return SIGNALS[exitCode - SIGNAL_BASE] ?? null;
}

/** Whether it has ended without having been asked to, and without a chance to say why. */
export function wasKilled(end: ProcessEnd | null | undefined): end is ProcessEnd {
  return end != null && (end.isOutOfMemory || (end.signal !== null && !REQUESTS.includes(end.signal)));
}

/** Whether a lack of memory has ended it, or may have. */
export function mayLackMemory({ isOutOfMemory, signal }: ProcessEnd): boolean {
  return isOutOfMemory || signal === 'SIGKILL';
}

/** Part of a sentence about the server. */
export function describeEnd(end: ProcessEnd): string {
  const { exitCode, signal, isOutOfMemory, memoryLimitBytes: limit, databaseBytes } = end;
  const code = exitCode === null ? '' : ` (exit code ${exitCode})`;
  if (signal === null && !isOutOfMemory) return `it ended with exit code ${exitCode}`;
  if (!mayLackMemory(end)) return `it was ended by ${signal}${code}`;
  const how = isOutOfMemory
    ? `the kernel killed it for lack of memory${code}`
    : `it was killed with SIGKILL${code}, as happens when memory runs out or a stop takes too long`;
  const room = limit === null ? 'it has no memory limit of its own' : `its memory limit is ${showSize(limit)}`;
  return `${how}; ${room}${databaseBytes === undefined ? '' : `, and its database has ${showSize(databaseBytes)}`}`;
}
