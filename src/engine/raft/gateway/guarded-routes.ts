import { wallClockAlarm } from '../adapters/wall-clock-alarm.ts';
import type { Caller, CallMethod, MayCall } from '../ports/caller.ts';
import { expiredToken, type Grant, TokenError, type Tokens } from '../ports/tokens.ts';
import { HttpError } from './http-server.ts';
import type { Incoming, Reply, Route } from './route.ts';

type Request = Incoming<unknown, unknown>;

export interface RouteGuard {
  /** Absent: no token is asked for. */
  readonly tokens: Tokens | undefined;
  /** Absent: the service has no rules of its own. */
  readonly mayCall: MayCall | undefined;
  readonly refused: (rule: string, from: string) => void;
}

/**
 * The route, for callers whose token allows `method` on the key of the request. `mayCall` needs the bytes for the state
 * machine, so it is asked later, through the `judge` of the request.
 */
export function guarded(
  route: Route,
  method: CallMethod,
  keyOf: (request: Request) => string,
  { tokens, mayCall, refused }: RouteGuard,
): Route {
  const judgedAs = (caller: Caller, request: Request): Request => ({
    ...request,
    caller,
    judge(called, bytes) {
      const why = mayCall?.(caller, called, bytes) ?? null;
      if (why === null) return;
      refused('http:rights', caller.name);
      throw new HttpError(403, why);
    },
  });
  if (tokens === undefined) return { ...route, handle: (request) => route.handle(judgedAs(request.caller, request)) };
  const handle = async (request: Request): Promise<Reply> => {
    try {
      const grant = await tokens.verify(request.token);
      const why = grant.whyNot(method, () => Buffer.from(keyOf(request)));
      const judged = judgedAs({ ...request.caller, subject: grant.subject }, request);
      if (why === null) return await (method === 'query' ? whileValid(route, judged, grant) : route.handle(judged));
      refused('http:rights', request.caller.name);
      throw new HttpError(403, why);
    } catch (error) {
      if (!(error instanceof TokenError)) throw error;
      refused(`http:${error.rule}`, request.caller.name);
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
