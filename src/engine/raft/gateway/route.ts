import { z } from 'zod';
import type { Caller, CallMethod } from '../ports/caller.ts';

/** `?passing` and `?passing=1` are true, `?passing=false` is not. `no` would count as true, and is refused. */
export const queryFlag = z
  .string()
  .toLowerCase()
  .refine((text) => !['n', 'no', 'off'].includes(text), 'is true or false')
  .transform((text) => !['0', 'f', 'false'].includes(text));

/** A parameter that would change the answer, and so must not be ignored. */
export const unsupported = z.literal('', 'is not supported here').optional();

const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 } as const;

/** `15s`, `1m30s`; a number alone means seconds. */
export const duration = z
  .string()
  .max(64, { abort: true })
  .regex(/^(\d+|(\d+(\.\d+)?(ms|s|m|h))+)$/, 'is a duration such as 15s or 1m30s')
  .transform((text) => {
    if (/^\d+$/.test(text)) return 1000 * Number(text);
    const parts = text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h)/g);
    return Math.round(
      [...parts].reduce((sum, [, n, unit]) => sum + Number(n) * UNIT_MS[unit as keyof typeof UNIT_MS], 0),
    );
  });

/** Read options. If `index` is the index of the previous response, the call waits up to `wait` for a change. */
export const reading = z.object({
  stale: z
    .string()
    .transform((text) => queryFlag.safeParse(text).data ?? true)
    .default(false),
  index: z.coerce.number().int().min(0).default(0),
  wait: duration.optional(),
});

export type Reading = z.output<typeof reading>;

/** A request, validated against the schemas of its route. */
export interface Incoming<Query, Body> {
  /** The parts of the path that the route names. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly body: Body;
  readonly caller: Caller;
  /** The IP address of the caller. */
  readonly from: string;
  /** Checks with the service's `mayCall` that this caller is authorized. @throws {HttpError} 403 if it is not. */
  readonly authorize: (method: CallMethod, request: Uint8Array) => void;
  readonly token: string | undefined;
  readonly traceparent: string | undefined;
  /** Returns a signal that is aborted when the caller disconnects. It is costly, so only long polls use it. */
  readonly gone: () => AbortSignal;
}

export interface Reply {
  /** Default: 200. */
  readonly status?: number;
  /** The index at which the resource last changed. It is sent as `X-Index` and `X-Consul-Index`. */
  readonly index?: number;
  /** Sent as JSON. A Buffer is taken to be JSON already. */
  readonly body?: unknown;
  /** The leader has confirmed this reply. Any other one is sent with the member's own contact to the leader. */
  readonly isConfirmed?: boolean;
  /** A limit cut the list short. It is sent as `X-Truncated`. */
  readonly isTruncated?: boolean;
}

/** The age of an answer. */
export interface LeaderContact {
  readonly isKnown: boolean;
  readonly agoMs: number;
}

/** A gateway route. `path` may have parameters such as `:service`, and may end in `*key`, which matches slashes too. */
export interface Route {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  /** `path`, split at its slashes. */
  readonly parts: readonly string[];
  readonly summary: string;
  readonly query: z.ZodType;
  readonly body: z.ZodType | null;
  readonly handle: (incoming: Incoming<unknown, unknown>) => Promise<Reply>;
}

/** Ties the types of a route's schemas to those of its handler. By default, the query and the body are ignored. */
export function route<Query = unknown, Body = null>(
  method: Route['method'],
  path: string,
  summary: string,
  { query, body }: { readonly query?: z.ZodType<Query>; readonly body?: z.ZodType<Body> },
  handle: (incoming: Incoming<Query, Body>) => Promise<Reply>,
): Route {
  const schemas = { query: query ?? z.object({}), body: body ?? null };
  return { method, path, parts: path.split('/'), summary, ...schemas, handle: handle as Route['handle'] };
}

/** Whether a path matches a pattern. Both are split at their slashes. */
export function matches(pattern: readonly string[], segments: readonly string[]): boolean {
  for (let at = 0; at < pattern.length; at++) {
    const part = pattern[at] ?? '';
    if (part.startsWith('*')) return segments.slice(at).join('/') !== '';
    if (part.startsWith(':') ? !segments[at] : segments[at] !== part) return false;
  }
  return segments.length === pattern.length;
}

/** Returns the named parts of a path that matches the pattern. @throws {URIError} */
export function paramsOf(pattern: readonly string[], segments: readonly string[]): Record<string, string> {
  const params: Record<string, string> = {};
  for (const [at, part] of pattern.entries()) {
    if (part.startsWith('*')) params[part.slice(1)] = decodeURIComponent(segments.slice(at).join('/'));
    else if (part.startsWith(':')) params[part.slice(1)] = decodeURIComponent(segments[at] ?? '');
  }
  return params;
}
