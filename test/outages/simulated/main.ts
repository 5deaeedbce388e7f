// npm run test:outages -- [--seeds 1-20000] [--story 3/lag:3,force:3] [--product vault] [--pods]
import { parseArgs } from 'node:util';
import { parseStory } from '../story.ts';
import { drawPodStory } from './pods.ts';
import { type Outcome, simulate } from './simulate.ts';
import type { ProductName } from './world.ts';

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-20000' },
    story: { type: 'string' },
    product: { type: 'string' },
    pods: { type: 'boolean' },
  },
});
const [from = 1, to = from] = values.seeds.split('-').map(Number);
const story = values.story === undefined ? undefined : parseStory(values.story, values.pods);

const outcomes: Omit<Outcome, 'trail'>[] = [];
for (let seed = from; seed <= to; seed++) {
  const { trail, ...outcome } = await simulate(
    seed,
    story ?? (values.pods ? drawPodStory(seed) : undefined),
    values.product as ProductName | undefined,
  );
  const { title, violation } = outcome;
  if (from === to) console.log([title, ...trail].join('\n  '));
  if (violation !== null) console.log(`${violation.promise}: ${title}: ${violation.message}`);
  outcomes.push(outcome);
}

const count = (isSo: (outcome: (typeof outcomes)[number]) => boolean): number => outcomes.filter(isSo).length;
const failed = count(({ violation }) => violation !== null);
console.log(
  `repaired without a question: ${count(({ isRepaired, questions }) => isRepaired && questions.length === 0)}`,
);
console.log(`repaired after a question: ${count(({ isRepaired, questions }) => isRepaired && questions.length > 0)}`);
console.log(`left to a snapshot: ${count(({ isRepaired, violation }) => !isRepaired && violation === null)}`);
console.log(`with a needless question: ${count(({ needlessQuestions }) => needlessQuestions > 0)}`);
console.log(`with a needless warning: ${count(({ needlessWarnings }) => needlessWarnings > 0)}`);
console.log(
  `with a note that a log was not compared, and nothing lost: ${count(({ needlessNotes }) => needlessNotes > 0)}`,
);
console.log(`${outcomes.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
