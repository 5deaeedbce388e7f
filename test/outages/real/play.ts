// Plays one story on a bed of its own, from the healthy cluster to the verdict.
import { type Bed, startBed } from '../../hosts/bed/bed.ts';
import type { Story } from '../story.ts';
import { isDiskIntact } from './disks.ts';
import { breakByStory } from './events.ts';
import { isPassed, judge, type Judgement } from './judge.ts';
import { type Observation, observeUntil, renderObservation } from './observe.ts';
import { type FirstAnswers, operate } from './robot.ts';
import { listReachable, makeStage, type Product, type Stage } from './stage.ts';

export interface Outcome extends Judgement {
  readonly trail: readonly string[];
  readonly first: Readonly<FirstAnswers>;
}

function hasMajority({ hosts }: Observation): boolean {
  const serving = hosts.filter(({ isServing }) => isServing);
  return serving.some(({ voters }) => serving.length > voters.length / 2);
}

/** Lets the robot repair a bed that `story` has broken. */
export async function repairAndJudge(stage: Stage, story: Story): Promise<Outcome> {
  // A leader that has just lost its majority answers reads for a moment longer.
  const before = await observeUntil(stage, 3000, (seen) => !seen.isServing || hasMajority(seen));
  const hadIntactDisk = listReachable(stage).some((n) => isDiskIntact(stage, n));
  stage.note(`before: ${renderObservation(before)}`);
  const operation = await operate(stage);
  const after = await observeUntil(stage, 15_000, ({ isWhole, isServing }) =>
    operation.end === 'finished' ? isWhole : isServing || !before.isServing,
  );
  stage.note(`after: ${renderObservation(after)}`);
  const judgement = judge({ story, acknowledged: stage.ledger.acknowledged, hadIntactDisk, before, operation, after });
  return { ...judgement, trail: operation.trail, first: operation.first };
}

export async function noteServerLogs(bed: Bed, note: Stage['note']): Promise<void> {
  for (const n of bed.hosts) if (bed.isOn(n)) note(`log of ${bed.name(n)}:\n${await bed.log(n, 150)}`);
}

/** @param note Receives the transcript, and the logs of the servers if the story goes wrong. */
export async function playOnHosts(product: Product, story: Story, note?: Stage['note']): Promise<Outcome> {
  let bed: Bed | undefined;
  let outcome: Outcome;
  try {
    bed = await startBed({ product, hosts: story.size, lifeSeconds: 1800 });
    const stage = makeStage(bed, note);
    stage.note('the bed is healthy');
    await breakByStory(stage, story);
    outcome = await repairAndJudge(stage, story);
  } catch (error) {
    const first = { diagnosis: null, situation: null, loss: null };
    outcome = { verdict: 'not set up', reason: (error as Error).message, trail: [], first };
  }
  try {
    if (bed && note && !isPassed(outcome.verdict)) await noteServerLogs(bed, note);
    return outcome;
  } finally {
    await bed?.stop();
  }
}
