import type { ClusterKind } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import type { HashicorpKind } from '../../products/hashicorp/live/products.ts';

/** How long the endpoints have to say what they are. */
const DETECT_MS = 1500;

/**
 * What runs at the endpoints, from the first that says. With a scheme it is an HTTP API: that of Consul, Nomad or Vault,
 * else etcd's. Without one etcd's status call is tried, which the embedded engine answers as unknown. Null: no answer.
 */
export async function detectKind(connection: Connection): Promise<ClusterKind | null> {
  const { hasScheme } = await import('../../products/etcd/live/endpoint.ts');
  const product = productAt(connection);
  if (connection.endpoints.some(hasScheme)) return (await product) ?? 'etcd';
  return (await speaksGrpc(connection)) ?? product;
}

async function speaksGrpc(connection: Connection): Promise<ClusterKind | null> {
  const [{ EtcdCallError, EtcdClient }, { METHODS }] = await Promise.all([
    import('../../products/etcd/live/etcd-client.ts'),
    import('../../products/etcd/live/methods.ts'),
  ]);
  const client = new EtcdClient({ tls: connection.tls, user: null, anyHostName: true });
  try {
    const kinds = connection.endpoints.map(async (endpoint): Promise<ClusterKind> => {
      try {
        await client.call(endpoint, METHODS.status, {}, DETECT_MS);
        return 'etcd';
      } catch (error) {
        // An HTTP/1 server answers a gRPC call with "404 page not found" or a bad request, which says nothing of Raft.
        if (error instanceof EtcdCallError && error.isUnknownCall && !/HTTP/i.test(error.message)) return 'native';
        if (error instanceof EtcdCallError && error.message.startsWith('etcdserver: ')) return 'etcd';
        throw error;
      }
    });
    return await Promise.any(kinds);
  } catch {
    return null;
  } finally {
    client.close();
  }
}

/** Calls that each product answers to anybody, and no other product in the same way. */
const SIGNS: readonly (readonly [HashicorpKind, path: string, sign: RegExp])[] = [
  ['vault', '/v1/sys/health', /"sealed":/],
  ['nomad', '/v1/agent/health', /"(?:server|client)":/],
  ['consul', '/v1/agent/health/service/name/raft-inspector', /^(?:\[|Permission denied|ACL not found)/],
];

async function productAt({ endpoints, tls, serverName }: Connection): Promise<HashicorpKind | null> {
  const { HttpClient } = await import('../../system/http.ts');
  const client = new HttpClient({ tls, serverName: serverName ?? null, headers: {} });
  const tries = endpoints.flatMap((endpoint) => {
    const url = endpoint.includes('://')
      ? endpoint.replace(/\/+$/, '')
      : `http${tls === null ? '' : 's'}://${endpoint}`;
    return SIGNS.map(async ([kind, path, sign]) => {
      const { body } = await client.ask(`${url}${path}`, { timeoutMs: DETECT_MS });
      if (!sign.test(body)) throw new Error(`not ${kind}`);
      return kind;
    });
  });
  return Promise.any(tries).catch(() => null);
}
