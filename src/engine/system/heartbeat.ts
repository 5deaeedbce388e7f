import { type Clock, REAL_CLOCK } from './wait.ts';

/** No lease can run out in a pause as short as this. */
const PAUSE_MS = 4000;

/** Returns a function that gives the time since now. The steady clock alone stands still while a laptop sleeps. */
export function startWatch(steady: Pick<Clock, 'nowMs'> = REAL_CLOCK): () => number {
  const [steadyMs, wallMs] = [steady.nowMs(), Date.now()];
  return () => Math.max(steady.nowMs() - steadyMs, Date.now() - wallMs);
}

/** Renews a lease at intervals, and notices if this process has been suspended for long enough to lose it. */
export class Heartbeat {
  readonly timer: NodeJS.Timeout;
  private sinceBeatMs = startWatch();
  private pauses = 0;
  private provenPauses = 0;

  constructor(
    beat: () => void,
    private readonly leaseMs: number,
    everyMs: number,
  ) {
    this.timer = setInterval(() => {
      this.countPause();
      this.sinceBeatMs = startWatch();
      beat();
    }, everyMs);
  }

  /** Calls `prove` after a pause, until it has succeeded once. The news of a lost lease may not have arrived yet. */
  async afterPause(prove: () => Promise<boolean>): Promise<void> {
    const pauses = this.countPause();
    if (pauses > this.provenPauses && (await prove())) this.provenPauses = pauses;
  }

  get hasPaused(): boolean {
    return this.countPause() > 0;
  }

  stop(): void {
    clearInterval(this.timer);
  }

  private countPause(): number {
    if (this.sinceBeatMs() <= this.leaseMs / 2) return this.pauses;
    this.sinceBeatMs = startWatch();
    return (this.pauses += 1);
  }
}

/** Begins `work` again whenever it calls `check`, and this process has been suspended since it began. */
export async function withoutPause<T>(work: (check: () => void) => Promise<T>): Promise<T> {
  const watch = new Heartbeat(() => undefined, 2 * PAUSE_MS, PAUSE_MS / 4);
  let isCutShort = false;
  try {
    return await work(() => {
      if ((isCutShort = watch.hasPaused)) throw new Error('this process was suspended');
    });
  } catch (error) {
    if (!isCutShort) throw error;
  } finally {
    watch.stop();
  }
  return withoutPause(work);
}
