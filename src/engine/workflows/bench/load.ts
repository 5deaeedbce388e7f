import { createHistogram } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';

/** A timer fires about a millisecond late, which is no fault of the cluster. */
const TIMER_MS = 2;

export interface Load {
  /** Calls in flight at most. */
  readonly clients: number;
  /** Calls a second; null: as many as the clients can make. */
  readonly rate: number | null;
  readonly durationMs: number;
}

export interface Driven {
  readonly done: number;
  readonly failed: number;
  readonly elapsedMs: number;
  /** Of the calls that succeeded; `share` from 0 to 100. */
  percentileMs(share: number): number;
}

/**
 * Makes calls for a time. With a rate, a call that found no free client counts from the moment when it was due: a
 * cluster that stalls must not look better for the calls that it kept from being made.
 */
export async function drive(call: () => Promise<unknown>, { clients, rate, durationMs }: Load): Promise<Driven> {
  const microseconds = createHistogram();
  const startedAt = performance.now();
  const endsAt = startedAt + durationMs;
  let [begun, failed] = [0, 0];
  const client = async (): Promise<void> => {
    for (let now = startedAt; now < endsAt; now = performance.now()) {
      const dueAt = rate === null ? now : startedAt + (1000 * begun++) / rate;
      if (dueAt >= endsAt) return;
      if (dueAt > now) await setTimeout(Math.ceil(dueAt - now));
      const from = Math.min(performance.now(), dueAt + TIMER_MS);
      try {
        await call();
        microseconds.record(Math.max(1, Math.round(1000 * (performance.now() - from))));
      } catch {
        failed += 1;
      }
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  return {
    done: microseconds.count,
    failed,
    elapsedMs: Math.max(durationMs, performance.now() - startedAt),
    percentileMs: (share) => microseconds.percentile(share) / 1000,
  };
}

/** Makes `count` calls, so many at a time; the first that fails ends it. */
export async function repeat(
  count: number,
  clients: number,
  call: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: clients }, client)).finally(() => (next = count));
}

/** By nearest rank; `share` from 0 to 100. */
export function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.max(0, Math.ceil((share * values.length) / 100) - 1)] ?? 0;
}
