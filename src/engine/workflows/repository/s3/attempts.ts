import { type Clock, REAL_CLOCK, retry } from '../../../system/wait.ts';
import { Failure } from './failure.ts';
import type { Settings } from './settings.ts';

const FIRST_PAUSE_MS = 500;
const MAX_PAUSE_MS = 20_000;

/**
 * Repeats `attempt` after a transient failure. Each pause is a random part of a limit that doubles, so that clients
 * which failed together do not return together.
 */
export function withAttempts<T>(
  { maxAttempts, maxSilentAttempts }: Pick<Settings, 'maxAttempts' | 'maxSilentAttempts'>,
  attempt: () => Promise<T>,
  clock: Clock = REAL_CLOCK,
): Promise<T> {
  let [failed, silent] = [0, 0];
  return retry(attempt, {
    timeoutMs: Infinity,
    intervalMs: FIRST_PAUSE_MS,
    maxIntervalMs: MAX_PAUSE_MS,
    clock: { ...clock, pause: (limitMs) => clock.pause(Math.random() * limitMs) },
    retryOn: (error) => {
      if (!(error instanceof Failure) || !error.facts.isTransient) return false;
      return ++failed < maxAttempts && (!error.facts.isSilent || ++silent < maxSilentAttempts);
    },
  });
}
