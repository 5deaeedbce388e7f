import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { setMaxListeners } from 'node:events';
import type { HostResult } from '../host.ts';
import { discard } from '../idle-shells.ts';
import { runScript, type ScriptCall, tookTooLong, type Unfinished, YIELDED } from '../script.ts';
import { lacksPassword } from './ssh-faults.ts';
import { type Login, sudoPasswords } from '../sudo-password.ts';
import { openSudoShell } from './sudo-shell.ts';

/** With `isToBeRepeated`, the script has not started, and the next attempt takes another way through sudo. */
export type SessionEnd = HostResult | (Unfinished & { readonly isToBeRepeated?: true });

type Start = () => ChildProcessWithoutNullStreams;

/**
 * Runs the first script of each new session of one host as root: with `sudo -n`, or with the password. Some versions of
 * sudo count a `sudo -n` that needs a password as a failed login, so it is neither repeated nor tried in parallel there.
 */
export class SudoSessions {
  private state: 'unknown' | 'needs-no-password' | 'needs-password' = 'unknown';
  /** Settles when the `sudo -n` that is under way has shown the state, or has failed to. */
  private first: Promise<void> | null = null;

  constructor(private readonly login: Login) {}

  /** @param start Opens a session that leads to `LINE_RUNNER`. */
  async run(start: Start, call: ScriptCall): Promise<SessionEnd> {
    const passwords = sudoPasswords();
    const isOffered = await this.awaitFor(passwords.isOfferedTo(this.login.destination), call.signal);
    if (isOffered) return this.runWithPassword(start, call);
    if (this.state !== 'needs-password') return this.runWithoutPassword(start, call);
    await this.awaitFor(passwords.prepare(this.login), call.signal);
    return this.runWithPassword(start, call);
  }

  private async runWithoutPassword(start: Start, call: ScriptCall): Promise<SessionEnd> {
    const earlier = this.first;
    let settle = (): void => undefined;
    if (earlier === null && this.state === 'unknown')
      this.first = new Promise((resolve) => {
        settle = (): void => {
          settle = (): void => undefined;
          this.first = null;
          resolve();
        };
      });
    const onStart = (): void => {
      if (this.state === 'unknown') this.state = 'needs-no-password';
      settle();
    };
    try {
      const end = await runScript(this.login.name, start, { ...call, onStart, mayYield: earlier !== null });
      if ('code' in end) return end;
      if (lacksPassword(end)) this.state = 'needs-password';
      else if (earlier !== null && end.reached === 'shell' && end.exitCode === YIELDED)
        await this.awaitFor(earlier, call.signal);
      else return end;
      return { ...end, isToBeRepeated: true };
    } finally {
      settle();
    }
  }

  /** A call that gives up does not end the attempt, so that a refusal of the password is never missed. */
  private async runWithPassword(start: Start, call: ScriptCall): Promise<SessionEnd> {
    const { name } = this.login;
    const opening = sudoPasswords().use(this.login, (take) => openSudoShell(name, start, take, call.startMs));
    try {
      const outcome = await this.awaitFor(opening, call.signal, call.timeoutMs);
      if (outcome.kind === 'opened') return await runScript(name, () => outcome.shell, { ...call, isElevated: true });
      call.output?.end();
      return outcome.end;
    } catch (error) {
      opening.then(
        (outcome) => outcome.kind === 'opened' && discard(outcome.shell),
        () => undefined,
      );
      throw error;
    }
  }

  /** Waits for work that goes on even if the call gives up. */
  private awaitFor<T>(work: Promise<T>, signal: AbortSignal | undefined, timeoutMs?: number): Promise<T> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => reject(signal?.reason);
      const onLate = (ms: number): void => reject(tookTooLong(this.login.name, ms));
      const timer = timeoutMs === undefined ? undefined : setTimeout(onLate, timeoutMs, timeoutMs);
      if (signal !== undefined) setMaxListeners(0, signal);
      if (signal?.aborted === true) onAbort();
      signal?.addEventListener('abort', onAbort);
      void work.then(resolve, reject).finally(() => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
      });
    });
  }
}
