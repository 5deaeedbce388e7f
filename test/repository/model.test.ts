// A seed draws a sequence of writes, snapshots, shippers, outages, restores, wrong clocks, lost objects and prunes.
// After each step, a restore has to return every write that the tool has reported as backed up, or say what is missing.
// RAFT_INSPECTOR_REPOSITORY_SEEDS takes one seed, which is shown step by step, or a range.
// test/live/data/sequences.test.ts runs the same sequences on etcd with MinIO.
import assert from 'node:assert/strict';
import { STORE_KINDS } from './model/memory-store.ts';
import { FIRST_SEEDS, PLANTED_FAULTS, PLANTED_NEGLECT } from './model/planted.ts';
import { runSimulated } from './model/run-simulated.ts';
import { FIRST_THINNING_SEED } from './model/steps.ts';

const SEEDS = process.env['RAFT_INSPECTOR_REPOSITORY_SEEDS'];
const [FIRST = 1, LAST = FIRST] = SEEDS?.split('-').map(Number) ?? [1, 200];
/** Seeds that once failed in the soak. */
const FAILED_SEEDS = [10_026, 10_175, 10_345, 104_438];

describe('a backup repository, in random sequences on a simulated cluster', function () {
  this.timeout(300_000 + (LAST - FIRST) * 300);

  it(`restores what it has acknowledged or says what is missing, seeds ${FIRST}-${LAST}`, async () => {
    const { sequences, failures, counts } = await runSimulated(FIRST, LAST);
    console.log(`      ${sequences} sequences: ${JSON.stringify(counts)}`);
    assert.deepEqual(failures, []);
    const promises = ['complete restores', 'restores that say what is missing', 'states that prune kept', 'refusals'];
    if (SEEDS === undefined) for (const name of promises) assert.ok(counts[name]! > 100, name);
    const events = ['changes that a shipper has followed', 'times in doubt', 'times reached despite a wrong clock'];
    if (SEEDS === undefined) for (const name of events) assert.ok(counts[name]! > 20, name);
  });

  if (SEEDS === undefined)
    it('keeps its promises when prunes thin it out', async () =>
      assert.deepEqual((await runSimulated(FIRST_THINNING_SEED, FIRST_THINNING_SEED + 70)).failures, []));

  for (const seed of SEEDS === undefined ? FAILED_SEEDS : [])
    it(`keeps its promises for seed ${seed}`, async () =>
      assert.deepEqual((await runSimulated(seed, seed)).failures, []));

  for (const [fault, edits] of SEEDS === undefined ? Object.entries(PLANTED_FAULTS) : [])
    it(`notices when ${fault}`, async () => {
      const first = FIRST_SEEDS[fault] ?? 1;
      const { failures } = await runSimulated(first, first + 600, edits);
      console.log(`      ${failures[0]?.slice(0, 150)}`);
      assert.equal(failures.length, 1);
    });
});

describe('a backup repository, over simulated months with damage and lost objects', function () {
  this.timeout(600_000);

  it('restores up to the stated point whenever it is called protected, and is soon protected again', async () => {
    const { failures, counts } = await runSimulated(1, 3, [], 'months');
    console.log(`      ${JSON.stringify(counts)}`);
    assert.deepEqual(failures, []);
    for (const name of ['damaged objects', 'lost objects', 'returns to protection'])
      assert.ok(counts[name]! > 10, name);
  });

  for (const [fault, edits] of Object.entries(PLANTED_NEGLECT))
    it(`notices when ${fault}`, async () => {
      const { failures } = await runSimulated(4, 9, edits, 'months');
      console.log(`      ${failures[0]?.slice(0, 150)}`);
      assert.equal(failures.length, 1);
    });
});

describe('a backup repository, over three simulated years with monthly retention', function () {
  this.timeout(600_000);

  for (const [at, kind] of STORE_KINDS.entries())
    it(`keeps every promised point and stops growing in a ${kind}`, async () => {
      const seed = at || STORE_KINDS.length;
      const { failures, counts } = await runSimulated(seed, seed, [], 'years');
      console.log(`      ${JSON.stringify(counts)}`);
      assert.deepEqual(failures, []);
      for (const name of ['promised points restored', 'gaps explained']) assert.ok(counts[name]! > 300, name);
    });
});
