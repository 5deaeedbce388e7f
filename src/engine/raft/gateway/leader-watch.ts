const INTERVAL_MS = 1000;

/**
 * Tells waiting callers when this member can no longer confirm that it is current. One read a second serves them all.
 * Unlike the member's own belief in a leader, it also fails on a member that was removed or gets no entries.
 */
export class LeaderWatch {
  private readonly listeners = new Set<(error: Error) => void>();
  private isRunning = false;

  constructor(private readonly confirm: () => Promise<unknown>) {}

  /** Returns a function that stops listening. */
  onLost(listener: (error: Error) => void): () => void {
    this.listeners.add(listener);
    if (!this.isRunning) this.schedule();
    return () => void this.listeners.delete(listener);
  }

  private schedule(): void {
    this.isRunning = this.listeners.size > 0;
    if (this.isRunning) setTimeout(() => void this.check(), INTERVAL_MS).unref();
  }

  private async check(): Promise<void> {
    try {
      if (this.listeners.size > 0) await this.confirm();
    } catch (error) {
      for (const listener of this.listeners) listener(error as Error);
    }
    this.schedule();
  }
}
