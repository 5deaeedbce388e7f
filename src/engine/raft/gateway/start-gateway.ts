import { z } from 'zod';
import { CallError } from '../../model/calls.ts';
import type { TlsMaterial } from '../adapters/grpc/credentials.ts';
import { systemClock } from '../adapters/system-clock.ts';
import { RaftClient } from '../client/raft-client.ts';
import { CONFIG } from '../machines/config/config-program.ts';
import { REGISTRY, SERVICES } from '../machines/registry/registry-program.ts';
import { foldCase } from '../machines/registry/registry-reads.ts';
import type { TableReader } from '../machines/table/program.ts';
import type { NodeApi, NodeStatus } from '../ports/node-api.ts';
import { Backend, TIMEOUT_MS } from './backend.ts';
import { requestedConfigKey, configMarks, configRoutes } from './config-routes.ts';
import { CriticalInstances } from './critical-instances.ts';
import { HttpServer, HttpError, type HttpOptions } from './http-server.ts';
import { DATACENTER } from './registry-entries.ts';
import { inDatacenter, requestedRegistryKey, registryRoutes } from './registry-routes.ts';
import { memberFieldsProblem } from '../core/member-fields.ts';
import { route, type Route, type Incoming, type Reply } from './route.ts';
import { wallClockAlarm } from '../adapters/wall-clock-alarm.ts';
import {
  type Caller,
  type CallMethod,
  type MayCall,
  expiredToken,
  type Grant,
  TokenError,
  type Tokens,
} from '../ports/caller.ts';
import type { ConfigurationChange } from '../core/configuration.ts';

const PROMOTE_MS = 30_000;
const PAUSE_MS = 500;
const MAX_CHANGE_ID = 255;
const joining = z.object({ ID: z.string().min(1), Addr: z.string().min(1) });

/** The routes for the leader, this member's status, and joining. */
function clusterRoutes(backend: Backend): Route[] {
  const status = (): NodeStatus => backend.node.status();
  const addressOf = (id: string | null): string => status().members.find((member) => member.id === id)?.address ?? '';
  return [
    route('GET', '/v1/status/leader', 'Address of the leader', { query: inDatacenter }, () =>
      Promise.resolve({ body: addressOf(status().leader) }),
    ),
    route('GET', '/v1/status/peers', 'Addresses of the voters', { query: inDatacenter }, () =>
      Promise.resolve({ body: status().members.flatMap(({ role, address }) => (role === 'voter' ? [address] : [])) }),
    ),
    route('GET', '/v1/agent/self', 'The name and datacenter of this member', { query: inDatacenter }, () =>
      Promise.resolve({
        body: {
          Config: { Datacenter: DATACENTER, NodeName: status().memberId, Server: true },
          Stats: { raft: toRaftStats(status()) },
        },
      }),
    ),
    route('GET', '/v1/raft/stats', 'How far this member is', { query: inDatacenter }, () =>
      Promise.resolve({ body: toRaftStats(status()) }),
    ),
    route(
      'POST',
      '/v1/raft/join',
      'Add a member; it is to be started with `join: true`',
      { query: inDatacenter, body: joining },
      async ({ body, authorize }) => {
        authorize('changeMembership', new Uint8Array(0));
        const { ID: id, Addr: address } = body;
        // The leader checks this too, unless it still runs an older version.
        const problem = memberFieldsProblem({ id, address });
        if (problem !== null) throw new HttpError(400, `body: ${problem}`);
        const known = status().members.find((member) => member.id === id);
        if (known !== undefined && known.address !== address)
          throw new HttpError(
            409,
            `${id} is a member already, at ${known.address}: raft-inspector member update changes that`,
          );
        if (known === undefined)
          await change(
            backend,
            { kind: 'add-learner', id, name: id, address },
            `join ${id} ${address}`.slice(0, MAX_CHANGE_ID),
          );
        const isVoter = known?.role === 'voter' || (await promoted(backend, id));
        return { status: isVoter ? 200 : 202, body: { id, address, role: isVoter ? 'voter' : 'learner' } };
      },
    ),
  ];
}

/** Promotes a learner once it has caught up. If that takes too long, it stays a learner and the answer says so. */
async function promoted(backend: Backend, id: string): Promise<boolean> {
  const endsAtMs = performance.now() + PROMOTE_MS;
  while (performance.now() < endsAtMs) {
    try {
      await change(backend, { kind: 'promote', id }, `promote ${id}`);
      return true;
    } catch (error) {
      if (!(error instanceof CallError) || error.outcome === 'unknown') throw error;
      if (error.rule === 'already-voter') return true;
      if (!['learner-lagging', 'change-pending', 'no-commit-in-term', 'margin-lost'].includes(error.rule)) throw error;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
  return false;
}

function change(backend: Backend, what: ConfigurationChange, changeId: string): Promise<unknown> {
  return backend.cluster.changeMembership(what, { changeId, expectedIndex: null, timeoutMs: TIMEOUT_MS });
}

/** Uses the names of hashicorp/raft's statistics, so that existing monitoring works. */
function toRaftStats(status: NodeStatus): Record<string, string> {
  const { role, term, lastEntry, commitIndex, appliedIndex, snapshotIndex, members, memberId, leader } = status;
  const state = role === 'leader' ? 'Leader' : role === 'follower' ? 'Follower' : 'Candidate';
  return Object.fromEntries(
    Object.entries({
      ...{ state, term, last_log_index: lastEntry.index, last_log_term: lastEntry.term, commit_index: commitIndex },
      ...{
        applied_index: appliedIndex,
        last_snapshot_index: snapshotIndex,
        num_peers: Math.max(0, members.length - 1),
      },
      ...{ server_id: memberId, leader_id: leader ?? '' },
    }).map(([name, value]) => [name, String(value)]),
  );
}

export interface GatewayOptions
  extends RouteGuard, Omit<HttpOptions, 'leaderContact' | 'queryHeaders' | 'unserved' | 'mayIndent'> {
  /** The rows of this member's state machine. */
  readonly table: TableReader;
  /** This member's own gRPC port, from which the others are learned. */
  readonly member: string;
  /** HTTP is plain text even where the member has certificates. */
  readonly insecureLoopback: boolean;
}

/** The machines that speak HTTP, and the rows whose changes wake long polls. */
const MACHINES = {
  registry: {
    program: REGISTRY,
    marks: SERVICES,
    foldMark: foldCase,
    routes: registryRoutes,
    keyOf: requestedRegistryKey,
    http: {
      queryHeaders: { ns: 'x-consul-namespace', partition: 'x-consul-partition' },
      unserved: ['/v1/kv/'],
      mayIndent: true,
    },
  },
  config: {
    program: CONFIG,
    marks: configMarks,
    foldMark: (mark: string) => mark,
    routes: configRoutes,
    keyOf: requestedConfigKey,
    http: { queryHeaders: {}, unserved: [], mayIndent: false },
  },
} as const;

export type GatewayMachine = keyof typeof MACHINES;

export interface Gateway {
  renewCertificate(tls: TlsMaterial): void;
  close(): Promise<void>;
}

/** Serves a member's state machine by HTTP. */
export async function startGateway(
  machine: GatewayMachine,
  node: NodeApi,
  { member, table, tls, insecureLoopback, ...options }: GatewayOptions,
): Promise<Gateway> {
  const security = tls === null ? { insecureLoopback: true } : { tls };
  const isJudged = options.mayCall !== undefined;
  const client = new RaftClient({ endpoints: [member], ...security, exactlyOnce: true, name: 'gateway', isJudged });
  const { routes, keyOf, http } = MACHINES[machine];
  const backend = new Backend(node, client, MACHINES[machine], table);
  try {
    const served = [
      ...routes(backend).map((route) => guarded(route, route.method === 'GET' ? 'query' : 'propose', keyOf, options)),
      // The status needs no token, as on the gRPC port.
      ...clusterRoutes(backend).map((route) =>
        route.method === 'GET' ? route : guarded(route, 'changeMembership', () => '', options),
      ),
    ];
    const server = await HttpServer.start(served, {
      ...options,
      ...http,
      tls: insecureLoopback ? null : tls,
      leaderContact: () => backend.leaderContact(),
    });
    const critical = machine === 'registry' ? new CriticalInstances(backend, table, systemClock, options.onBug) : null;
    return {
      renewCertificate(renewed) {
        server.renewCertificate(renewed);
        client.renewCertificate(renewed);
      },
      async close() {
        critical?.close();
        await server.close();
        await backend.close();
      },
    };
  } catch (error) {
    await backend.close();
    throw error;
  }
}

type Request = Incoming<unknown, unknown>;

export interface RouteGuard {
  /** Without it, no token is required. */
  readonly tokens: Tokens | undefined;
  /** Absent: the service has no rules of its own. */
  readonly mayCall: MayCall | undefined;
  readonly refused: (rule: string, from: string) => void;
}

/**
 * The route, for callers whose token allows `method` on the key of the request. `mayCall` needs the bytes for the state
 * machine, so it is asked later, through the `authorize` of the request.
 */
function guarded(
  route: Route,
  method: CallMethod,
  keyOf: (request: Request) => string,
  { tokens, mayCall, refused }: RouteGuard,
): Route {
  const judgedAs = (caller: Caller, request: Request): Request => ({
    ...request,
    caller,
    authorize(called, bytes) {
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
