import type { ClusterKind } from '../../live/cluster.ts';
import type { DrillTiming } from '../../live/servers/driver.ts';
import { productNamed, PRODUCTS } from '../../products/index.ts';

/** The practice cluster runs the embedded engine. It is the default, and the only one that supports every scenario. */
export const PRACTICE_ENGINE: ClusterKind = 'native';

/** The products whose real servers a drill can start. */
export const SERVER_PRODUCTS = PRODUCTS.filter(({ server }) => server?.openDrill != null);

/** The values of `engine` in a drill file. */
export const ENGINES: readonly ClusterKind[] = [PRACTICE_ENGINE, ...SERVER_PRODUCTS.map(({ name }) => name)];

export function startsRealServers(engine: ClusterKind): boolean {
  return SERVER_PRODUCTS.some(({ name }) => name === engine);
}

/** Whether a drill may write keys to a cluster of this kind. */
export function writesKeys(kind: ClusterKind): boolean {
  return productNamed(kind).drill.writesKeys;
}

/** The limits of a scenario, adjusted to the time that an engine needs for an election. A drill file overrides them. */
export function limitsOn<Limits extends { readonly electionMs?: number | undefined }>(
  engine: ClusterKind,
  { limits }: { readonly limits: Limits },
  timing: DrillTiming,
): Limits {
  if (limits.electionMs === undefined) return limits;
  return { ...limits, electionMs: Math.max(limits.electionMs, productNamed(engine).drill.electionMs[timing]) };
}
