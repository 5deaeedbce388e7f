// What the secrets of Vault and the objects of Nomad share.
import { RefusedError, UnreachableError } from '../../../errors.ts';
import { type CallWindow, FEWEST_CALLS } from '../../../live/call-window.ts';
import { isDenied, RateLimitedError } from '../../../live/failures.ts';
import type { HttpRequest } from '../../../system/http.ts';
import { retry, sleep } from '../../../system/wait.ts';
import type { Ask } from './consul-kv.ts';

export type Answer = Awaited<ReturnType<Ask>>;
export const [DENIED, MISSING] = [403, 404];

const CALL_MS = 15_000;
const AGAIN_MS = 500;
const QUOTA_MS = 120_000;

export interface ObjectCall extends Pick<HttpRequest, 'method' | 'body'> {
  /** Statuses that count as an answer, besides those of success. */
  readonly also?: readonly number[];
  /** Set for a request with a body that changes nothing. */
  readonly isQuestion?: boolean;
  /** Set for a change without check-and-set. It is not repeated without the read before it. */
  readonly isUnguarded?: boolean;
  /** The rule of a policy that allows the call. */
  readonly right?: string;
}

export async function callFor(ask: Ask, what: string, path: string, call: ObjectCall = {}): Promise<Answer> {
  const { also = [], isQuestion = false, isUnguarded = false, right, ...request } = call;
  const effect = request.method === undefined || isQuestion ? 'none' : 'possible';
  const send = () => ask(what, path, { ...request, timeoutMs: CALL_MS, isFrequent: true }, effect, also);
  try {
    return await (isUnguarded ? send() : pastQuota(send));
  } catch (error) {
    throw isDenied(error) && right !== undefined ? lacksRight(error.reason, right) : error;
  }
}

/** A quota rejects a request before it has any effect. A copy has the quotas of its original. */
export function pastQuota<T>(work: () => Promise<T>): Promise<T> {
  return retry(work, {
    timeoutMs: QUOTA_MS,
    intervalMs: AGAIN_MS,
    retryOn: (error) => error instanceof RateLimitedError,
  });
}

export function lacksRight(reason: string, right: string): RefusedError {
  return new RefusedError('not-authorized', reason, `It needs a valid token with ${right}`);
}

/**
 * Lets the window see every call. A server that limits the connections of a client may cut off the surplus ones
 * without an answer, so a read that fails in a wide window is repeated.
 */
export function askThrough(window: CallWindow, ask: Ask): Ask {
  return async (...call) => {
    const [, , , effect] = call;
    const wasWide = window.width > FEWEST_CALLS;
    try {
      return await window.time(() => ask(...call));
    } catch (error) {
      if (!wasWide || effect !== 'none' || !(error instanceof UnreachableError)) throw error;
      await sleep(AGAIN_MS);
      return ask(...call);
    }
  };
}

export function encodePath(path: string): string {
  return path.split('/').map(encodeURIComponent).join('/');
}

export function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('utf8');
}
