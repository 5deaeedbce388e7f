import { performance } from 'node:perf_hooks';
import type { Timer } from '../ports/clock.ts';

/** A shorter timer is armed at once. */
const LONG_MS = 1000;
/** A long timer is armed within this time, unless it has been cancelled. */
const ARM_AFTER_MS = 100;

let unarmed: LazyTimer[] = [];

/**
 * Runs a function after a delay. Every call has a deadline, and almost none reaches it. With one call at a time, Node
 * would build a list of timers for each and take it down again, so long timers share one until they are a little older.
 */
export function startTimer(delayMs: number, run: () => void): Timer {
  const timer = new LazyTimer(performance.now() + delayMs, run);
  if (!(delayMs >= LONG_MS)) timer.arm(delayMs);
  else if (unarmed.push(timer) === 1) setTimeout(armRemaining, ARM_AFTER_MS);
  return timer;
}

function armRemaining(): void {
  const nowMs = performance.now();
  for (const timer of unarmed) timer.arm(Math.max(0, Math.ceil(timer.dueMs - nowMs)));
  unarmed = [];
}

class LazyTimer implements Timer {
  private armed: NodeJS.Timeout | undefined;

  constructor(
    readonly dueMs: number,
    private run: (() => void) | null,
  ) {}

  arm(delayMs: number): void {
    if (this.run !== null) this.armed = setTimeout(this.run, delayMs);
  }

  cancel(): void {
    this.run = null;
    clearTimeout(this.armed);
  }
}
