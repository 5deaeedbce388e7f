import { once } from 'node:events';
import { sleep } from '../system/wait.ts';

export interface TurnOptions {
  readonly timeoutMs: number;
  /** Only a read may be under way at several endpoints at once. */
  readonly isRead: boolean;
  readonly mayTryNext: (failure: unknown) => boolean;
  /** Chooses the error to report if every endpoint has failed. The failures are in the order of the endpoints. */
  readonly chooseFailure: (failures: readonly unknown[]) => unknown;
}

/** The limits of one request. The signal ends a read that is no longer needed. */
export interface Turn {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Tries the endpoints in turn until one answers or refuses, or the last one has failed.
 * A read goes to the next endpoint once its share of the time is over, so that a lost host does not use it all. The
 * earlier requests stay open, because behind a slow link every endpoint may need more than its share.
 */
export async function askInTurn<T>(
  endpoints: readonly string[],
  { timeoutMs, isRead, mayTryNext, chooseFailure }: TurnOptions,
  ask: (endpoint: string, turn: Turn) => Promise<T>,
): Promise<T> {
  const endsAt = performance.now() + timeoutMs;
  const decided = new AbortController();
  const whenDecided = once(decided.signal, 'abort');
  const open = new Set<AbortController>();
  const attempts: Promise<T>[] = [];
  const decisive: Promise<T>[] = [];
  let ended = Promise.resolve();
  for (const [at, endpoint] of endpoints.entries()) {
    const leftMs = endsAt - performance.now();
    if (decided.signal.aborted || (at > 0 && leftMs <= 0)) break;
    const request = new AbortController();
    open.add(request);
    const attempt = ask(endpoint, { timeoutMs: Math.max(1, leftMs), signal: request.signal });
    attempts.push(attempt);
    const end = (isDecisive: boolean): void => {
      open.delete(request);
      if (!isDecisive) return;
      decisive.push(attempt);
      decided.abort();
    };
    ended = attempt.then(
      () => end(true),
      (failure: unknown) => end(!mayTryNext(failure)),
    );
    await (isRead
      ? Promise.race([ended, sleep(Math.max(0, leftMs) / (endpoints.length - at), decided.signal)])
      : ended);
  }
  await Promise.race([ended, whenDecided]);
  const [result] = decisive;
  decided.abort();
  for (const request of open) request.abort();
  if (result !== undefined) return result;
  const settled = await Promise.allSettled(attempts);
  throw chooseFailure(settled.flatMap((one): unknown[] => (one.status === 'rejected' ? [one.reason] : [])));
}
