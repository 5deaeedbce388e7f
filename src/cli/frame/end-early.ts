import { DeclinedError, type ExitCode, UnreachableError } from '../../engine/errors.ts';
import { presentFailure, toFailure } from './failure.ts';
import { manner } from './output-options.ts';
import { isTerminal, writeError } from './output.ts';

/**
 * Reports a run that was interrupted, timed out or crashed. If `hasWritten` is set, part of the answer is already on
 * stdout and no envelope is printed.
 */
export async function endEarly(
  reason: 'interrupt' | 'timeout' | 'crash',
  command: string,
  hasWritten: boolean,
  error?: Error,
): Promise<ExitCode> {
  const thrown = {
    interrupt: () => new DeclinedError("interrupted; no member's data was changed", ''),
    timeout: () =>
      new UnreachableError("timed out (--timeout); no member's data was changed", 'Allow more time: --timeout 10m'),
    crash: () => error ?? new Error('the reading thread ended'),
  }[reason]();
  if (isTerminal(2)) writeError('\r\u001b[K');
  return presentFailure(
    toFailure(thrown, command),
    { command, version: VERSION, startedAt: new Date(Date.now() - process.uptime() * 1000) },
    hasWritten ? { ...manner(), format: 'table' } : manner(),
  );
}

/** Filled in by the build. */
declare const __RAFT_INSPECTOR_VERSION__: string | undefined;
const VERSION = typeof __RAFT_INSPECTOR_VERSION__ === 'string' ? __RAFT_INSPECTOR_VERSION__ : 'unknown';
