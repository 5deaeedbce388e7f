import { z } from 'zod';
import { RefusedCommandError, type JsonObject } from '../client/json-client.ts';
import { valueKey, type ConfigSchema, type ConfigVersion } from '../machines/config/config-program.ts';
import { whyNotStorable } from '../native/json-fields.ts';
import { type Backend, markOfRow, type OnBehalf, type View } from './backend.ts';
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
        backend.admit(command, request);
        await backend.schemas.check(schema.schema, value);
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
          backend.admit(command, request);
          await backend.schemas.check(body);
        }
        return { body: await backend.do(command, request) };
      },
    ),
  ];
}

/** The key that a token must cover. Setting a schema needs the right to every key. */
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
