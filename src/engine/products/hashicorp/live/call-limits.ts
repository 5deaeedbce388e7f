import type { CallOptions } from '../../../live/cluster.ts';
import type { Turn } from '../../../live/ask-in-turn.ts';

/** Returns a function that gives the rest of the timeout. */
export function startTimeout(timeoutMs: number): () => CallOptions {
  const endsAt = performance.now() + timeoutMs;
  return () => ({ timeoutMs: Math.max(1, endsAt - performance.now()) });
}

/** `AbortSignal.any` would not do: in Node 20, it lets the garbage collector take the timeout. */
export function toSignal({ timeoutMs, signal }: Turn): AbortSignal {
  const either = new AbortController();
  for (const one of [signal, AbortSignal.timeout(Math.ceil(timeoutMs))])
    one.addEventListener('abort', () => either.abort(one.reason));
  return either.signal;
}
