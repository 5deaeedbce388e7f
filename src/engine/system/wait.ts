import { setMaxListeners } from 'node:events';
import { setTimeout } from 'node:timers/promises';

/** A source of time. Tests pass one that runs on virtual time. */
export interface Clock {
  readonly nowMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
}

export const REAL_CLOCK: Clock = { nowMs: () => performance.now(), pause: sleep };

const POLL_MS = 300;

export interface WaitOptions {
  /** The first attempt is made even if this is zero or negative. */
  readonly timeoutMs: number;
  /** The pause between two attempts; 300 ms by default. */
  readonly intervalMs?: number;
  /** If set, the pause doubles after every attempt, up to this value. */
  readonly maxIntervalMs?: number;
  readonly clock?: Clock;
  /**
   * Gives up as soon as another pause would reach the timeout, so that the caller can report its own error before an
   * outer time limit of the same length fires. By default, the last attempt may begin one pause after the timeout.
   */
  readonly endsEarly?: boolean;
  /** Selects the errors after which to try again. Any other error, and an error of the last attempt, is thrown. */
  readonly retryOn?: (error: unknown) => boolean | Promise<boolean>;
}

/** Resolves after `ms`, or as soon as `signal` is aborted. It never rejects. */
export async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  await setTimeout(ms, undefined, { signal }).catch(() => undefined);
}

/**
 * Calls `check` until it returns something other than null or false.
 * @param check Receives the time that is left, in milliseconds and at least 1.
 * @returns The result of `check`, or null after the timeout.
 */
export async function waitUntil<T>(
  check: (leftMs: number) => T | null | false | Promise<T | null | false>,
  {
    timeoutMs,
    intervalMs = POLL_MS,
    maxIntervalMs = intervalMs,
    clock = REAL_CLOCK,
    endsEarly = false,
    retryOn,
  }: WaitOptions,
): Promise<T | null> {
  const endsAt = clock.nowMs() + timeoutMs;
  for (let pauseMs = intervalMs; ; pauseMs = Math.min(2 * pauseMs, maxIntervalMs)) {
    const isOver = (): boolean => clock.nowMs() + (endsEarly ? pauseMs : 0) >= endsAt;
    try {
      const result = await check(Math.max(1, endsAt - clock.nowMs()));
      if (result !== null && result !== false) return result;
      if (isOver()) return null;
    } catch (error) {
      if ((await retryOn?.(error)) !== true || isOver()) throw error;
    }
    await clock.pause(pauseMs);
  }
}

/** Like `waitUntil`, but blocks this process. */
export function waitUntilSync<T>(
  check: () => T | null,
  { timeoutMs, intervalMs = POLL_MS }: Pick<WaitOptions, 'timeoutMs' | 'intervalMs'>,
): T | null {
  const endsAt = performance.now() + timeoutMs;
  for (;;) {
    const result = check();
    if (result !== null || performance.now() >= endsAt) return result;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, intervalMs);
  }
}

/** Calls `attempt` until it succeeds. After the timeout, the error of the last attempt is thrown. */
export async function retry<T>(
  attempt: (leftMs: number) => Promise<T>,
  options: WaitOptions & Required<Pick<WaitOptions, 'retryOn'>>,
): Promise<T> {
  const done = await waitUntil(async (leftMs) => ({ result: await attempt(leftMs) }), options);
  // The check above never returns null, so `waitUntil` either returns its result or throws.
  return (done as { result: T }).result;
}

/** Rejects as soon as the signal is aborted, without waiting for the work. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason as Error);
    // One signal may end the connections to all members.
    setMaxListeners(0, signal);
    signal.addEventListener('abort', giveUp, { once: true });
    if (signal.aborted) giveUp();
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', giveUp));
  });
}
