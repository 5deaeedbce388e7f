// npm run test:outages:hosts -- [--product etcd] [--seeds 1-15] [--sample 8] [--story <text>]... [--jobs 2] [--logs <directory>]
//   [--changes [--pods]] [--results <file>]
//
// Plays the simulator's stories, such as 3/lag:3,force:3, on real servers. A seed fixes the events but not who leads,
// so a result can vary. --sample 8 takes eight stories with an attempt by hand and eight without, for each product.
//
// With --changes, a story names a change, one of its steps and an event at that step, as in
// recover/start2/source-restart. A client keeps writing, and the operators type what the screens print. Harm is an
// acknowledged write that is lost unannounced, a majority that is taken away unconfirmed, or two clusters or two
// changes at once. With --results, a later run repeats only the stories that have not passed.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { readOrEmpty } from '../../hosts/bed/processes.ts';
import { type KubernetesBed, startKubernetes } from '../../kubernetes/bed/bed.ts';
import { drawStory, formatStory, hasAttempt, parseStory, type Story } from '../story.ts';
import { playChangeInPods, playChangeOnHosts } from './changes/play.ts';
import { type ChangeStory, drawChangeStory, formatChangeStory, parseChangeStory } from './changes/story.ts';
import { isPassed, type Judgement, VERDICTS } from './judge.ts';
import { playOnHosts } from './play.ts';
import { type Product, PRODUCTS, type Stage } from './stage.ts';

interface Play {
  readonly product: Product;
  readonly seed: number | null;
  readonly story: Story | ChangeStory;
}

/** A line of the file of results. */
interface Result extends Judgement {
  readonly title: string;
  readonly seconds: number;
  readonly trail: readonly string[];
}

const { values } = parseArgs({
  options: {
    product: { type: 'string' },
    seeds: { type: 'string' },
    sample: { type: 'string' },
    story: { type: 'string', multiple: true, default: [] },
    jobs: { type: 'string', default: '1' },
    logs: { type: 'string' },
    changes: { type: 'boolean', default: false },
    pods: { type: 'boolean', default: false },
    results: { type: 'string' },
  },
});

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function chooseProduct(seed: number): Product {
  const products = PRODUCTS.filter((each) => !values.pods || each !== 'nomad');
  if (values.product === undefined) return products[seed % products.length]!;
  return products.find((each) => each === values.product) ?? refuse(`--product takes one of ${products.join(', ')}`);
}

function parseRange(range: string): number[] {
  const [, from = '', to = from] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? refuse('--seeds takes a list such as 7,20-30');
  return Array.from({ length: Number(to) - Number(from) + 1 }, (_, at) => Number(from) + at);
}

function parseCount(flag: string, text: string): number {
  return /^[1-9]\d*$/.test(text) ? Number(text) : refuse(`${flag} takes a positive number`);
}

/** Keeps, for each product, the first stories with an operator's attempt and as many without one, or of each change. */
function takeSample(drawn: readonly Play[], count: number): Play[] {
  const seen = new Map<string, number>();
  return drawn.filter(({ product, story }) => {
    const group = `${product} ${'change' in story ? story.change : hasAttempt(story)}`;
    const earlier = seen.get(group) ?? 0;
    seen.set(group, earlier + 1);
    return earlier < count;
  });
}

function titleOf({ product, seed, story }: Play): string {
  const text = 'change' in story ? formatChangeStory(story) : formatStory(story);
  return [product, values.pods ? 'pods' : null, seed, text].filter((word) => word !== null).join(' ');
}

let kubernetes: Promise<KubernetesBed> | undefined;

async function playStory({ product, story }: Play, note: Stage['note'] | undefined) {
  if (!('change' in story)) return playOnHosts(product, story, note);
  if (!values.pods || product === 'nomad') return playChangeOnHosts(product, story, note);
  return playChangeInPods(await (kubernetes ??= startKubernetes()), product, story, note);
}

async function playAndPrint(play: Play): Promise<Result> {
  const title = titleOf(play);
  const beganAtMs = performance.now();
  const countSeconds = (): number => Math.round((performance.now() - beganAtMs) / 1000);
  const file = values.logs && path.join(values.logs, `${title.replaceAll(/\W/g, '-')}.log`);
  if (file) fs.writeFileSync(file, `${title}\n`);
  const note = file ? (text: string) => fs.appendFileSync(file, `[${countSeconds()} s] ${text}\n`) : undefined;
  const { verdict, trail, reason } = await playStory(play, note);
  note?.(`${verdict} ${reason}`);
  const result = { title, verdict, seconds: countSeconds(), trail, reason };
  if (values.results) fs.appendFileSync(values.results, `${JSON.stringify(result)}\n`);
  const parts = [
    `${verdict}: ${title} (${result.seconds} s)`,
    trail.join(' '),
    reason.replaceAll(/\s+/g, ' ').slice(0, 300),
  ];
  console.log(parts.filter(Boolean).join(' | '));
  return result;
}

function renderCounts(counted: readonly Result[]): string {
  return VERDICTS.filter((verdict) => verdict !== (values.changes ? 'repaired' : 'finished'))
    .map((verdict) => `${counted.filter((each) => each.verdict === verdict).length} ${verdict}`)
    .join(', ');
}

if (values.pods && !values.changes) refuse('--pods needs --changes');
const jobs = parseCount('--jobs', values.jobs);
const seeds = values.seeds?.split(',').flatMap(parseRange) ?? [];
const draw = (seed: number) => (values.changes ? drawChangeStory(seed, values.pods) : drawStory(seed));
const parse = (text: string) => (values.changes ? parseChangeStory(text, values.pods) : parseStory(text));
const drawn = seeds.map((seed) => ({ product: chooseProduct(seed), seed, story: draw(seed) }));
const plays: Play[] = [
  ...(values.sample === undefined ? drawn : takeSample(drawn, parseCount('--sample', values.sample))),
  ...values.story.map((text) => ({ product: chooseProduct(0), seed: null, story: parse(text) })),
];
if (plays.length === 0) refuse('There is no story to play. Add --seeds 1-60 or --story 3/lag:3,wipe:1');
if (values.logs) fs.mkdirSync(values.logs, { recursive: true });

const lines = values.results ? readOrEmpty(values.results).split('\n').filter(Boolean) : [];
const results = lines.map((line) => JSON.parse(line) as Result);
const resultsOf = (play: Play): Result[] => results.filter(({ title }) => title === titleOf(play));
// The jobs share this iterator, so each story is played once.
const queue = plays.filter((play) => !resultsOf(play).some(({ verdict }) => isPassed(verdict))).values();
await Promise.all(
  Array.from({ length: jobs }, async () => {
    for (const play of queue) results.push(await playAndPrint(play));
  }),
).finally(async () => (await kubernetes)?.stop());

const runs = plays.map(resultsOf);
const repeated = runs.filter((each) => each.length > 1).map((each) => each.at(-1)!);
const passedCount = runs.filter((each) => isPassed(each.at(-1)!.verdict)).length;
const attemptCount = plays.filter(({ story }) => 'events' in story && hasAttempt(story)).length;
console.log(`${repeated.length > 0 ? 'first runs: ' : ''}${renderCounts(runs.map((each) => each[0]!))}`);
if (repeated.length > 0) console.log(`last runs of those that were repeated: ${renderCounts(repeated)}`);
if (!values.changes) console.log(`${attemptCount} of ${plays.length} with an operator's attempt`);
console.log(`${passedCount} passed, ${plays.length - passedCount} failed`);
process.exitCode = passedCount === plays.length ? 0 : 1;
