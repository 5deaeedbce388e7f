// Gets a token of Vault, and keeps it alive.
import { z } from 'zod';
import { type InspectorError, RefusedError } from '../../../errors.ts';
import type { Connection } from '../../../live/connection.ts';
import type { JwtLogin, TokenState } from '../../../live/status-reader.ts';
import type { HttpAnswer } from '../../../system/http.ts';
import { APIS, type Call, openApi, parseAs } from './api.ts';
import { errorText, mostUsefulFailure, toHttpFailure, toNoAnswerFailure } from './failures.ts';

const CALL_MS = 5000;
const WARNING_SECONDS = 7 * 86_400;
const LOOKUP = z.object({
  data: z.object({ ttl: z.number(), creationttl: z.number(), expiretime: z.string().nullable() }),
});
const AUTH = z.object({ auth: z.object({ clienttoken: z.string(), leaseduration: z.number() }) });

/** @throws {RefusedError} `not-authorized`. @throws {UnreachableError} */
export async function logIn(connection: Connection, { path, role, jwt }: JwtLogin): Promise<string> {
  const mount = path
    .split('/')
    .filter((part) => part !== '')
    .map(encodeURIComponent)
    .join('/');
  const what = `log in as ${role} at auth/${mount}`;
  const request: Call = { method: 'POST', path: `/v1/auth/${mount}/login`, body: JSON.stringify({ role, jwt }) };
  // With a token, even an empty one, the client finds out whether a port speaks TLS before it sends anything.
  const answer = await askAny({ ...connection, token: '' }, what, request);
  const token = parseAs(AUTH, answer)?.auth.clienttoken;
  if (token !== undefined) return token;
  // Vault gives the same answer if it could not ask Kubernetes about the account.
  const hint =
    'Check that the auth method is mounted there, that the role is bound to this service account, ' +
    "and that Vault reaches the method's kubernetes_host and may review tokens there";
  throw new RefusedError('not-authorized', `${what}: ${errorText(answer.body)}`, hint);
}

/** Renews the token once half of its time has passed. */
export async function renewToken(connection: Connection): Promise<TokenState> {
  const answer = await askAny(connection, 'look up the token', { path: '/v1/auth/token/lookup-self' });
  const token = parseAs(LOOKUP, answer)?.data;
  if (token === undefined) return { kind: (await hasEnded(connection, answer)) ? 'rejected' : 'hidden' };
  if (token.expiretime === null) return { kind: 'good', leftMs: Infinity };
  let seconds = token.ttl;
  if (seconds <= token.creationttl / 2) {
    const renewed = await askAny(connection, 'renew the token', { method: 'POST', path: '/v1/auth/token/renew-self' });
    seconds = parseAs(AUTH, renewed)?.auth.leaseduration ?? seconds;
  }
  const isEnding = seconds <= Math.min(WARNING_SECONDS, token.creationttl / 4);
  return { kind: isEnding ? 'ending' : 'good', leftMs: seconds * 1000 };
}

/**
 * A token that lacks the right to look itself up gets the same status as one that has ended, and from OpenBao also the
 * same words. The list of mounts needs no right and no token, so only a token that has ended is denied there.
 */
async function hasEnded(connection: Connection, lookup: HttpAnswer): Promise<boolean> {
  if (/invalid token|bad token/.test(lookup.body)) return true;
  const ask = async (token: string) =>
    (await askAny({ ...connection, token }, 'try the token', { path: '/v1/sys/internal/ui/mounts' })).status;
  // A proxy that hides this path denies both requests.
  return (await ask(connection.token ?? '')) === 403 && (await ask('')) === 200;
}

/** Returns the first answer that is about the request, and not about the node. */
async function askAny(connection: Connection, what: string, call: Call): Promise<HttpAnswer> {
  const { client, urls } = openApi('vault', connection);
  const failures: InspectorError[] = [];
  for (const url of urls) {
    try {
      const answer = await client.ask(`${url}${call.path}`, { ...call, timeoutMs: CALL_MS });
      if ([200, 400, 403, 404].includes(answer.status)) return answer;
      failures.push(toHttpFailure(answer, what, APIS.vault, 'none', call));
    } catch (error) {
      failures.push(toNoAnswerFailure(error, what, url, 'none'));
    }
  }
  throw mostUsefulFailure(failures) as InspectorError;
}
