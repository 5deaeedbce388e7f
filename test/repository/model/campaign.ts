import { type Counts, runSequence } from './judge.ts';
import { SimulatedWorld } from './simulated.ts';

export interface Campaign {
  sequences: number;
  failures: string[];
  counts: Counts;
}

/** Runs the simulated sequences of a range of seeds, until this many have failed. */
export async function runCampaign(first: number, last: number, maxFailures = 1): Promise<Campaign> {
  const campaign: Campaign = { sequences: 0, failures: [], counts: {} };
  for (let seed = first; seed <= last && campaign.failures.length < maxFailures; seed++, campaign.sequences++)
    await runSequence(
      seed,
      new SimulatedWorld(seed),
      campaign.counts,
      first === last ? console.error : undefined,
    ).catch((error: Error) => campaign.failures.push(error.message.split('\n')[0]!));
  return campaign;
}
