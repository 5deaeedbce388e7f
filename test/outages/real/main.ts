// npm run test:outages:hosts -- [--product etcd] [--seeds 1-15] [--sample 8] [--story <text>]... [--jobs 2] [--logs <directory>]
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { drawStory, formatStory, hasAttempt, parseStory, type Story } from '../story.ts';
import { isPassed, type Verdict, VERDICTS } from './judge.ts';
import { playOnHosts } from './play.ts';
import { type Product, PRODUCTS } from './stage.ts';

interface Play {
  readonly product: Product;
  readonly seed: number | null;
  readonly story: Story;
}

const { values } = parseArgs({
  options: {
    product: { type: 'string' },
    seeds: { type: 'string' },
    sample: { type: 'string' },
    story: { type: 'string', multiple: true, default: [] },
    jobs: { type: 'string', default: '1' },
    logs: { type: 'string' },
  },
});

function refuse(problem: string): never {
  console.error(problem);
  process.exit(2);
}

function chooseProduct(seed: number): Product {
  if (values.product === undefined) return PRODUCTS[seed % PRODUCTS.length]!;
  return PRODUCTS.find((each) => each === values.product) ?? refuse(`--product takes one of ${PRODUCTS.join(', ')}`);
}

function parseRange(range: string): number[] {
  const [, from = '', to = from] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? refuse('--seeds takes a list such as 7,20-30');
  return Array.from({ length: Number(to) - Number(from) + 1 }, (_, at) => Number(from) + at);
}

function parseCount(flag: string, text: string): number {
  return /^[1-9]\d*$/.test(text) ? Number(text) : refuse(`${flag} takes a positive number`);
}

/** Keeps, for each product, the first stories with an operator's attempt and as many without one. */
function takeSample(drawn: readonly Play[], count: number): Play[] {
  const seen = new Map<string, number>();
  return drawn.filter(({ product, story }) => {
    const group = `${product} ${hasAttempt(story)}`;
    const earlier = seen.get(group) ?? 0;
    seen.set(group, earlier + 1);
    return earlier < count;
  });
}

async function playAndPrint({ product, seed, story }: Play): Promise<Verdict> {
  const title = [product, seed, formatStory(story)].filter((word) => word !== null).join(' ');
  const beganAtMs = performance.now();
  const renderTime = (): string => `${Math.round((performance.now() - beganAtMs) / 1000)} s`;
  const file = values.logs && path.join(values.logs, `${title.replaceAll(/\W/g, '-')}.log`);
  if (file) fs.writeFileSync(file, `${title}\n`);
  const note = file ? (text: string) => fs.appendFileSync(file, `[${renderTime()}] ${text}\n`) : undefined;
  const { verdict, trail, reason } = await playOnHosts(product, story, note);
  note?.(`${verdict} ${reason}`);
  const parts = [
    `${verdict}: ${title} (${renderTime()})`,
    trail.join(' '),
    reason.replaceAll(/\s+/g, ' ').slice(0, 300),
  ];
  console.log(parts.filter(Boolean).join(' | '));
  return verdict;
}

const jobs = parseCount('--jobs', values.jobs);
const seeds = values.seeds?.split(',').flatMap(parseRange) ?? [];
const drawn = seeds.map((seed) => ({ product: chooseProduct(seed), seed, story: drawStory(seed) }));
const plays: Play[] = [
  ...(values.sample === undefined ? drawn : takeSample(drawn, parseCount('--sample', values.sample))),
  ...values.story.map((text) => ({ product: chooseProduct(0), seed: null, story: parseStory(text) })),
];
if (plays.length === 0) refuse('There is no story to play. Add --seeds 1-60 or --story 3/lag:3,wipe:1');
if (values.logs) fs.mkdirSync(values.logs, { recursive: true });

const verdicts: Verdict[] = [];
// The jobs share this iterator, so each story is played once.
const queue = plays.values();
await Promise.all(
  Array.from({ length: jobs }, async () => {
    for (const play of queue) verdicts.push(await playAndPrint(play));
  }),
);

const passedCount = verdicts.filter(isPassed).length;
console.log(VERDICTS.map((verdict) => `${verdicts.filter((each) => each === verdict).length} ${verdict}`).join(', '));
console.log(`${plays.filter(({ story }) => hasAttempt(story)).length} of ${plays.length} with an operator's attempt`);
console.log(`${passedCount} passed, ${plays.length - passedCount} failed`);
process.exitCode = passedCount === plays.length ? 0 : 1;
