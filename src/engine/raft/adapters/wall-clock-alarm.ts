/** Timers do not follow a wall clock that is set, and overflow after 24 days. */
const LONGEST_WAIT_MS = 10_000;

/** Calls `ring` once the wall clock reaches `atMs`, never synchronously. Returns a function that cancels the alarm. */
export function wallClockAlarm(atMs: number, ring: () => void): () => void {
  const wait = (): NodeJS.Timeout =>
    setTimeout(
      () => (Date.now() >= atMs ? ring() : (timer = wait())),
      Math.max(1, Math.min(LONGEST_WAIT_MS, atMs - Date.now())),
    ).unref();
  let timer = wait();
  return () => clearTimeout(timer);
}
