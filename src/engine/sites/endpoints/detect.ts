import { NoClusterError } from '../../errors.ts';
import { DETECT_MS } from '../../live/client-conventions.ts';
import type { ClusterKind } from '../../live/cluster.ts';
import type { Connection } from '../../live/connection.ts';
import { isPortOpen } from '../../live/probes.ts';
import { PREFERRED_KIND, PRODUCTS } from '../../products/index.ts';
import { addressOf, splitAddress } from '../../system/route.ts';
import { hasTimeLimit, withinTimeLimit } from '../../system/time-limit.ts';

const LOCAL_CONNECT_MS = 500;
const SLOW_DETECT_MS = 5000;
/** With `--timeout`, a slow server gets a third of that time, up to this. */
const LIMITED_DETECT_MS = 10_000;

/**
 * Finds out which product runs at the endpoints. The first probe that identifies one wins. Returns null if none does.
 * @param own A second connection to try for a product, with the certificates that are meant for it.
 */
export async function detectKind(
  connection: Connection,
  own: (kind: ClusterKind) => Connection | null = () => null,
): Promise<ClusterKind | null> {
  const probe = (timeoutMs: number): Promise<ClusterKind | null> => {
    const probes = PRODUCTS.flatMap(({ name, client }) =>
      [connection, own(name) ?? []].flat().map(async (each) => {
        const kind = await client.detect(each, timeoutMs);
        if (kind === null) throw new Error(`not ${name}`);
        return kind;
      }),
    );
    return Promise.any(probes).catch(() => null);
  };
  const startedAt = performance.now();
  const kind = (await probe(DETECT_MS)) ?? kindOfPorts(connection);
  if (kind !== null) return kind;
  // A time-out says nothing about the product, so a server that accepts connections gets more time.
  const wasSlow = performance.now() - startedAt >= DETECT_MS * 0.9;
  const longerMs = hasTimeLimit() ? withinTimeLimit(3 * LIMITED_DETECT_MS) / 3 : SLOW_DETECT_MS;
  const isWorthIt = wasSlow && longerMs > DETECT_MS && (hasTimeLimit() || (await isAnyOpen(connection)));
  const hasUrl = connection.endpoints.some((endpoint) => /^https?:\/\//i.test(endpoint));
  return (isWorthIt ? await probe(longerMs) : null) ?? (hasUrl ? PREFERRED_KIND : null);
}

async function isAnyOpen({ endpoints }: Connection): Promise<boolean> {
  const ports = endpoints.map((endpoint) => isPortOpen(addressOf(endpoint), AbortSignal.timeout(DETECT_MS)));
  return (await Promise.all(ports)).includes(true);
}

/** If no server says what it is, as in an outage, its default port is the best guess. */
function kindOfPorts({ endpoints }: Connection): ClusterKind | null {
  const portOf = (endpoint: string): number => splitAddress(addressOf(endpoint)).port;
  const usual = PRODUCTS.find(
    ({ client: { localEndpoint } }) =>
      localEndpoint !== null && endpoints.every((endpoint) => portOf(endpoint) === portOf(localEndpoint)),
  );
  return usual?.name ?? null;
}

/**
 * Returns the default endpoint of the server that listens on this host, if there is one.
 * @throws {NoClusterError} When no kind is given and servers of several products listen.
 */
export async function findLocalEndpoints(kind: ClusterKind | undefined): Promise<string[]> {
  const probes = PRODUCTS.map(async ({ name, client: { localEndpoint } }) => {
    if (localEndpoint === null || (kind ?? name) !== name) return [];
    const isOpen = await isPortOpen(localEndpoint.replace(/^https?:\/\//, ''), AbortSignal.timeout(LOCAL_CONNECT_MS));
    return isOpen ? [{ name, localEndpoint }] : [];
  });
  const listening = (await Promise.all(probes)).flat();
  if (listening.length > 1)
    throw new NoClusterError(
      `no cluster given, and ${listening.map(({ name }) => name).join(' and ')} both listen on this host`,
      `Say which you mean: --cluster-kind ${listening[0]?.name ?? ''}`,
    );
  return listening.map(({ localEndpoint }) => localEndpoint);
}
