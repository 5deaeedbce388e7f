let endsAt = Infinity;
let longestWaitMs = Infinity;

/**
 * Sets the time that this process has left, or lifts the limit with undefined. No timer can fire while the process
 * waits synchronously for a pipe or a child process, so such waits ask `withinTimeLimit` how long they may take.
 */
export function setTimeLimit(ms: number | undefined): void {
  endsAt = performance.now() + (ms ?? Infinity);
}

/** Sets the time that the operator allows for each wait, in a command that has no end or consists of many steps. */
export function setWaitLimit(ms: number | undefined): void {
  longestWaitMs = ms ?? Infinity;
}

/** Shortens a wait to the time that is left, in whole milliseconds and at least 1. */
export function withinTimeLimit(ms: number): number {
  return Math.max(1, Math.ceil(Math.min(ms, longestWaitMs, endsAt - performance.now())));
}

export function hasTimeLimit(): boolean {
  return endsAt !== Infinity || longestWaitMs !== Infinity;
}

export function isTimeUp(): boolean {
  return performance.now() >= endsAt;
}
