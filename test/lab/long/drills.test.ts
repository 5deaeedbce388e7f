import assert from 'node:assert/strict';
import { catalogue } from '../../../src/engine/workflows/drill/scenarios/index.ts';
import { BIN } from '../../helpers/cli.ts';
import { checkQuorumLoss, DrillRuns } from '../../helpers/drill-runs.ts';
import { until } from '../../helpers/lab.ts';
import { programMissing, skipWithout } from '../../helpers/skip-without.ts';

/** How often each loss of a majority is drilled. */
const RUNS = Number(process.env['RAFT_INSPECTOR_DRILLS'] ?? 1);
/** The other scenarios that need no list of faults. */
const OTHERS = catalogue()
  .map(({ name }) => name)
  .filter((name) => name !== 'faults' && !name.startsWith('quorum-loss'));

describe(`lab: drills on real processes, each loss of a majority ${RUNS} time${RUNS > 1 ? 's' : ''}`, function () {
  this.timeout(300_000 * Math.max(1, RUNS));
  const drills = new DrillRuns();
  before(() => drills.start());
  after(() => drills.end());

  // test/lab/drills.test.ts has one drill of three members.
  for (const nodes of RUNS === 1 ? ([5] as const) : ([3, 5] as const)) {
    it(`${nodes} members lose their majority and come back`, async () => {
      for (let at = 0; at < RUNS; at += 1) checkQuorumLoss(await drills.run(`quorum-loss-${nodes}`), nodes);
      assert.deepEqual(drills.left(), [], 'nothing is left behind');
    });
  }

  for (const machine of ['jobs', 'config', 'registry'])
    it(`members of ${machine} lose their majority and come back`, async () =>
      checkQuorumLoss(await drills.run('quorum-loss-3', { machine }), 3));

  it('real etcd: the survivor of three is recovered in place and grown back, with equal hashes', async function () {
    skipWithout(this, programMissing('etcd', '--version'));
    const checks = ['test -n "$RAFT_INSPECTOR_ENDPOINTS"'];
    const { code, record } = await drills.run('quorum-loss-3', { engine: 'etcd', checks });
    assert.deepEqual([code, record.verdict, record.problem], [0, 'pass', null]);
    assert.deepEqual([record.rpo.lost, record.rpo.duplicated], [0, 0]);
    for (const name of ['all 3 members hold the same state', `own check: ${checks[0]}`])
      assert.equal(record.checks.find((check) => check.name === name)?.ok, true, name);
    assert.deepEqual(drills.left(), []);
  });

  for (const scenario of OTHERS) {
    it(scenario, async () => {
      const { code, record } = await drills.run(scenario);
      assert.deepEqual([code, record.verdict, record.problem], [0, 'pass', null]);
      assert.equal(record.rpo.duplicated, 0);
    });
  }

  it('a check of the operator that fails fails the drill with exit 3; one that asks the cluster can', async () => {
    const probe = `${process.execPath} ${BIN} kv get drill/0/1 --lab "$RAFT_INSPECTOR_LAB" --json > /dev/null`;
    const { code, record } = await drills.run('faults', {
      faults: [{ kind: 'pause', target: 'follower', forMs: 500 }],
      checks: [probe, 'echo out of bounds; exit 7'],
    });
    assert.equal(record.checks.find(({ name }) => name.includes('kv get'))?.ok, true);
    assert.deepEqual([code, record.verdict], [3, 'fail']);
    assert.match(record.problem ?? '', /out of bounds/);
  });

  it('an objective that is missed is exit 10', async () => {
    const { code, record } = await drills.run('leader-killed', { objectives: { electionMs: 1 } });
    assert.deepEqual([code, record.verdict], [10, 'fail']);
    assert.match(record.problem ?? '', /^Electing a new leader took .*; the limit is /);
  });

  it('too little traffic before the fault makes a run void: exit 11', async () => {
    const { code, record } = await drills.run('leader-killed', { load: { clients: 1, rate: 20, warmupMs: 300 } });
    assert.deepEqual([code, record.verdict], [11, 'could-not-run']);
    assert.match(record.problem ?? '', /needs 100/);
    assert.deepEqual([record.rpo.lost, record.rpo.duplicated], [null, null], 'nothing was counted');
  });

  it('Ctrl-C while the cluster grows leaves no process and no file: exit 5', async () => {
    const { code, stderr } = await drills.cli(['drill', 'run', 'drill-1.yaml'], '  grow');
    assert.equal(code, 5, stderr);
    await until('nothing to be left', () => drills.left().length === 0);
  });
});
