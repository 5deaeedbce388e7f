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

/** Whether a drill that only stops members writes keys to the operator's own cluster of this kind. */
export function writesKeys(kind: ClusterKind): boolean {
  return productNamed(kind).drill.writesKeys;
}

/** Whether the clients of this kind of cluster learn the index or revision of each write. */
export function numbersWrites(kind: ClusterKind): boolean {
  return productNamed(kind).drill.numbersWrites;
}

/** The limits of a scenario, adjusted to what an engine needs and what it can show. A drill file overrides them. */
export function limitsOn<Limits extends Readonly<Partial<Record<'electionMs' | 'rpoDuplicated', number | undefined>>>>(
  engine: ClusterKind,
  scenario: { readonly limits: Limits },
  timing: DrillTiming,
): Limits {
  const { drill } = productNamed(engine);
  const limits: { -readonly [Name in keyof Limits]: Limits[Name] } = { ...scenario.limits };
  if (!drill.numbersWrites) delete limits.rpoDuplicated;
  if (limits.electionMs === undefined) return limits;
  return { ...limits, electionMs: Math.max(limits.electionMs, drill.electionMs[timing]) };
}
