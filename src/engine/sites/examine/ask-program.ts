import { shellScript } from '../../system/shell-script.ts';
import type { Host, HostResult } from '../host.ts';

export interface Asking {
  /** Null for root. */
  readonly user: string | null;
  readonly seconds: number;
  /** Whether the program may be a script. Even then, a shell script that ignores its arguments is not run. */
  readonly runsScripts: boolean;
}

/** Runs a server's program with arguments that only make it print something. A failure is in the result. */
export function askProgram(
  host: Host,
  words: readonly string[],
  { user, seconds, runsScripts }: Asking,
): Promise<HostResult> {
  const args = [user ?? '', String(seconds), runsScripts ? 'any' : 'binary', ...words];
  return host.run(shellScript('sites/examine/shell/ask-program.sh'), args);
}
