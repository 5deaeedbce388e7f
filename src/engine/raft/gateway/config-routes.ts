import { Ajv } from 'ajv';
import { z } from 'zod';
import { encodeJson, RefusedCommandError, type JsonObject } from '../client/json-client.ts';
import { valueKey, type ConfigSchema, type ConfigVersion } from '../machines/config/config-program.ts';
import { whyNotStorable } from '../native/json-fields.ts';
import { type Backend, markOfRow, type OnBehalf, type View } from './backend.ts';
import { HttpError } from './http-server.ts';
import { reading, type Incoming, route, type Route } from './route.ts';

const ATTEMPTS = 5;
// Strict: a mistyped condition must not turn into a write without one.
const expecting = z.strictObject({ expected: z.coerce.number().int().min(0).optional() });
const getting = reading.extend({ version: z.coerce.number().int().min(1).optional() });
const listing = reading.extend({ prefix: z.string().default(''), after: z.string().optional() });
const paging = reading.pick({ stale: true }).extend({ before: z.coerce.number().int().min(1).optional() });
const any = z.unknown().superRefine((value, context) => {
  const message = value === undefined ? 'is missing: the value, as JSON' : whyNotStorable(value);
  if (message !== null) context.addIssue({ code: 'custom', message });
});

/** The HTTP routes of the config machine. */
export function configRoutes(backend: Backend): Route[] {
  const valid = validator();
  const set = async (
    key: string,
    value: unknown,
    expected: number | undefined,
    request: OnBehalf,
  ): Promise<JsonObject> => {
    for (let attempt = 1; ; attempt++) {
      const { schema } = (await backend.askUnjudged({ op: 'schema', key }, { stale: false })) as {
        schema: ConfigSchema | null;
      };
      const command = { op: 'set', key, value, schema: schema?.revision, expected };
      if (schema !== null) {
        // A refused caller must neither learn the schema nor keep the member busy with it.
        request.authorize('propose', encodeJson(command));
        valid(schema, value);
      }
      try {
        return await backend.do(command, request);
      } catch (error) {
        if (!(error instanceof RefusedCommandError) || error.rule !== 'schema-moved' || attempt === ATTEMPTS)
          throw error;
      }
    }
  };
  return [
    route('GET', '/v1/config', 'Values below a prefix', { query: listing }, (request) =>
      backend.show(values(request.query), request.query, request),
    ),
    route('GET', '/v1/config/*key', 'One value, or an older version of it', { query: getting }, (request) =>
      backend.show(oneValue(request.params['key'] ?? '', request.query.version), request.query, request),
    ),
    route('PUT', '/v1/config/*key', 'Set a value', { query: expecting, body: any }, async (request) => {
      const answer = await set(request.params['key'] ?? '', request.body, request.query.expected, request);
      return { index: Number(answer['index']), body: answer };
    }),
    route('DELETE', '/v1/config/*key', 'Delete a value', { query: expecting }, async (request) => {
      const { params, query } = request;
      const answer = await backend.do({ op: 'delete', key: params['key'], expected: query.expected }, request);
      return { index: Number(answer['index']), body: answer };
    }),
    route('GET', '/v1/config-history/*key', 'The newest versions of a value', { query: paging }, async (request) => {
      const { params, query } = request;
      return { body: await backend.ask({ op: 'history', key: params['key'], before: query.before }, query, request) };
    }),
    route(
      'PUT',
      '/v1/config-schema/*prefix',
      'Set the JSON schema of all values below a prefix; null removes it',
      { body: any },
      async ({ params, body, ...request }) => {
        const command = { op: 'schema', prefix: params['prefix'], schema: body };
        if (body !== null) {
          request.authorize('propose', encodeJson(command));
          valid({ prefix: '', schema: body, revision: -1 }, undefined, 'compile');
        }
        return { body: await backend.do(command, request) };
      },
    ),
  ];
}

/** The key that a token must cover. A schema can keep a member busy, so setting one needs the right to every key. */
export function requestedConfigKey({ params, query }: Incoming<unknown, unknown>): string {
  return params['key'] ?? (query as Partial<z.output<typeof listing>>).prefix ?? '';
}

function values({ prefix, after }: z.output<typeof listing>): View {
  return {
    name: 'list',
    question: { op: 'list', prefix, after },
    mark: valueKey(prefix),
    render: (body) => ({ body }),
  };
}

/** A missing key has an index too, so that a caller can wait for it. */
function oneValue(key: string, version: number | undefined): View {
  return {
    name: 'get',
    question: { op: 'get', key, version },
    mark: markOfRow(valueKey(key)),
    render: ({ found }) =>
      found === null ? { status: 404, body: { key, error: 'no-key' } } : { body: { key, ...(found as ConfigVersion) } },
  };
}

/** The prefix of the rows that a watch of `config` follows. */
export const configMarks = valueKey('');

/** Checks values; a schema is compiled once for each of its revisions. */
function validator(): (schema: ConfigSchema, value: unknown, only?: 'compile') => void {
  const compiled = new Map<number, (value: unknown) => string | null>();
  return ({ schema, revision }, value, only) => {
    let check = compiled.get(revision);
    if (check === undefined) {
      const ajv = new Ajv({ strict: false, validateFormats: false });
      try {
        const validate = ajv.compile(schema as object);
        // An async schema returns a promise, and an unhandled rejection would end the member.
        if ('$async' in validate) throw new Error('$async is not supported');
        check = (value) => (validate(value) ? null : ajv.errorsText(validate.errors, { dataVar: 'the value' }));
      } catch (error) {
        throw unusable(error);
      }
      if (compiled.size > 1000) compiled.clear();
      if (revision >= 0) compiled.set(revision, check);
    }
    let problem: string | null;
    try {
      problem = check(value);
    } catch (error) {
      throw unusable(error); // one that refers to itself without end
    }
    if (problem !== null && only === undefined) throw new HttpError(400, problem);
  };
}

function unusable(error: unknown): HttpError {
  return new HttpError(400, `the schema cannot be used: ${error instanceof Error ? error.message : String(error)}`);
}
