// Plays one story of a change, on a bed of hosts or in a StatefulSet of its own.
import { type Bed, startBed } from '../../../hosts/bed/bed.ts';
import type { KubernetesBed, ProductName } from '../../../kubernetes/bed/bed.ts';
import { Operator } from '../../../kubernetes/operator.ts';
import { isPassed, type Judgement } from '../judge.ts';
import { noteServerLogs } from '../play.ts';
import { makeStage, type Product, type Stage } from '../stage.ts';
import { siteInPods } from './in-pods.ts';
import { siteOnHosts } from './on-hosts.ts';
import { Performance } from './performance.ts';
import type { Site } from './site.ts';
import type { ChangeStory } from './story.ts';

export interface ChangeOutcome extends Judgement {
  readonly trail: readonly string[];
}

async function playAt(open: () => Promise<Site>, story: ChangeStory): Promise<ChangeOutcome> {
  let performance: Performance | undefined;
  try {
    const site = await open();
    site.note('the cluster is healthy');
    await site.prepare(story);
    performance = new Performance(site, story);
    return { ...(await performance.play()), trail: performance.trail };
  } catch (error) {
    return { verdict: 'not set up', reason: (error as Error).message, trail: performance?.trail ?? [] };
  }
}

/** @param note Receives the transcript, and the logs of the servers if the story goes wrong. */
export async function playChangeOnHosts(
  product: Product,
  story: ChangeStory,
  note?: Stage['note'],
): Promise<ChangeOutcome> {
  let bed: Bed | undefined;
  const open = async (): Promise<Site> => {
    bed = await startBed({ product, spares: story.change === 'move' ? 1 : 0, electionMs: 500, lifeSeconds: 1800 });
    return siteOnHosts(makeStage(bed, note), story);
  };
  try {
    const outcome = await playAt(open, story);
    if (bed && note && !isPassed(outcome.verdict)) await noteServerLogs(bed, note);
    return outcome;
  } finally {
    await bed?.stop();
  }
}

export async function playChangeInPods(
  bed: KubernetesBed,
  product: ProductName,
  story: ChangeStory,
  note: Stage['note'] = () => undefined,
): Promise<ChangeOutcome> {
  let operator: Operator | undefined;
  try {
    return await playAt(async () => siteInPods((operator = await Operator.deploy(bed, product)), note), story);
  } finally {
    await operator?.workload.remove();
  }
}
