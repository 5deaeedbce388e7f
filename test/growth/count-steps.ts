// Counts the steps that a job takes: how often V8 enters a function or a block, and how many items `includes` and
// `indexOf` pass. Unlike a time, that is the same on every run. It needs a process of its own with
// --jitless, because compiled code does not count all its calls.
import { Session } from 'node:inspector/promises';
import { buildCatalog } from '../../src/engine/workflows/repository/history/model.ts';
import { planPrune } from '../../src/engine/workflows/repository/history/retention.ts';
import { chooseRestore } from '../../src/engine/workflows/repository/history/target.ts';
import { findDeletedEarlier, findCandidates } from '../../src/engine/workflows/keys/candidates.ts';
import { HistoryReader } from '../../src/engine/workflows/keys/history.ts';
import { listKeys } from '../../src/engine/workflows/keys/listing.ts';
import { checkFindings } from '../../src/engine/workflows/repository/protection/losses.ts';
import { ALL, deleteFolders } from './key-worlds.ts';
import { generateBackups, SHAPES, summarize } from './repositories.ts';

const NOW_MS = Date.UTC(2026, 5, 1);

/** Each prepares an input of this size, and returns the work that is counted. */
const JOBS: Record<string, (size: number) => () => unknown> = {
  'inspect history after many deletes': (keys) => {
    const sources = deleteFolders(keys);
    return async () => (await HistoryReader.open(sources, ALL)).combine();
  },
  'inspect keys after many deletes': (keys) => {
    const sources = deleteFolders(keys);
    return () => listKeys(sources, ALL, { limit: 10, depth: undefined, withValues: false });
  },
  'the choice of kv restore after many deletes': (keys) => {
    const sources = deleteFolders(keys);
    return async () => {
      const { candidates } = await findCandidates(sources, ALL, {});
      findDeletedEarlier(candidates, new Set(candidates), sources.rules);
    };
  },
};
for (const [name, shape] of Object.entries(SHAPES))
  JOBS[`a repository with ${name}`] = (snapshots) => {
    const listed = generateBackups(snapshots, shape, NOW_MS);
    return () => {
      const catalog = buildCatalog(summarize(listed), NOW_MS);
      checkFindings(catalog);
      chooseRestore(catalog, {});
      const retention = { keep: 1, keepWithinMs: snapshots * 1_800_000, keepDaily: 1000, removesUnexplained: true };
      planPrune(catalog, retention, { damaged: new Set(), isShipping: true });
    };
  };

export async function countSteps(sizes: readonly number[]): Promise<Record<string, number[]>> {
  let passed = 0;
  for (const name of ['includes', 'indexOf'] as const) {
    const search = Array.prototype[name] as (...args: unknown[]) => unknown;
    Object.defineProperty(Array.prototype, name, {
      value(this: unknown[], ...args: unknown[]) {
        passed += this.length;
        return search.apply(this, args);
      },
    });
  }
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  async function takeCount(): Promise<number> {
    const { result } = await session.post('Profiler.takePreciseCoverage');
    const ranges = result.flatMap(({ functions }) => functions.flatMap((each) => each.ranges));
    const count = ranges.reduce((sum, range) => sum + range.count, passed);
    passed = 0;
    return count;
  }
  const counts: Record<string, number[]> = {};
  for (const [name, prepare] of Object.entries(JOBS))
    for (const size of sizes) {
      const work = prepare(size);
      await takeCount();
      await work();
      (counts[name] ??= []).push(await takeCount());
    }
  return counts;
}
