import { REAL_CLOCK } from './wait.ts';

export type StepEnd<T> = { readonly durationMs: number } & (
  | { readonly status: 'done'; readonly result: T }
  | { readonly status: 'failed'; readonly error: unknown; readonly message: string }
);

/** Runs one step of a workflow, and tells `record` once how it ended. It returns or throws what the step did. */
export async function timeStep<T>(work: () => Promise<T>, record: (end: StepEnd<T>) => void, nowMs = REAL_CLOCK.nowMs) {
  const startedAt = nowMs();
  let result: T;
  try {
    result = await work();
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    record({ status: 'failed', error, message, durationMs: nowMs() - startedAt });
    throw error;
  }
  record({ status: 'done', result, durationMs: nowMs() - startedAt });
  return result;
}
