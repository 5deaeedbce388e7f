// Stand-ins for the clocks, the timers and the process. The bundle puts them in the place of the globals.
import { current } from '../current.ts';
import type { Timer } from '../scheduler.ts';

const EPOCH_MS = globalThis.Date.UTC(2030, 0, 1);

export class Date extends globalThis.Date {
  constructor(time: string | number = Date.now()) {
    super(time);
  }

  static override now(): number {
    return EPOCH_MS + Math.floor(current.scheduler.nowMs);
  }
}

export const performance = { now: (): number => current.scheduler.nowMs };

export function setTimeout(fire: (...args: unknown[]) => void, ms = 0, ...args: unknown[]): Timer {
  return current.scheduler.after(ms, () => fire(...args));
}

export function setInterval(fire: () => void, ms: number): Timer {
  return current.scheduler.after(ms, fire, current.scheduler.running, ms);
}

export function setImmediate(fire: () => void): Timer {
  return current.scheduler.after(0, fire);
}

export function clearTimeout(timer: Timer | undefined): void {
  if (timer !== undefined) timer.isCleared = true;
}

export const clearInterval = clearTimeout;

export const process = {
  get pid(): number {
    return current.scheduler.running?.pid ?? 1;
  },
  get env() {
    return current.scheduler.running?.env ?? {};
  },
  argv: [],
  platform: 'linux',
  stdout: {},
  stderr: {},
  getuid: () => 1000,
  cwd: () => globalThis.process.cwd(),
  /** An operator runs one command at a time, so any other process on the same laptop has ended. */
  kill(): never {
    throw Object.assign(new Error('no such process'), { code: 'ESRCH' });
  },
};
