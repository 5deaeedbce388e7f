// RAFT_INSPECTOR_SHARD=2/8 takes every eighth point, from the second on. --grep chooses scenarios and faults.
import assert from 'node:assert/strict';
import { useBed } from '../bed/bed.ts';
import { type Fault, Incident, type Point, type Scenario } from '../interruptions.ts';

const [SHARD = 1, SHARDS = 1] = (process.env['RAFT_INSPECTOR_SHARD'] ?? '1/1').split('/').map(Number);

const EVERYWHERE: [Fault, Point['moment']][] = [
  ['kill', 'before'],
  ['kill', 'during'],
  ['kill', 'line'],
  ['drop', 'before'],
  ['drop', 'during'],
  ['silence', 'line'],
  ['reboot', 'line'],
];
/** The other scenarios share most of their steps with the recovery. */
const FAULTS: Record<Scenario, [Fault, Point['moment']][]> = {
  recover: EVERYWHERE,
  replace: [
    ['kill', 'line'],
    ['drop', 'during'],
  ],
  restore: [
    ['kill', 'line'],
    ['drop', 'during'],
  ],
};
const CALLS_INTO_A_STEP = 8;
const MOMENTS = { before: 'before each call', during: 'during each call', line: 'at each line of the journal' };

describe('recover run on etcd, interrupted everywhere', function () {
  this.timeout(0);
  const theBed = useBed({ product: 'etcd', electionMs: 500, lifeSeconds: 86_400 });

  for (const [scenario, faults] of Object.entries(FAULTS) as [Scenario, typeof EVERYWHERE][])
    describe(scenario, () => {
      let counts: Awaited<ReturnType<Incident['count']>>;
      let confirm: string;
      before(async () => {
        await theBed().reset();
        const incident = await Incident.begin(theBed(), scenario);
        [counts, confirm] = [await incident.count(), incident.confirm];
      });

      /** Goes on after a failure, so that one run shows all of them. */
      async function atEach(moment: Point['moment'], test: (incident: Incident, point: Point) => Promise<unknown>) {
        const failed: number[] = [];
        for (let number = SHARD; number <= counts[moment]; number += SHARDS) {
          await theBed().reset();
          const [incident, from] = [await Incident.begin(theBed(), scenario, confirm), performance.now()];
          const outcome = await test(incident, { moment, number }).catch((error: Error) => {
            failed.push(number);
            return `FAILED: ${error.message}`;
          });
          const seconds = Math.round((performance.now() - from) / 1000);
          console.log(`        ${number} of ${counts[moment]}, ${seconds} s: ${String(outcome ?? 'not reached')}`);
        }
        assert.deepEqual(failed, []);
      }

      for (const fault of ['kill', 'drop', 'reboot'] as const)
        it(`gets to the end although a ${fault} comes again in each step`, async () => {
          for (let number = SHARD; number <= CALLS_INTO_A_STEP; number += SHARDS) {
            await theBed().reset();
            const incident = await Incident.begin(theBed(), scenario, confirm);
            for (let where; (where = await incident.interrupt(fault, { moment: 'during', step: 'next', number }));)
              console.log(`        call ${number} of a step: ${where}`);
            await incident.finish();
          }
        });

      for (const [fault, moment] of faults)
        it(`is finished by the same command after a ${fault} ${MOMENTS[moment]}`, () =>
          atEach(moment, async (incident, point) => {
            const where = await incident.interrupt(fault, point);
            await incident.finish();
            return where;
          }));

      if (scenario === 'recover')
        it('is undone after a kill at each line of the journal, and can then be run again', () =>
          atEach('line', async (incident, point) => {
            const where = await incident.interruptAndUndo('kill', point, { moment: 'during', number: point.number });
            await incident.finish();
            return where;
          }));
    });
});
