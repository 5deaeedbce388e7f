import { setTimeout as pause } from 'node:timers/promises';
import type { CallOptions } from '../../../live/cluster.ts';
import type { EtcdClient } from './etcd-client.ts';
import { isPassing, isWorthAnother, toEtcdFailure } from './etcd-failures.ts';
import type { EtcdMethod } from './methods.ts';
import { commandText, placeholder } from '../../../model/command.ts';

/** An election of etcd takes one to two seconds. */
const ELECTION_MS = 3000;
const PAUSE_MS = 50;

/**
 * Asks the endpoints in turn until one answers, and again while the leadership moves. A call that may have taken effect
 * is sent once only.
 */
export async function callAny<Request, Response>(
  client: EtcdClient,
  endpoints: readonly string[],
  what: string,
  method: EtcdMethod<Request, Response>,
  request: Request,
  { timeoutMs }: CallOptions,
): Promise<Response> {
  const startedAt = performance.now();
  const endsAt = startedAt + timeoutMs;
  const electedBy = Math.min(endsAt, startedAt + ELECTION_MS);
  let failure: unknown = null;
  do {
    if (failure !== null) await pause(PAUSE_MS);
    for (const [at, endpoint] of endpoints.entries()) {
      const leftMs = endsAt - performance.now();
      if (leftMs <= 0) break;
      // A member that does not answer must not take the time of the others; a write is not asked for twice, so it gets
      // all there is.
      const share = method.effect === 'none' ? leftMs / (endpoints.length - at) : leftMs;
      try {
        return await client.call(endpoint, method, request, Math.max(1, share));
      } catch (error) {
        failure = error;
        const isCertain = method.effect === 'none' || !(error as { wasSent?: boolean }).wasSent || isPassing(error);
        if (!isWorthAnother(error) || !isCertain) break;
      }
    }
  } while (isPassing(failure) && performance.now() < electedBy);
  throw toEtcdFailure(
    failure,
    what,
    method.effect,
    `See what is stored now: ${commandText('kv get', [placeholder('key')])}`,
  );
}
