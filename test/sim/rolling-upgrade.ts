import { NEWEST_FEATURE_LEVEL } from '../../src/engine/raft/core/configuration.ts';
import type { Calls } from './calls.ts';
import type { Cluster } from './cluster.ts';
import type { Prng } from './prng.ts';

/** What version 0.1.0 announces. */
export const OLD_FEATURE_LEVEL = 1;
const CALL_MS = 500;

/**
 * Restarts members in the new version, one after the other, and keeps asking for the next feature level, mostly too early.
 * Old members run today's code and only announce the old level.
 */
export function upgradeUnderLoad(cluster: Cluster, calls: Calls, prng: Prng): void {
  const { world } = cluster;
  const level = Math.max(OLD_FEATURE_LEVEL, cluster.configuration()?.featureLevel ?? 0) + 1;
  if (level > NEWEST_FEATURE_LEVEL) return;
  world.after(prng.between(100_000, 700_000), null, () => {
    if (world.faults.isHealed) return;
    const old = [...cluster.hosts.values()].find(({ truth }) => truth.maxFeatureLevel < NEWEST_FEATURE_LEVEL);
    if (old !== undefined && world.faults.allow(`upgrade:${old.id}`, 'member-upgraded')) {
      old.kill('upgraded');
      old.truth.maxFeatureLevel = NEWEST_FEATURE_LEVEL;
      world.after(prng.between(1_000, 100_000), null, () => old.boot());
    }
    const node = cluster.leader()?.id ?? prng.pick(cluster.memberIds());
    const options = { changeId: `level-${level}`, expectedIndex: null, timeoutMs: CALL_MS };
    calls.call(
      { client: 'operator', node, timeoutUs: CALL_MS * 1000, isWrite: true },
      async (api) => api.changeMembership({ kind: 'raise-features', level }, options),
      () => world.counters.hit('feature-level-raised'),
      ({ rule }) => world.counters.hit('feature-level-refused', rule === 'old-member' ? 1 : 0),
    );
    upgradeUnderLoad(cluster, calls, prng);
  });
}
