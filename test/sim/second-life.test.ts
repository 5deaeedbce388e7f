import assert from 'node:assert/strict';
import { decodeIdentity } from '../../src/engine/raft/native/named-records.ts';
import { readMeta } from '../../src/engine/raft/storage/meta.ts';
import { runSeed } from './simulation.ts';
import { continueAfter, judgeRecovery } from './recovery-judge.ts';

/** The first run from this seed on that has a second life. Which seeds do changes with the engine. */
async function twoLives(from: number) {
  for (let seed = from; seed < from + 100; seed += 10) {
    const first = await runSeed({ seed: String(seed) });
    const verdict = await judgeRecovery(first);
    assert.deepEqual(verdict?.complaints ?? [], []);
    const second = verdict === null ? null : await continueAfter(first, verdict);
    if (second !== null) return { first, second };
  }
  assert.fail('in ten runs, no disk that was picked held everything committed');
}

describe('a run that goes on after quorum loss', function () {
  this.timeout(120_000);

  for (const seed of [19, 119, 219]) {
    it(`from seed ${seed}: a cluster of one that grows back, among old members that nobody hears`, async () => {
      const { first, second } = await twoLives(seed);
      assert.deepEqual(second.violations, []);
      const { cluster } = second;
      assert.ok(
        cluster.truth.commitIndex > first.cluster.truth.commitIndex,
        'it went on from where the first run had come',
      );
      for (let index = 1; index <= first.cluster.truth.commitIndex; index += 1)
        assert.equal(cluster.truth.committed[index]?.hash, first.cluster.truth.committed[index]?.hash);
      for (const id of cluster.memberIds()) {
        const host = cluster.hosts.get(id);
        assert.equal(
          host === undefined ? 0 : readMeta(host.raft.store.content(), 'identity', decodeIdentity).generation,
          2,
        );
      }
      assert.ok(
        second.history.lines.some((line) => line.t === 'ok'),
        'clients were served',
      );
    });
  }

  it('is the same each time', async () => {
    assert.equal((await twoLives(19)).second.traceHash, (await twoLives(19)).second.traceHash);
  });

  it('sees old members refused, and crashes inside the edit', async () => {
    const sums = { 'crash-in-bootstrap': 0, 'old-generation-refused': 0 };
    for (let seed = 19; seed < 1000 && Object.values(sums).includes(0); seed += 100) {
      const { second } = await twoLives(seed);
      for (const name of Object.keys(sums) as (keyof typeof sums)[]) sums[name] += second.counters[name] ?? 0;
    }
    assert.ok(sums['crash-in-bootstrap'] > 0 && sums['old-generation-refused'] > 0, JSON.stringify(sums));
  });
});
