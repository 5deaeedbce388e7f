/** By default sshd allows 10 sessions on a connection, and 10 logins at a time. The shared connection takes one. */
const MAX_CALLS = 8;
/** sshd counts a session until its processes have ended, which is a little after the call. */
const PAUSES_MS = [50, 100, 200, 400, 800, 1600];

/** Lets as many calls run at a time as sshd gives sessions on one connection. Only a refusal shows that number. */
export class SessionLimit {
  private limit = MAX_CALLS;
  private calls = 0;
  /** The calls that do not end before the others do. */
  private lasting = 0;
  private pauses = 0;
  private readonly waiting: (() => void)[] = [];

  /** The number of sessions that may stay open without a call. */
  get spare(): number {
    return Math.max(0, this.limit - this.calls);
  }

  /** Whether sshd has refused a session. */
  get isLowered(): boolean {
    return this.limit < MAX_CALLS;
  }

  /** Whether one of the calls holds a lock. No call waits for that one. */
  get isLocked(): boolean {
    return this.lasting > 0;
  }

  set isLocked(isLocked: boolean) {
    this.lasting = isLocked ? 1 : 0;
    this.admit();
  }

  /** Waits for the turn of a call, which has to `leave` afterwards. */
  enter(): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.push(resolve);
      this.admit();
    });
  }

  leave(): void {
    this.calls -= 1;
    this.admit();
  }

  noteGranted(): void {
    this.pauses = 0;
  }

  /**
   * Lowers the limit to the sessions that were open beside a refused call. If that leaves no room for the call, it
   * waits until another has ended.
   */
  async lower(idleShells: number): Promise<void> {
    this.limit = Math.max(1, Math.min(this.limit, this.calls - 1 + idleShells));
    if (this.calls <= this.room) return;
    this.calls -= 1;
    await new Promise<void>((resolve) => this.waiting.unshift(resolve));
  }

  /**
   * How long a refused call pauses before it asks again.
   * @returns Null if it has been refused for seconds, although no session is left that could end.
   */
  nextPauseMs(): number | null {
    const isAlone = this.calls <= this.lasting + 1;
    return PAUSES_MS[isAlone ? this.pauses++ : 0] ?? null;
  }

  private get room(): number {
    return Math.max(this.limit, this.lasting + 1);
  }

  private admit(): void {
    while (this.calls < this.room && this.waiting.length > 0) {
      this.calls += 1;
      this.waiting.shift()?.();
    }
  }
}
