// One seed: a cluster, a job for its operators, and what happens while they work. This is the entry of the bundle.
import { Prng } from '../../sim/prng.ts';
import { drawStory, formatStory, type PodEventKind, type Story } from '../story.ts';
import type { Promised } from './checks.ts';
import { type Job, Team } from './jobs.ts';
import { drawPodStory } from './pods.ts';
import type { Tally } from './repair.ts';
import { Stage } from './stage.ts';
import { type ProductName, World } from './world.ts';

const PRODUCTS: readonly ProductName[] = ['etcd', 'consul', 'vault', 'nomad'];
const JOB_MIX: readonly Job[] = [...Array<Job>(6).fill('recovery'), 'member', 'member', 'upgrade', 'drill'];

/** What is not given is drawn from the seed. */
export interface Choices {
  readonly job?: Job | undefined;
  /** The outage before a recovery. */
  readonly story?: Story<PodEventKind> | undefined;
  readonly product?: ProductName | undefined;
  readonly inPods?: boolean | undefined;
  /** How many events may happen while the tool works. */
  readonly events?: number | undefined;
  /** The id of a fault in `faults.ts`. The bundle must have been built with it. */
  readonly planted?: string | undefined;
}

export interface Outcome extends Tally {
  readonly title: string;
  readonly job: Job;
  readonly trail: string[];
  readonly hadUnrest: boolean;
  readonly isRepaired: boolean;
  readonly violation: { promise: Promised; message: string } | null;
}

export async function simulate(seed: number, choices: Choices = {}): Promise<Outcome> {
  const chance = Prng.fromSeed(String(seed));
  const draws = chance.split('job');
  const drawn = { job: draws.pick(JOB_MIX), size: draws.pick([3, 3, 3, 5]), events: draws.pick([0, 1, 2, 2, 3, 3]) };
  const { product = PRODUCTS[seed % 4]!, inPods = false, events = drawn.events } = choices;
  const usual = drawn.job === 'upgrade' && draws.chance(0.5) ? 'release' : drawn.job;
  const job = choices.job ?? (inPods || choices.story !== undefined ? 'recovery' : usual);
  const story = choices.story ?? (inPods ? drawPodStory(seed) : drawStory(seed));
  const title = `${product} ${seed} ${job} ${job === 'recovery' ? formatStory(story) : drawn.size}`;

  const world = new World(product, job === 'recovery' ? story.size : drawn.size, chance.split('world'), inPods);
  const neighbour = new World(product, 1, chance.split('neighbour'), false, '198.51.100');
  const stage = new Stage(world, neighbour, chance.split('stage'));
  const tally = { questions: [], needlessQuestions: 0, needlessWarnings: 0, needlessNotes: 0 };
  const team = new Team(stage, tally, chance.split('team'), events);
  let isRepaired = false;
  const script = async (): Promise<void> => void (isRepaired = await team[job](story));
  const broken = await stage.play(script, choices.planted).catch((cause: unknown) => {
    throw new Error(`${title} has failed`, { cause });
  });
  const violation = broken && { promise: broken.promise, message: broken.message };
  return { ...tally, title, job, trail: stage.trail, hadUnrest: stage.hadUnrest, isRepaired, violation };
}
