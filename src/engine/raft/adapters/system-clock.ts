import { randomBytes } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Clock, Rng } from '../ports/clock.ts';
import { startTimer } from './lazy-timer.ts';

/** The clocks of this machine: a monotonic one that decides, and the wall clock for people. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallClockMs: () => Date.now(),
  after: startTimer,
  soon(run) {
    setImmediate(run);
  },
};

/** A random source that differs between members. */
export const systemRng: Rng = {
  nextU32: () => randomBytes(4).readUInt32LE(0),
};
