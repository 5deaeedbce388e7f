import { type Counts, runSequence } from './judge.ts';
import { runMonths } from './months.ts';
import { SimulatedWorld } from './simulated.ts';
import { runYears } from './years.ts';

export interface Campaign {
  sequences: number;
  failures: string[];
  counts: Counts;
}

const KINDS = {
  sequences: (seed: number, counts: Counts, log?: (line: string) => void) =>
    runSequence(seed, new SimulatedWorld(seed), counts, log),
  months: runMonths,
  years: runYears,
};

export type CampaignKind = keyof typeof KINDS;

/** Runs the simulations of a range of seeds, until this many have failed. */
export async function runCampaign(
  first: number,
  last: number,
  maxFailures = 1,
  kind: CampaignKind = 'sequences',
): Promise<Campaign> {
  const campaign: Campaign = { sequences: 0, failures: [], counts: {} };
  for (let seed = first; seed <= last && campaign.failures.length < maxFailures; seed++, campaign.sequences++)
    await KINDS[kind](seed, campaign.counts, first === last ? console.error : undefined).catch((error: Error) =>
      campaign.failures.push(error.message.split('\n')[0]!),
    );
  return campaign;
}
