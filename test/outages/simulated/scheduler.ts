// Runs the commands of several operators in one process, on virtual time. It fires one timer, and lets every promise
// settle that follows from it before it fires the next. So it always knows whose code runs, and a seed replays exactly.

/** An operator's machine. */
export class Laptop {
  /** By absolute path. Null is a directory. */
  readonly files = new Map<string, { bytes: Buffer } | null>();

  constructor(readonly user: string) {}
}

export class Process {
  readonly env: Record<string, string | undefined> = {};
  /** Once this is false, none of its timers fires, and so none of its promises settles. */
  isAlive = true;
  /** While it sleeps, its timers wait here. */
  sleep: { readonly sinceMs: number; readonly timers: Timer[] } | null = null;
  wokeAtMs = -Infinity;

  constructor(
    readonly pid: number,
    readonly laptop: Laptop,
  ) {}
}

export class Timer {
  isCleared = false;
  /** Set for a request that has left its laptop. */
  isSent = false;

  constructor(
    public atMs: number,
    readonly owner: Process | null,
    readonly fire: () => void,
    readonly everyMs: number | null,
  ) {}

  unref(): this {
    return this;
  }
}

const LEAST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 60_000;
const DAY_MS = 86_400_000;

export class Scheduler {
  nowMs = 0;
  /** Null while the simulator's own code runs. */
  running: Process | null = null;
  private changedAtMs = 0;
  /** The next one is last. */
  private readonly timers: Timer[] = [];
  private isOver = false;

  after(ms: number, fire: () => void, owner = this.running, everyMs: number | null = null): Timer {
    return this.enqueue(new Timer(this.nowMs + Math.max(0, ms), owner, fire, everyMs));
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve, null));
  }

  wake(process: Process): void {
    const { timers } = process.sleep!;
    Object.assign(process, { sleep: null, wokeAtMs: this.nowMs });
    for (const timer of timers) this.enqueue(Object.assign(timer, { atMs: this.nowMs }));
  }

  noteChange(): void {
    this.changedAtMs = this.nowMs;
  }

  /** A loop that polls an unchanging world pauses for longer and longer, and so reaches its limit in a few rounds. */
  stretch(pauseMs: number): number {
    return Math.max(pauseMs, LEAST_PAUSE_MS, Math.min(LONGEST_PAUSE_MS, this.nowMs - this.changedAtMs));
  }

  end(): void {
    this.isOver = true;
  }

  /** Returns false if `main` has neither ended nor been ended after a day, or waits for nothing. */
  async run(main: () => Promise<void>): Promise<boolean> {
    void main().finally(() => this.end());
    for (;;) {
      await new Promise(globalThis.setImmediate);
      if (this.isOver) return true;
      const timer = this.takeNext();
      if (timer === undefined || timer.atMs > DAY_MS) return false;
      this.nowMs = timer.atMs;
      this.running = timer.owner;
      if (timer.everyMs !== null) this.enqueue(Object.assign(timer, { atMs: timer.atMs + timer.everyMs }));
      timer.fire();
    }
  }

  private takeNext(): Timer | undefined {
    for (;;) {
      const timer = this.timers.pop();
      if (timer?.owner?.sleep && !timer.isSent) timer.owner.sleep.timers.push(timer);
      else if (timer === undefined || (!timer.isCleared && timer.owner?.isAlive !== false)) return timer;
    }
  }

  private enqueue(timer: Timer): Timer {
    this.timers.splice(this.timers.findLastIndex(({ atMs }) => atMs > timer.atMs) + 1, 0, timer);
    return timer;
  }
}
