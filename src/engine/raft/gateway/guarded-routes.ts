import { wallClockAlarm } from '../adapters/wall-clock-alarm.ts';
import type { CallMethod } from '../ports/caller.ts';
import { expiredToken, type Grant, TokenError, type Tokens } from '../ports/tokens.ts';
import { HttpError } from './http-server.ts';
import type { Incoming, Reply, Route } from './route.ts';

type Request = Incoming<unknown, unknown>;

export interface RouteGuard {
  /** Absent: no token is asked for. */
  readonly tokens: Tokens | undefined;
  readonly refused: (rule: string, from: string) => void;
}

/** The route, for callers whose token allows `method` on the key of the request. */
export function guarded(
  route: Route,
  method: CallMethod,
  keyOf: (request: Request) => string,
  { tokens, refused }: RouteGuard,
): Route {
  if (tokens === undefined) return route;
  const handle = async (request: Request): Promise<Reply> => {
    try {
      const grant = await tokens.verify(request.token);
      const why = grant.whyNot(method, () => Buffer.from(keyOf(request)));
      if (why === null) return await (method === 'query' ? whileValid(route, request, grant) : route.handle(request));
      refused('http:rights', request.caller);
      throw new HttpError(403, why);
    } catch (error) {
      if (!(error instanceof TokenError)) throw error;
      refused(`http:${error.rule}`, request.caller);
      throw new HttpError(error.rule === 'token-keys' ? 503 : 401, error.message);
    }
  };
  return { ...route, handle };
}

/** A long poll ends with its token. */
async function whileValid(route: Route, request: Request, { endsMs }: Grant): Promise<Reply> {
  let callOff = (): void => undefined;
  const gone = (): AbortSignal => {
    const caller = request.gone();
    if (caller.aborted) return caller;
    const either = new AbortController();
    caller.addEventListener('abort', () => either.abort());
    callOff = wallClockAlarm(endsMs, () => either.abort());
    return either.signal;
  };
  const reply = await route.handle({ ...request, gone }).finally(() => callOff());
  if (Date.now() >= endsMs) throw expiredToken();
  return reply;
}
