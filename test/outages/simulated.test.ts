import assert from 'node:assert/strict';
import { loadSimulator, type Simulator } from './simulated/bundle.ts';
import { FAULTS } from './simulated/faults.ts';
import type { Choices, Outcome } from './simulated/simulate.ts';
import { FLAWS } from './simulated/world.ts';
import { parseStory } from './story.ts';

const SEEDS = 300;
const SEEDS_FOR_A_FAULT = 2000;
/** Seeds in which the tool has broken a promise. A change of the stand-ins may give them other stories. */
const REGRESSIONS = [
  [695, 'a new plan follows an upgrade whose last member is on a host that is off'],
  [872, 'a host fails while the lock is checked for the last time before a stop'],
  [2844, 'the kept host is stopped, and the disks hold three histories'],
  [4402, 'a new member is to be on a host that follows another cluster'],
  [4469, 'a replacement is repeated after the new member has got its vote'],
  [6950, 'an old voter of Vault wins the node that joins the rebuilt cluster'],
  [7348, 'a run is repeated with --keep for another host than the source that it has chosen'],
  [8430, 'a majority returns beside a disk that is half swapped'],
  [11578, 'a laptop sleeps between the last check of the lock and the removal of a voter'],
  [12741, 'the source is lost, and the only disk that is left is of a member that the source had removed'],
  [14549, 'a forced server is started by hand before its turn to be added'],
  [16462, 'a follower stays unhealthy while another host has to be added'],
  [18784, 'a preview finds a conflict in the middle of the recovery that a colleague runs'],
] as const;

describe('simulated outages', () => {
  let simulate: Simulator['simulate'];
  let withFaults: Promise<Simulator> | undefined;

  before(async () => ({ simulate } = await loadSimulator()));

  async function keepPromises(seeds: number, choices: Choices): Promise<Outcome[]> {
    const outcomes: Outcome[] = [];
    for (let seed = 1; seed <= seeds; seed++) {
      const outcome = await simulate(seed, choices);
      const { title, trail, violation } = outcome;
      assert.equal(violation, null, [title, ...trail, violation?.message].join('\n'));
      outcomes.push(outcome);
    }
    return outcomes;
  }

  it(`keeps its promises for ${SEEDS} seeds, and repairs most without a question`, async () => {
    const outcomes = await keepPromises(SEEDS, { job: 'recovery', events: 0 });
    const unasked = outcomes.filter(({ isRepaired, questions }) => isRepaired && questions.length === 0).length;
    const needless = outcomes.reduce((sum, { needlessQuestions }) => sum + needlessQuestions, 0);
    assert.ok(
      unasked > 0.7 * SEEDS && needless < 0.04 * SEEDS,
      `${unasked} without a question, ${needless} needless questions`,
    );
  });

  it('does not call it drift if the cluster becomes healthy just before a run begins', async () => {
    for (const seed of [293, 408, 474])
      assert.equal((await simulate(seed, { job: 'recovery', events: 3 })).violation, null);
  });

  it(`keeps its promises for ${SEEDS} seeds in a StatefulSet`, () => keepPromises(SEEDS, { inPods: true }));

  it(`keeps its promises for ${SEEDS} seeds with events during recoveries and planned changes`, async () => {
    const outcomes = await keepPromises(SEEDS, { events: 3 });
    const told = outcomes.flatMap(({ trail }) => trail).join('\n');
    for (const event of [
      'killed',
      'loses its power',
      'boots',
      'carol$',
      'bob$ recover undo',
      'the neighbour',
      'taken over by',
      '-vpn',
    ])
      assert.ok(told.includes(event), `no story has "${event}"`);
  });

  it(`keeps its promises for ${SEEDS / 2} seeds to an operator who reads no notes`, async () => {
    const outcomes = await keepPromises(SEEDS / 2, { job: 'no-notes' });
    const told = outcomes.flatMap(({ trail }) => trail).join('\n');
    for (const event of ['switches the silent machines off', 'old voters return', 'loses its disk', 'killed', 'carol$'])
      assert.ok(told.includes(event), `no story has "${event}"`);
    assert.ok(outcomes.filter(({ isRepaired }) => isRepaired).length > 0.7 * outcomes.length);
  });

  it('asks again before it rebuilds beside a half-grown cluster that has fallen silent', async () => {
    for (const seed of [141, 682, 817, 881, 1636]) {
      const { trail, violation } = await simulate(seed, { job: 'no-notes' });
      assert.equal(violation, null, trail.join('\n'));
    }
  });

  it('has blocked the old voters before anything can start the source on its new data', async () => {
    for (const seed of [11_308, 12_353, 16_611])
      assert.equal((await simulate(seed, { job: 'no-notes' })).violation, null);
  });

  it('stops each kind of bad release, and takes it back', async () => {
    const outcomes = await keepPromises(SEEDS / 3, { job: 'release' });
    const told = outcomes.flatMap(({ trail }) => trail).join('\n');
    for (const event of [...FLAWS, 'trial-failed', 'killed', 'dies before the rollback'])
      assert.ok(told.includes(event), `no story has "${event}"`);
  });

  it('replays a seed exactly', async () => {
    for (const job of ['recovery', 'member', 'upgrade', 'drill'] as const)
      assert.deepEqual(await simulate(7192, { job, events: 3 }), await simulate(7192, { job, events: 3 }));
  });

  for (const story of [
    '3/crash:3,lag:2,slow:1,force:1,busy',
    '3/lag:1,lag:3,force:3',
    '3/crash:1,write,cut:3,start:1',
    '3/wipe:2,lag:1,force:1,busy,off:3,lag:1',
    '3/clone:2:1,force:2,busy',
    '3/lag:2,write,baddb:1,off:3',
    '3/lag:3,baddb:1,rollback:2',
    '5/remove:2,rollback:5,force:2',
    '3/lag:3,cut:1,clone:3:1,start:3',
    '3/rename:2:1,wipe:3',
    '3/rename:1:3,lag:3',
    '3/crash:3,wipe:1,wipe:2,start:1,start:2,busy',
  ])
    it(`keeps its promises in the rare story ${story}`, () =>
      keepPromises(24, { story: parseStory(story), events: 0 }));

  for (const [seed, what] of REGRESSIONS)
    it(`keeps its promises if ${what}`, async () => {
      const { title, trail, violation } = await simulate(seed);
      assert.equal(violation, null, [title, ...trail, violation?.message].join('\n'));
    });

  for (const { id, title, breaks, choices } of FAULTS)
    it(`notices if ${title}`, async () => {
      const faulty = await (withFaults ??= loadSimulator(FAULTS));
      const findBroken = async (seed: number) => (await faulty.simulate(seed, { ...choices, planted: id })).violation;
      let seed = 1;
      while (seed <= SEEDS_FOR_A_FAULT && (await findBroken(seed))?.promise !== breaks) seed++;
      assert.ok(seed <= SEEDS_FOR_A_FAULT, `no seed breaks ${breaks}`);
      assert.equal((await simulate(seed, choices)).violation, null);
    });
});
