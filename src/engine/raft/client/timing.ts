import type { Pace } from './retry.ts';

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
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
  every: (ms, run) => {
    const timer = setInterval(run, ms);
    timer.unref();
    return () => clearInterval(timer);
  },
  soon: (run) => void setImmediate(run),
};
