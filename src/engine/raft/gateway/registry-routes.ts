import { z } from 'zod';
import { namespaceKey } from '../access/request-keys.ts';
import type { JsonObject } from '../client/json-client.ts';
import type { Check, Instance } from '../machines/registry/registry-program.ts';
import type { Backend, View, OnBehalf } from './backend.ts';
import { HttpError } from './http-server.ts';
import { firstBytes } from './instance-details.ts';
import { checkUpdate, ownPartition, registration, toRegisterCommand } from './registration.ts';
import { DATACENTER, toEntry, toService } from './registry-entries.ts';
import { nodesView, servicesView, serviceView, stateView } from './registry-views.ts';
import { duration, queryFlag, reading, type Incoming, route, type Route, type Reply, unsupported } from './route.ts';

/** A longer output is cut, because it must not cost a check its renewal. */
const OUTPUT_BYTES = 1000;

const datacenter = z.literal(['', DATACENTER], `must be ${DATACENTER}, the only datacenter`).optional();

/** A request that is meant for another place must neither change this one, nor take its answer for that of the other. */
export const inDatacenter = z.object({ dc: datacenter, datacenter, partition: ownPartition });
const inSpace = inDatacenter.extend({
  ns: z
    .string()
    .default('')
    .transform((ns) => ns || 'default'),
});
const withNote = inSpace.extend({ note: z.string().default('') });
const registering = inSpace.extend({ 'replace-existing-checks': queryFlag.default(false).catch(false) });
const read = inSpace
  .extend({
    ...reading.shape,
    consistent: queryFlag.default(false).catch(false),
    max_stale: duration.optional().catch(undefined),
    passing: queryFlag.default(false),
    tag: z.array(z.string()).default([]),
    filter: unsupported,
    'node-meta': unsupported,
    peer: unsupported,
    'sameness-group': unsupported,
  })
  .refine(({ ns }) => ns !== '*', 'ns: must name one namespace')
  .refine(({ stale, consistent }) => !(stale && consistent), 'stale and consistent exclude each other')
  // A current answer meets any `max_stale`. To Consul, a wait of 0 means the default.
  .transform((query) => ({ ...query, stale: query.stale && !query.max_stale, wait: query.wait || undefined }));

/** The part of Consul's API that services and their agents use, over the registry. */
export function registryRoutes(backend: Backend): Route[] {
  const propose = async (payload: Uint8Array, request: OnBehalf): Promise<Reply> => ({
    index: Number((await backend.propose(payload, request))['index']),
    isConfirmed: true,
  });
  const write = async (command: JsonObject, request: OnBehalf): Promise<Reply> =>
    await propose(backend.admit(command, request), request);
  const report = (
    request: Incoming<{ ns: string }, unknown>,
    status: Check['status'],
    output: string,
  ): Promise<Reply> => {
    const { params, query } = request;
    return write(
      { op: 'report', ns: query.ns, check: params['id'], status, output: firstBytes(output, OUTPUT_BYTES) },
      request,
    );
  };
  const listing = (path: string, summary: string, view: (query: z.output<typeof read>, name: string) => View): Route =>
    route('GET', path, summary, { query: read }, (request) => {
      const [name = ''] = Object.values(request.params);
      return backend.show(view(request.query, name), request.query, request);
    });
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
      { query: registering, body: registration },
      async (request) => {
        const { query, body } = request;
        // A token is checked against ?ns= alone.
        if (body.Namespace && body.Namespace !== query.ns)
          throw new HttpError(400, `body: Namespace: also name it in the query, as ?ns=${body.Namespace}`);
        const { ns, 'replace-existing-checks': replacesChecks } = query;
        const command = (old: Instance | null) =>
          toRegisterCommand(body, { ns, from: request.from, old, replacesChecks });
        // A refused caller must not learn from an error what is registered.
        const asNew = backend.admit(command(null), request);
        const { instance } = await backend.askUnjudged(
          { op: 'instance', ns, id: body.ID ?? body.Name },
          { stale: false },
        );
        return await (instance === null ? propose(asNew, request) : write(command(instance as Instance), request));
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
    route('PUT', '/v1/agent/check/update/*id', 'Report a check', { query: inSpace, body: checkUpdate }, (request) =>
      report(request, request.body.Status, request.body.Output),
    ),
    listing('/v1/health/service/*service', 'Instances with their checks', (query, service) =>
      serviceView('health', service, query),
    ),
    listing('/v1/health/checks/*service', 'The checks of a service', ({ ns }, service) =>
      serviceView('checks', service, { ns }),
    ),
    listing('/v1/health/state/:state', 'The checks that have a status, or any', ({ ns }, state) =>
      stateView(ns, state),
    ),
    listing('/v1/catalog/service/*service', 'Instances without their checks', ({ ns, tag }, service) =>
      serviceView('catalog', service, { ns, tag }),
    ),
    listing('/v1/catalog/services', 'Services and their tags', ({ ns }) => servicesView(ns)),
    listing('/v1/catalog/nodes', 'The addresses that have instances', ({ ns }) => nodesView(ns)),
    route('GET', '/v1/agent/service/*id', 'One instance', { query: read }, async (request) => {
      const { params, query } = request;
      const { service, instance } = await backend.ask(
        { op: 'instance', ns: query.ns, id: params['id'] },
        query,
        request,
      );
      if (instance === null) throw new HttpError(404, `no instance ${params['id']} is registered`);
      return { body: toService(toEntry(String(service), instance as Instance)), isConfirmed: !query.stale };
    }),
  ];
}

/** The key that a token has to cover. */
export function requestedRegistryKey({ query }: Incoming<unknown, unknown>): string {
  return namespaceKey((query as z.output<typeof inSpace>).ns);
}
