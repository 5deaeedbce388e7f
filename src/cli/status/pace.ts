// A cluster on hosts takes dozens of ssh processes. If too many start at once, this machine makes healthy servers miss their
// time limits. A cluster that only keeps it waiting must not hold up the others, so a fixed number of places would not do.
import os from 'node:os';
import { sleep } from '../../engine/system/wait.ts';

const SAMPLE_MS = 100;
/** In processors. */
const ENOUGH_IDLE = 0.3;

const readIdleMs = (): number => os.cpus().reduce((sum, { times }) => sum + times.idle, 0);

/** Resolves when there is a processor for one more piece of work, and at the latest after `longestMs`. */
export async function awaitRoom(countRunning: () => number, longestMs: number): Promise<void> {
  const endsAt = performance.now() + longestMs;
  while (countRunning() >= os.availableParallelism() && performance.now() < endsAt) {
    const [idleMs, at] = [readIdleMs(), performance.now()];
    await sleep(Math.min(SAMPLE_MS, longestMs));
    if (readIdleMs() - idleMs >= ENOUGH_IDLE * (performance.now() - at)) return;
  }
}
