import { RefusedError, UnreachableError } from '../../../errors.ts';
import { toHttpFailure, toNoAnswerFailure } from './failures.ts';
import { readAnswer, type HttpClient } from '../../../system/http.ts';
import type { HashicorpApi } from './api.ts';
import { waitUntil } from '../../../system/wait.ts';

const WHAT = 'download a snapshot';
/**
 * hashicorp/raft takes no snapshot between a membership change and the next entry. An idle Nomad writes one a minute.
 */
const NOT_YET = /cannot take snapshot now/i;
/** Another attempt, at the same endpoint or the next, is made only if this much time is left. */
const ATTEMPT_MS = 1000;

interface Servers {
  readonly client: HttpClient;
  readonly product: HashicorpApi;
  readonly endpoints: readonly string[];
}

/** Streams a snapshot of the leader through the first endpoint that provides one. */
export async function* downloadSnapshot(servers: Servers, timeoutMs: number): AsyncGenerator<Buffer> {
  const { endpoint, body } = await begin(servers, performance.now() + timeoutMs);
  try {
    yield* body;
  } catch (error) {
    throw toNoAnswerFailure(error, WHAT, endpoint, 'none');
  }
}

async function begin(servers: Servers, endsAt: number): Promise<{ endpoint: string; body: AsyncIterable<Buffer> }> {
  let failure: UnreachableError | undefined;
  for (const endpoint of servers.endpoints) {
    try {
      const body = await waitUntil(() => open(servers, `${endpoint}${servers.product.snapshot}`, endsAt), {
        timeoutMs: endsAt - performance.now(),
        intervalMs: ATTEMPT_MS,
        endsEarly: true,
      });
      if (body !== null) return { endpoint, body };
      throw new UnreachableError(
        `${WHAT}: the members have just changed, and the server takes no snapshot before its next write`,
        'Run it again in a minute, or with a longer --timeout',
      );
    } catch (error) {
      if (!(error instanceof UnreachableError)) throw error;
      failure = error;
      if (performance.now() + ATTEMPT_MS >= endsAt) break;
    }
  }
  throw failure;
}

/** Returns null if the server cannot take a snapshot yet. */
async function open(servers: Servers, url: string, endsAt: number): Promise<AsyncIterable<Buffer> | null> {
  const silent = (error: unknown): never => {
    throw toNoAnswerFailure(error, WHAT, url, 'none');
  };
  const response = await servers.client.open(url, { timeoutMs: endsAt - performance.now() }).catch(silent);
  if (response.statusCode === 200) return response;
  const answer = await readAnswer(response).catch(silent);
  // A Vault standby redirects to the active node. The token is sent there only if the operator named that node too.
  const { location } = answer.headers;
  const named = servers.endpoints.find((endpoint) => location?.startsWith(`${endpoint}/`) === true);
  if (answer.status === 307 && location !== undefined && named !== undefined && !url.startsWith(named))
    return await open(servers, location, endsAt);
  if (location !== undefined)
    throw new RefusedError(
      'not-leader',
      `${WHAT}: this member is a standby`,
      `Name the active one: --endpoint ${new URL(location).origin}`,
    );
  if (!NOT_YET.test(answer.body)) throw toHttpFailure(answer, WHAT, servers.product);
  return null;
}
