import { CallError } from '../../model/calls.ts';
import { LIMITS } from '../adapters/grpc/limits.ts';
import { startTimer } from '../adapters/lazy-timer.ts';

/** The clock and the random source, which tests replace. */
export interface Pace {
  /** Monotonic milliseconds. */
  nowMs(): number;
  /** Uniform in [0, 1). */
  random(): number;
  sleep(ms: number): Promise<void>;
}

const BASE_MS = 20;
const CAP_MS = 200;

/** Refusals that are temporary or specific to one member. In all of them nothing was executed, so a retry is safe. */
const RETRYABLE: ReadonlySet<CallError['rule']> = new Set([
  'not-leader',
  'overloaded',
  'transferring',
  'no-commit-in-term',
  'leadership-lost',
  'removed',
  'stopping',
  'unreachable',
  'timeout',
]);
/** How informative a failure is. A member's refusal ranks above a failed connection, and that above a timeout. */
const INFORMATIVENESS: Partial<Record<CallError['rule'], number>> = { timeout: 0, unreachable: 1 };
const ANSWERED = 2;
/** Reads that one member cannot answer and another may. */
const ELSEWHERE: ReadonlySet<CallError['rule']> = new Set(['too-stale', 'behind-token']);

/** Whether a call may be retried. One with an unknown outcome never is, because it could take effect twice. */
export function mayRetry(error: CallError, kind: 'write' | 'read'): boolean {
  return error.outcome === 'failed' && (RETRYABLE.has(error.rule) || (kind === 'read' && ELSEWHERE.has(error.rule)));
}

/**
 * Wait before attempt `attempt` (from 0): full jitter, so that clients that failed together do not come back together.
 */
export function backoffMs(attempt: number, pace: Pace): number {
  return pace.random() * Math.min(CAP_MS, BASE_MS * 2 ** Math.min(attempt, 10));
}

/** The deadline of a call, on the clock of a `Pace`. */
export class Deadline {
  private readonly endMs: number;
  readonly timeoutMs: number;

  /** @throws {CallError} `bad-request`, unless the timeout is a finite number. */
  constructor(
    private readonly pace: Pace,
    timeoutMs: number,
  ) {
    if (!Number.isFinite(timeoutMs))
      throw new CallError('failed', 'bad-request', 'timeoutMs is required, and has to be a finite number');
    this.timeoutMs = Math.min(timeoutMs, LIMITS.timeoutMs);
    this.endMs = pace.nowMs() + this.timeoutMs;
  }

  get remainingMs(): number {
    return Math.max(0, this.endMs - this.pace.nowMs());
  }

  get isOver(): boolean {
    return this.remainingMs < 1;
  }
}

/** What to do after a failed attempt: retry at once on another member, retry after a wait, or give up. */
export type Verdict = 'again-now' | 'again' | 'give-up';

/** Once an attempt of a session's command may have taken effect, no later refusal proves that it did not. */
export function afterDoubtfulCommand(error: CallError): Verdict | null {
  // `too-large` means that the command was applied and its answer cannot be kept or sent, so a retry cannot help.
  return error.rule === 'too-large' || (error.outcome === 'failed' && !mayRetry(error, 'write')) ? 'give-up' : null;
}

/**
 * A leader recognises a repeated change by its id, so its refusal is final, unless it refused before checking the id.
 */
export function afterDoubtfulChange({ outcome, rule }: CallError): Verdict | null {
  if (rule === 'change-pending') return 'again'; // it may be this very one
  const wasNotLookedUp = ['storage-failed', 'wrong-lineage', 'not-authorized', 'old-member'].includes(rule);
  return outcome === 'failed' && wasNotLookedUp ? 'give-up' : null;
}

/** Attempts that follow each other without a wait: a redirect, and one more. */
const MAX_HOPS = 2;
/** An attempt with hardly any time left would time out, and so turn a clear refusal into an unknown outcome. */
const MIN_ATTEMPT_MS = 100;

/**
 * Makes attempts until one succeeds, one fails permanently, or time runs out. Among failures that executed nothing, the
 * most informative one is thrown, since the last attempt may have had no time left.
 * @throws {CallError}
 */
export async function withRetries<T>(
  deadline: Deadline,
  pace: Pace,
  attempt: () => Promise<T>,
  judge: (error: CallError) => Verdict,
): Promise<T> {
  let hops = 0;
  let best: CallError | null = null;
  for (let number = 0; ; number++) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      const verdict = judge(error);
      if (error.outcome === 'failed' && (best === null || informativeness(error) >= informativeness(best)))
        best = error;
      const reported = error.outcome === 'failed' && best !== null ? best : error;
      if (verdict === 'give-up' || deadline.isOver) throw reported;
      hops = verdict === 'again-now' ? hops + 1 : 0;
      const waitMs = verdict === 'again-now' && hops <= MAX_HOPS ? 0 : backoffMs(number, pace);
      const neededMs = error.outcome === 'failed' ? Math.min(MIN_ATTEMPT_MS, deadline.timeoutMs / 10) : 0;
      if (waitMs + neededMs >= deadline.remainingMs) throw reported;
      if (waitMs > 0) await pace.sleep(waitMs);
    }
  }
}

function informativeness(error: CallError): number {
  return INFORMATIVENESS[error.rule] ?? ANSWERED;
}

/** The timers of a client. Each function that starts a timer returns a function that cancels it. */
export interface Timing extends Pace {
  /** Converts a timeout to a gRPC deadline. */
  deadline(ms: number): number;
  after(ms: number, run: () => void): () => void;
  /** Runs repeatedly, without keeping the process alive. */
  every(ms: number, run: () => void): () => void;
  /** Runs after the current turn of the event loop. */
  soon(run: () => void): void;
}

export const realTiming: Timing = {
  nowMs: () => performance.now(),
  random: () => Math.random(),
  sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  deadline: (ms) => Date.now() + ms,
  after: (ms, run) => {
    const timer = startTimer(ms, run);
    return () => timer.cancel();
  },
  every: (ms, run) => {
    const timer = setInterval(run, ms);
    timer.unref();
    return () => clearInterval(timer);
  },
  soon: (run) => void setImmediate(run),
};
