/** The number of callers answered per turn of the event loop, so that heartbeats get through in between. */
const WAKES_A_TURN = 64;

/** The callers that wait for a change, by the mark of the rows that they watch. */
export class LongPolls {
  private readonly waiting = new Map<string, Set<() => void>>();
  private readonly due: (() => void)[] = [];

  /** Notices changes from now on; `within` waits for one, and `interrupt` ends that wait. */
  expect(mark: string): { within(ms: number, signal: AbortSignal): Promise<void>; interrupt(): void; forget(): void } {
    let wake = (): void => undefined;
    const changed = new Promise<void>((resolve) => (wake = resolve));
    const waiting = this.waiting.get(mark) ?? new Set();
    this.waiting.set(mark, waiting.add(wake));
    return {
      within: async (ms, signal) => {
        const timer = setTimeout(() => this.queue(wake), ms);
        signal.addEventListener('abort', wake, { once: true });
        await changed;
        clearTimeout(timer);
        signal.removeEventListener('abort', wake);
      },
      interrupt: () => this.queue(wake),
      forget: () => {
        waiting.delete(wake);
        if (waiting.size === 0 && this.waiting.get(mark) === waiting) this.waiting.delete(mark);
      },
    };
  }

  wake(mark: string): void {
    for (const wake of this.waiting.get(mark) ?? []) this.queue(wake);
    this.waiting.delete(mark);
  }

  wakeAll(): void {
    for (const mark of this.waiting.keys()) this.wake(mark);
  }

  private queue(wake: () => void): void {
    if (this.due.push(wake) === 1) setImmediate(() => this.turn());
  }

  private turn(): void {
    for (const wake of this.due.splice(0, WAKES_A_TURN)) wake();
    if (this.due.length > 0) setImmediate(() => this.turn());
  }
}
