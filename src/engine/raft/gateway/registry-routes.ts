import { z } from 'zod';
import { namespaceKey } from '../access/request-keys.ts';
import { serviceKey, type Check, type Instance } from '../machines/registry/registry-program.ts';
import { type Backend, markOfRow, type View, type OnBehalf } from './backend.ts';
import { HttpError } from './http-server.ts';
import { duration, queryFlag, reading, type Incoming, route, type Route, type Reply } from './route.ts';
import type { JsonObject } from '../client/json-client.ts';

const inNamespace = {
  ns: z
    .string()
    .default('')
    .transform((ns) => ns || 'default'),
};
// To ignore one of these would send a caller to instances that it ruled out.
const unsupported = z.literal('', 'is not supported by this registry; select with tag, passing or ns').optional();
const read = reading.extend({
  ...inNamespace,
  passing: queryFlag.default(false),
  tag: z.array(z.string()).default([]),
  filter: unsupported,
  'node-meta': unsupported,
  dc: z.literal(['', 'dc1'], 'must be dc1, the only datacenter').optional(),
});
const inSpace = z.object(inNamespace);
const withNote = z.object({ ...inNamespace, note: z.string().default('') });

/** Consul matches the names of fields in any case, and some clients write `name` or `ttl`. */
function anyCase<Shape extends z.ZodRawShape>(shape: Shape) {
  const names = new Map(Object.keys(shape).map((name) => [name.toLowerCase(), name]));
  return z.preprocess((given) => {
    if (typeof given !== 'object' || given === null || Array.isArray(given)) return given;
    return Object.fromEntries(
      Object.entries(given).map(([name, value]) => [names.get(name.toLowerCase()) ?? name, value]),
    );
  }, z.looseObject(shape));
}

/** Unknown fields are kept, so that another kind of check is not mistaken for an empty one. */
const check = anyCase({
  CheckID: z.string().optional(),
  Name: z.string().optional(),
  Status: z.enum(['passing', 'warning', 'critical']).optional(),
  TTL: duration.optional(),
}).refine((fields) => fields.TTL !== undefined || Object.keys(fields).length === 0, {
  message: 'this registry runs no checks: give a TTL, and report from the service or its agent',
});
const registration = anyCase({
  Name: z.string().min(1),
  ID: z.string().optional(),
  Address: z.string().default(''),
  Port: z.number().int().min(0).max(65_535).default(0),
  Tags: z.array(z.string()).nullish(),
  Meta: z.record(z.string(), z.string()).nullish(),
  Namespace: z.string().optional(),
  Check: check.nullish(),
  Checks: z.array(check).nullish(),
});
const update = anyCase({ Status: z.enum(['passing', 'warning', 'critical']), Output: z.string().default('') });

/** Rows whose changes wake long polls. */
export const registryMarks = 'service/';

/** The part of Consul's API that services and their agents use, over the registry. */
export function registryRoutes(backend: Backend): Route[] {
  const write = async (command: JsonObject, request: OnBehalf): Promise<Reply> => ({
    index: Number((await backend.do(command, request))['index']),
  });
  const report = (
    request: Incoming<{ ns: string }, unknown>,
    status: Check['status'],
    output: string,
  ): Promise<Reply> => {
    const { params, query } = request;
    return write({ op: 'report', ns: query.ns, check: params['id'], status, output: shortened(output) }, request);
  };
  const setters = [
    { word: 'pass', status: 'passing' },
    { word: 'warn', status: 'warning' },
    { word: 'fail', status: 'critical' },
  ] as const;
  return [
    route(
      'PUT',
      '/v1/agent/service/register',
      'Register an instance',
      { query: inSpace, body: registration },
      async ({ query, body, ...request }) => {
        const { Name, ID, Address, Port, Tags, Meta, Check, Checks } = body;
        // A token is checked against ?ns= alone.
        if (body.Namespace && body.Namespace !== query.ns)
          throw new HttpError(400, `body: Namespace: also name it in the query, as ?ns=${body.Namespace}`);
        const given = [Check ?? {}, ...(Checks ?? [])].filter((fields) => Object.keys(fields).length > 0);
        const checks = given.map(({ CheckID, Name, Status, TTL }) => ({
          id: CheckID || undefined,
          name: Name || undefined,
          status: Status,
          ttlMs: TTL,
        }));
        const instance = {
          service: Name,
          id: ID || Name,
          address: Address,
          port: Port,
          tags: Tags ?? [],
          meta: Meta ?? {},
        };
        return await write({ op: 'register', ns: query.ns, ...instance, checks }, request);
      },
    ),
    route('PUT', '/v1/agent/service/deregister/*id', 'Deregister an instance', { query: inSpace }, (request) =>
      write({ op: 'deregister', ns: request.query.ns, id: request.params['id'] }, request),
    ),
    ...setters.map(({ word, status }) =>
      route('PUT', `/v1/agent/check/${word}/*id`, `Report a check as ${status}`, { query: withNote }, (request) =>
        report(request, status, request.query.note),
      ),
    ),
    route('PUT', '/v1/agent/check/update/*id', 'Report a check', { query: inSpace, body: update }, (request) =>
      report(request, request.body.Status, request.body.Output),
    ),
    route('GET', '/v1/health/service/:service', 'Instances with their checks', { query: read }, (request) =>
      backend.show(instances('health', request.params['service'] ?? '', request.query), request.query, request),
    ),
    route('GET', '/v1/catalog/service/:service', 'Instances without their checks', { query: read }, (request) =>
      backend.show(instances('catalog', request.params['service'] ?? '', request.query), request.query, request),
    ),
    route('GET', '/v1/catalog/services', 'Services and their tags', { query: read }, (request) =>
      backend.show(services(request.query.ns), request.query, request),
    ),
    route('GET', '/v1/agent/service/*id', 'One instance', { query: read }, async (request) => {
      const { params, query } = request;
      const { service, instance } = await backend.ask(
        { op: 'instance', ns: query.ns, id: params['id'] },
        query,
        request,
      );
      if (instance === null) throw new HttpError(404, `no instance ${params['id']} is registered`);
      return { body: toHealthEntry(String(service), instance as Instance).Service };
    }),
  ];
}

/** The key that a token has to cover. */
export function requestedRegistryKey({ query }: Incoming<unknown, unknown>): string {
  return namespaceKey(inSpace.parse(query).ns);
}

function instances(name: 'health' | 'catalog', service: string, { ns, passing, tag }: z.output<typeof read>): View {
  const shown = (instance: Instance): object =>
    name === 'health'
      ? { Node: toConsulNode(instance), ...toHealthEntry(service, instance) }
      : toCatalogEntry(service, instance);
  return {
    name,
    question: {
      op: 'health',
      ns,
      service,
      passing: passing && name === 'health',
      tags: tag.filter((text) => text !== ''),
    },
    mark: markOfRow(serviceKey(ns, service)),
    render: (answer) => ({ body: (answer['instances'] as readonly Instance[]).map(shown) }),
  };
}

function services(ns: string): View {
  return {
    name: 'services',
    question: { op: 'services', ns },
    mark: serviceKey(ns, ''),
    render: (answer) => ({ body: answer['services'] }),
  };
}

/** A long output must not cost a check its renewal. The limit counts bytes; a character is never cut in two. */
function shortened(output: string): string {
  return output.slice(0, new TextEncoder().encodeInto(output, new Uint8Array(1000)).read);
}

/** Consul distinguishes nodes from services. Here an instance is both. */
function toConsulNode({ id, address }: Instance): object {
  return { ID: '', Node: address || id, Address: address, Datacenter: 'dc1', TaggedAddresses: null, Meta: {} };
}

function toHealthEntry(service: string, { id, address, port, tags, meta, checks, created }: Instance) {
  return {
    Service: {
      ID: id,
      Service: service,
      Tags: tags,
      Address: address,
      Port: port,
      Meta: meta,
      Weights: { Passing: 1, Warning: 1 },
      EnableTagOverride: false,
      CreateIndex: created,
    },
    Checks: checks.map((check) => ({
      Node: address || id,
      CheckID: check.id,
      Name: check.name,
      Status: check.status,
      Notes: '',
      Output: check.output,
      ServiceID: id,
      ServiceName: service,
      ServiceTags: tags,
      Type: check.ttlMs === null ? '' : 'ttl',
    })),
  };
}

function toCatalogEntry(service: string, instance: Instance): object {
  const { id, address, port, tags, meta, created } = instance;
  return {
    ...toConsulNode(instance),
    ...{ ServiceID: id, ServiceName: service, ServiceAddress: address, ServicePort: port, ServiceTags: tags },
    ...{ ServiceMeta: meta, CreateIndex: created },
  };
}
