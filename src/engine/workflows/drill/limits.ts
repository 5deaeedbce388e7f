import type { DrillLimits } from './drill-file.ts';
import type { Engine } from './engines.ts';
import type { Scenario } from './scenario.ts';

type Timing = Scenario['timing'];

/**
 * How long servers take until another one leads, in milliseconds. etcd waits a second and more before it elects. Consul
 * takes 2 to 3 s with the timing it advises for production, and up to 17 s with its default. The embedded engine is as
 * quick as a scenario wants it, unless it runs with the timing for slow links.
 */
const ELECTION_MS: Readonly<Record<Engine, Readonly<Record<Timing, number>>>> = {
  native: { fast: 0, calm: 5000 },
  etcd: { fast: 5000, calm: 5000 },
  consul: { fast: 5000, calm: 20_000 },
};

/** What a scenario has to reach on an engine. A limit in the drill file counts instead. */
export function limitsOn(engine: Engine, { limits }: Pick<Scenario, 'limits'>, timing: Timing): DrillLimits {
  if (limits.electionMs === undefined) return limits;
  return { ...limits, electionMs: Math.max(limits.electionMs, ELECTION_MS[engine][timing]) };
}
