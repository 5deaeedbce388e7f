import assert from 'node:assert/strict';
import { runRestores } from './restore.ts';
import { runSeed } from './simulation.ts';

const SHORT = {
  voters: 3,
  learners: 0,
  clients: 2,
  faults: [],
  isBulky: false,
  beginsOld: false,
  snapshotEntries: 10,
  troubleUs: 3_000_000,
  endsInQuorumLoss: true,
} as const;

describe('members of another history on the same network', () => {
  for (const strangers of ['other-founders', 'other-machine'] as const)
    it(`are refused as ${strangers}`, async () => {
      const { violations, counters } = await runSeed({ seed: '1', plan: { ...SHORT, strangers } });
      assert.deepEqual(violations, []);
      assert.ok(counters[`peer-refused-${strangers}`]);
    });

  it('are refused with their client when one backup is restored twice, the same way each time', async () => {
    for (let seed = 19; seed < 400; seed += 20) {
      const original = await runSeed({ seed: String(seed), plan: SHORT });
      const runs = await runRestores(original);
      assert.deepEqual(
        [original, ...runs].flatMap(({ violations }) => violations),
        [],
      );
      const second = runs[1];
      if (!second?.counters['peer-refused-other-lineage'] || !second.counters['foreign-client-refused']) continue;
      return assert.equal((await runRestores(original))[1]?.traceHash, second.traceHash);
    }
    assert.fail('in twenty runs, no member and client of the first restore met the second');
  });
});
