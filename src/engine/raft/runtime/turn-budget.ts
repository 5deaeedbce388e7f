import type { Clock } from '../ports/clock.ts';

/** Well below a heartbeat, though the caller may work as long again on the answers. */
const TURN_MS = 5;

/** Work that may take only so much of one turn of the event loop; the rest waits for the next, in order. */
export class TurnBudget {
  private spentMs = 0;
  private waiting: (() => void)[] = [];

  constructor(private readonly clock: Clock) {}

  get isSpent(): boolean {
    return this.spentMs >= TURN_MS;
  }

  /** Does it now, and counts its time. */
  spend<T>(work: () => T): T {
    const [wasSpent, startedMs] = [this.isSpent, this.clock.nowMs()];
    try {
      return work();
    } finally {
      this.spentMs += this.clock.nowMs() - startedMs;
      if (this.isSpent && !wasSpent) this.clock.soon(() => this.renew());
    }
  }

  /** Runs it as soon as there is time left. */
  whenLeft(run: () => void): void {
    if (this.isSpent) this.waiting.push(run);
    else run();
  }

  private renew(): void {
    this.spentMs = 0;
    let done = 0;
    while (done < this.waiting.length && !this.isSpent) this.waiting[done++]?.();
    this.waiting = this.waiting.slice(done);
  }
}
