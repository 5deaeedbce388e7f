import { UnreachableError } from '../errors.ts';
import { hasTimeLimit, withinTimeLimit } from '../system/time-limit.ts';

const LEAST_MS = 100;

/**
 * The time that one member gets to answer. It is short, so that a member that is down delays nothing. If no member is
 * that fast and the operator has given `--timeout`, they get the rest of that time, and later requests get as long.
 */
export class Patience {
  constructor(private attemptMs: number) {}

  limit(timeoutMs: number): number {
    return Math.min(timeoutMs, this.attemptMs);
  }

  /** @param askAll Rejects with an `UnreachableError` if no member has answered within the time that it is given. */
  async ask<T>(timeoutMs: number, askAll: (limitMs: number) => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    try {
      return await askAll(this.limit(timeoutMs));
    } catch (error) {
      const againAt = performance.now();
      const leftMs = withinTimeLimit(timeoutMs - (againAt - startedAt));
      const wasSlow = error instanceof UnreachableError && againAt - startedAt >= this.attemptMs * 0.9;
      if (!wasSlow || !hasTimeLimit() || leftMs < LEAST_MS) throw error;
      const answer = await askAll(leftMs);
      this.attemptMs = Math.max(this.attemptMs, 2 * (performance.now() - againAt));
      return answer;
    }
  }
}
