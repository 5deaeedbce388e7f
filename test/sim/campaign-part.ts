import { runCampaign, type CampaignReport } from './campaign.ts';
import { continueAfter, judgeRecovery, type RecoveryVerdict } from './recovery-judge.ts';
import { runRestores } from './restore.ts';
import type { SimulationResult } from './simulation-options.ts';
import { runSeed } from './simulation.ts';

/** What only happens once a disk was recovered or a backup restored. */
const SECOND_LIFE_COUNTERS = [
  'crash-in-bootstrap',
  'old-generation-refused',
  'restored',
  'restored-twice',
  'peer-refused-other-lineage',
  'peer-refused-storing-lineage',
  'foreign-client-refused',
] as const;

/** A stretch of seeds for one process. */
export interface CampaignPart {
  readonly from: number;
  readonly seeds: number;
  /** Names of the bugs to plant in the engine. */
  readonly bugs: readonly string[];
}

/**
 * Runs seeds here. Those that end without a quorum are also given to `recover pick`, whose word is held against the
 * truth.
 */
export async function runPart({ from, seeds }: CampaignPart): Promise<CampaignReport> {
  const verdicts = new Map<string, number>();
  const count = (name: string, by = 1): void => void verdicts.set(name, (verdicts.get(name) ?? 0) + by);
  const report = await runCampaign({
    from,
    seeds,
    nowMs: () => performance.now(),
    onSeed: async (result) => {
      if (!result.plan.endsInQuorumLoss || result.violations.length > 0) return [];
      const verdict = await judgeRecovery(result);
      if (verdict === null) return [];
      const { source, loss } = verdict.report;
      const name = `recovery-${source === null ? 'refused' : loss.proof}${verdict.missing === null ? '' : '-and-something-missing'}`;
      count(name);
      const complaints = verdict.complaints.map((message) => ({
        rule: 'recovery',
        node: source ?? 'none',
        message,
        atUs: result.virtualUs,
        event: result.events,
      }));
      if (complaints.length > 0) return complaints;
      return (await runLaterLives(result, verdict, 0)).flatMap(({ counters, violations }) => {
        count('second-life');
        for (const value of SECOND_LIFE_COUNTERS) count(value, counters[value] ?? 0);
        return violations.map((violation) => ({ ...violation, rule: `second-life/${violation.rule}` }));
      });
    },
  });
  for (const [name, hits] of verdicts) report.counters[name] = (report.counters[name] ?? 0) + hits;
  return report;
}

/** The recovery of the picked disk, and for every other seed that ends in a power cut, two restores of a backup. */
async function runLaterLives(
  first: SimulationResult,
  verdict: RecoveryVerdict,
  keepLines: number,
): Promise<SimulationResult[]> {
  const recovered = await continueAfter(first, verdict, keepLines);
  const restored = BigInt(first.seed) % 20n === 19n ? await runRestores(first, keepLines) : [];
  return recovered === null ? restored : [recovered, ...restored];
}

/** The run of a seed; its second life instead, where only that has a violation. */
export async function replaySeed(seed: string, keepLines: number): Promise<SimulationResult> {
  const first = await runSeed({ seed, keepLines });
  const verdict = first.plan.endsInQuorumLoss && first.violations.length === 0 ? await judgeRecovery(first) : null;
  const later = verdict === null ? [] : await runLaterLives(first, verdict, keepLines);
  return later.find(({ violations }) => violations.length > 0) ?? first;
}
