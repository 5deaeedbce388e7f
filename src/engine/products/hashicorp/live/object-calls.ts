// What the secrets of Vault and the objects of Nomad share.
import { RefusedError } from '../../../errors.ts';
import { isDenied, RateLimitedError } from '../../../live/failures.ts';
import type { HttpRequest } from '../../../system/http.ts';
import { inParallel } from '../../../system/parallel.ts';
import { retry } from '../../../system/wait.ts';
import type { Ask } from './consul-kv.ts';

export type Answer = Awaited<ReturnType<Ask>>;
export const [DENIED, MISSING] = [403, 404];

const CALL_MS = 15_000;
const CALLS_AT_ONCE = 16;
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
  return retry(work, { timeoutMs: QUOTA_MS, intervalMs: 500, retryOn: (error) => error instanceof RateLimitedError });
}

export function lacksRight(reason: string, right: string): RefusedError {
  return new RefusedError('not-authorized', reason, `It needs a valid token with ${right}`);
}

/** Keeps the order of the items. */
export async function callForEach<Item, Result>(
  items: Iterable<Item>,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for await (const result of inParallel(items, CALLS_AT_ONCE, work)) results.push(result);
  return results;
}

export function encodePath(path: string): string {
  return path.split('/').map(encodeURIComponent).join('/');
}

export function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('utf8');
}
