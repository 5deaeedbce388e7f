// npm run test:outages -- [--seeds 1-20000] [--job upgrade] [--story 3/lag:3,force:3] [--product vault] [--pods]
//   [--events 0] [--plant stale-case]
//
// A seed draws a story of up to five faults among 1, 3 or 5 members. The simulator plays it on stand-ins for the
// servers, and types the shipped commands, on virtual time. The jobs are recovery, member, upgrade, release, drill and
// no-notes. Before and after any call of a command, a member may fail or return, the command may be killed, or a
// colleague may step in; --events 0 disturbs nothing. These promises are checked against a ledger of acknowledged
// writes:
// 1. A write on a readable disk survives, or the preview and the last report say that it may not. No last copy is
//    overwritten.
// 2. No step takes away or forks a majority that the tool could have seen, unless the operator has confirmed that
//    outage.
// 3. Two commands never take steps in turn, and `recover run` lets no server join a neighbouring cluster.
// 4. A printed `Next` is accepted in the state that printed it, unless its screen has named something to put right
//    first.
// 5. A command that has succeeded changes nothing when it is repeated. Drills and --replace act again.
// 6. `doctor` and `recover run` agree. The cluster ends repaired, or needs a snapshot. A single ordinary fault gets no
//    question.
// 7. A bad release never reaches every member, and the printed rollback takes it back.
//
// In the job no-notes, the operator types only what follows `Next`, and attests only what is true. The old voters then
// return, and must never meet the new servers.
//
// A single seed is shown step by step, with a letter for each host: L leads, f follows, ? has no leader, - is stopped,
// . has no data, and x is out of reach. --plant takes a fault of faults.ts. bundle.ts lists the exports that a stand-in
// replaces, and a new way to a host needs one too. Repositories, replays, salvages, seals, rehearsals, the readers of
// files, the scripts on hosts, a drill's clients and a leader that is slow to notice a failure are not simulated.
import { parseArgs } from 'node:util';
import { parseStory } from '../story.ts';
import { loadSimulator } from './bundle.ts';
import { FAULTS } from './faults.ts';
import type { Choices, Outcome } from './simulate.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: {
    seeds: { ...text, default: '1-20000' },
    job: text,
    story: text,
    product: text,
    events: text,
    plant: text,
    pods: { type: 'boolean' },
  },
});
const [from = 1, to = from] = values.seeds.split('-').map(Number);
const faults = FAULTS.filter(({ id }) => id === values.plant);
if (values.plant !== undefined && faults.length === 0)
  throw new Error(`${values.plant} is not one of the faults ${FAULTS.map(({ id }) => id).join(', ')}`);
const choices = {
  job: values.job,
  story: values.story === undefined ? undefined : parseStory(values.story, values.pods),
  product: values.product,
  inPods: values.pods,
  events: values.events === undefined ? undefined : Number(values.events),
  planted: values.plant,
} as Choices;

const { simulate } = await loadSimulator(faults);
const outcomes: Omit<Outcome, 'trail'>[] = [];
for (let seed = from; seed <= to; seed++) {
  const { trail, ...outcome } = await simulate(seed, choices);
  const { title, violation } = outcome;
  if (from === to) console.log([title, ...trail].join('\n'));
  if (violation !== null)
    console.log(
      `${violation.promise}: ${title}: ${from === to ? violation.message : violation.message.split('\n')[0]}`,
    );
  outcomes.push(outcome);
}

for (const job of new Set(outcomes.map((outcome) => outcome.job).sort())) {
  const all = outcomes.filter((outcome) => outcome.job === job);
  console.log(`${job}: ${all.length}, of which ${all.filter(({ hadUnrest }) => hadUnrest).length} were disturbed`);
}
const calm = outcomes.filter(({ job, hadUnrest }) => job === 'recovery' && !hadUnrest);
const count = (what: string, isSo: (outcome: (typeof outcomes)[number]) => boolean): void =>
  console.log(`  ${what}: ${calm.filter(isSo).length}`);
console.log('of the recoveries that were not disturbed:');
count('repaired without a question', ({ isRepaired, questions }) => isRepaired && questions.length === 0);
count('repaired after a question', ({ isRepaired, questions }) => isRepaired && questions.length > 0);
count('left to a snapshot', ({ isRepaired, violation }) => !isRepaired && violation === null);
count('with a needless question', ({ needlessQuestions }) => needlessQuestions > 0);
count('with a needless warning', ({ needlessWarnings }) => needlessWarnings > 0);
count('with a note that a log was not compared, and nothing lost', ({ needlessNotes }) => needlessNotes > 0);
const failed = outcomes.filter(({ violation }) => violation !== null).length;
console.log(`${outcomes.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
