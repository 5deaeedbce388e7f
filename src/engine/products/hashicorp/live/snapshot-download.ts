import { z } from 'zod';
import { type InspectorError, RefusedError, UnreachableError } from '../../../errors.ts';
import { type HttpAnswer, type HttpClient, readAnswer } from '../../../system/http.ts';
import { sleep, waitUntil } from '../../../system/wait.ts';
import { type HashicorpApi, parseAnswer } from './api.ts';
import { mostUsefulFailure, toForeignAnswer, toHttpFailure, toNoAnswerFailure } from './failures.ts';

const DOWNLOAD = 'download a snapshot';
/**
 * hashicorp/raft takes no snapshot between a membership change and the next entry. An idle Nomad writes one a minute.
 */
const NOT_YET = /cannot take snapshot now/i;
/** Another attempt, at the same endpoint or the next, is made only if this much time is left. */
const ATTEMPT_MS = 1000;
const IDENTIFY_MS = 5000;
/** A load balancer sends each request to another node. With five nodes, this many requests almost never miss one. */
const ROUNDS = 40;
const ROUND_MS = 25;

export interface SnapshotServers {
  readonly client: HttpClient;
  /** The same without the token. Null if no other address than the endpoints may be contacted. */
  readonly anonymous: HttpClient | null;
  readonly product: HashicorpApi;
  readonly endpoints: readonly string[];
  /** For servers that do not redirect by themselves. Returns the origin to ask instead of the endpoint, or null. */
  readonly findActive?: ((get: (path: string) => Promise<HttpAnswer>) => Promise<string | null>) | undefined;
  /** Ends the download. */
  readonly signal?: AbortSignal | undefined;
}

type Download = { readonly endpoint: string; readonly body: AsyncIterable<Buffer> };
/** A standby has named the active node by the origin of its URL. */
type Redirect = { readonly endpoint: string; readonly active: string };

/**
 * Streams a snapshot of the leader through the first endpoint that provides one, or from the node that they name.
 * @param timeoutMs Limits the time until a server begins to send it.
 */
export async function* downloadSnapshot(servers: SnapshotServers, timeoutMs: number): AsyncGenerator<Buffer> {
  const { endpoint, body } = await findDownload(servers, performance.now() + timeoutMs);
  try {
    yield* body;
  } catch (error) {
    throw toNoAnswerFailure(error, DOWNLOAD, endpoint, 'none');
  }
}

async function findDownload(servers: SnapshotServers, endsAt: number): Promise<Download> {
  /** Why each active node that was named is of no use. */
  const obstacles = new Map<string, string>();
  const hasTime = (): boolean => performance.now() + ATTEMPT_MS < endsAt;
  let failure: InspectorError | undefined;
  let asked = [...servers.endpoints];
  for (let round = 0; round < ROUNDS && asked.length > 0 && (round === 0 || hasTime()); round++) {
    if (round > 0) await sleep(ROUND_MS);
    const redirects: Redirect[] = [];
    for (const endpoint of asked) {
      try {
        const answer = await openPatiently(servers, endpoint, endsAt);
        if ('body' in answer) return answer;
        redirects.push(answer);
      } catch (error) {
        if (!(error instanceof UnreachableError)) throw error;
        failure = mostUsefulFailure(failure === undefined ? [error] : [failure, error]);
        if (!hasTime()) break;
      }
    }
    for (const redirect of redirects) {
      if (obstacles.has(redirect.active) || servers.endpoints.includes(redirect.active)) continue;
      const answer = await follow(servers, redirect, endsAt);
      if (typeof answer !== 'string') return answer;
      obstacles.set(redirect.active, answer);
    }
    // If the active node is among the endpoints and has failed, that failure says the most.
    if (failure !== undefined && obstacles.size === 0) throw failure;
    asked = redirects.map(({ endpoint }) => endpoint);
  }
  const [active, obstacle] = [...obstacles].at(-1) ?? [];
  const why = active === undefined ? '' : `, and the active node ${active} cannot be used: ${obstacle}`;
  throw new RefusedError(
    'not-leader',
    `${DOWNLOAD}: this member is a standby${why}`,
    'Name an address of the active node, or those of all nodes, with --endpoint',
  );
}

/** Returns the download of the node that a standby has named, or the reason why there is none. */
async function follow(servers: SnapshotServers, redirect: Redirect, endsAt: number): Promise<Download | string> {
  try {
    const doubt = await checkRedirect(servers, redirect, endsAt);
    if (doubt !== null) return doubt;
    const answer = await openPatiently(servers, redirect.active, endsAt);
    return 'body' in answer ? answer : 'it is a standby too';
  } catch (error) {
    if (error instanceof UnreachableError) return error.problem;
    throw error;
  }
}

/**
 * The operator has not named the target of a redirect, so it is first asked without the token. It must have a valid
 * certificate if the standby had one, and belong to the same cluster.
 * @returns The reason not to send the token there, or null.
 */
async function checkRedirect(
  { client, anonymous, product }: SnapshotServers,
  { endpoint, active }: Redirect,
  endsAt: number,
): Promise<string | null> {
  if (anonymous === null) return 'only the named endpoints may be asked';
  const isPlain = active.startsWith('http:');
  const standby = client.urlInUse(endpoint);
  if (isPlain && /^https:/i.test(standby)) return 'it does not use TLS, so the token is not sent there';
  const [{ path, read }] = product.identity;
  const identify = async (url: string): Promise<string | null> => {
    const timeoutMs = Math.min(IDENTIFY_MS, (endsAt - performance.now()) / 2);
    const { body } = await anonymous.ask(`${url}${path}`, { timeoutMs }).catch((error: unknown) => {
      throw toNoAnswerFailure(error, DOWNLOAD, url, 'none');
    });
    return read(parseAnswer(body));
  };
  const [own, other] = await Promise.all([identify(standby), identify(active)]);
  // A listener can be set to hide the cluster id. The certificate then has to do.
  const isSame = own === null || other === null ? !isPlain : own === other;
  return isSame ? null : 'it does not show the id of this cluster';
}

async function openPatiently(servers: SnapshotServers, endpoint: string, endsAt: number): Promise<Download | Redirect> {
  const wait = { timeoutMs: endsAt - performance.now(), intervalMs: ATTEMPT_MS, endsEarly: true };
  const answer = await waitUntil(() => open(servers, endpoint, endsAt), wait);
  if (answer !== null) return answer;
  throw new UnreachableError(
    `${DOWNLOAD}: the members have just changed, and the server takes no snapshot before its next write`,
    'Run it again in a minute, or with a longer --timeout',
  );
}

const LOCATION = z.url({ protocol: /^https?$/ }).transform((url) => new URL(url));

/** Returns null if the server cannot take a snapshot yet. */
async function open(
  { client, product, findActive, signal }: SnapshotServers,
  endpoint: string,
  endsAt: number,
): Promise<Download | Redirect | null> {
  const silent = (error: unknown): never => {
    throw toNoAnswerFailure(error, DOWNLOAD, endpoint, 'none');
  };
  const active = await findActive?.((route) =>
    client.ask(`${endpoint}${route}`, { timeoutMs: endsAt - performance.now() }).catch(silent),
  );
  if (active != null) return { endpoint, active };
  const path = product.snapshot;
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), Math.max(1, endsAt - performance.now())).unref();
  const request = { signal: signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]) };
  const response = await client.open(`${endpoint}${path}`, request).catch(silent);
  if (response.statusCode === 200) {
    clearTimeout(timer);
    if (!/^text\/html/i.test(response.headers['content-type'] ?? '')) return { endpoint, body: response };
    response.destroy();
    throw toForeignAnswer(DOWNLOAD, endpoint, product);
  }
  const answer = await readAnswer(response).catch(silent);
  const location = LOCATION.safeParse(answer.headers.location).data;
  // A proxy redirects to its sign-in page, and a standby to the same call at the active node.
  if (answer.status === 307 && location?.pathname === path) return { endpoint, active: location.origin };
  if (!NOT_YET.test(answer.body)) throw toHttpFailure(answer, DOWNLOAD, product, 'none', { path });
  return null;
}
