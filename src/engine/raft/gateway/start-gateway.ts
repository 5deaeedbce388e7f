import type { TlsMaterial } from '../adapters/grpc/credentials.ts';
import { RaftClient } from '../client/raft-client.ts';
import { CONFIG } from '../machines/config/config-program.ts';
import { REGISTRY } from '../machines/registry/registry-program.ts';
import type { NodeApi } from '../ports/node-api.ts';
import { Backend } from './backend.ts';
import { clusterRoutes } from './cluster-routes.ts';
import { configKeyOf, configMarks, configRoutes } from './config-routes.ts';
import { guarded, type RouteGuard } from './guarded-routes.ts';
import { HttpServer } from './http-server.ts';
import { registryKeyOf, registryMarks, registryRoutes } from './registry-routes.ts';

export interface GatewayOptions extends RouteGuard {
  readonly clusterId: string;
  /** Where HTTP is served. */
  readonly host: string;
  readonly port: number;
  /** This member's own gRPC port, from which the others are learned. */
  readonly member: string;
  readonly tls: TlsMaterial | null;
  /** HTTP is plain text even where the member has certificates. */
  readonly insecureLoopback: boolean;
  readonly onBug: (error: unknown) => void;
}

/** The machines that speak HTTP, and the rows whose changes wake long polls. */
const MACHINES = {
  registry: { program: REGISTRY, marks: registryMarks, routes: registryRoutes, keyOf: registryKeyOf },
  config: { program: CONFIG, marks: configMarks, routes: configRoutes, keyOf: configKeyOf },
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
  { member, tls, insecureLoopback, ...options }: GatewayOptions,
): Promise<Gateway> {
  const security = tls === null ? { insecureLoopback: true } : { tls };
  const isJudged = options.mayCall !== undefined;
  const client = new RaftClient({ endpoints: [member], ...security, exactlyOnce: true, name: 'gateway', isJudged });
  const { program, marks, routes, keyOf } = MACHINES[machine];
  const backend = new Backend(node, client, program, marks);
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
      tls: insecureLoopback ? null : tls,
      leaderContact: () => backend.leaderContact(),
    });
    return {
      renewCertificate(renewed) {
        server.renewCertificate(renewed);
        client.renewCertificate(renewed);
      },
      async close() {
        await server.close();
        backend.close();
      },
    };
  } catch (error) {
    backend.close();
    throw error;
  }
}
