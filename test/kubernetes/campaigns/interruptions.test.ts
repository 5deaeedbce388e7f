import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { pause } from '../../helpers/pause.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { readOrEmpty } from '../../hosts/bed/processes.ts';
import { kubernetesMissing, useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

const STEPS = ['stop', 'backup', 'plan', 'rehearse', 'apply', 'start', 'verify', 'set-aside', 'join', 'check'];
/** Long steps are also killed after this time. */
const LATER_MS: Readonly<Record<string, number>> = { stop: 700, apply: 900, start: 900, 'set-aside': 700, join: 2000 };

function countBegun({ directory }: Operator, step: string): number {
  const cases = fs.readdirSync(directory).map((name) => readOrEmpty(path.join(directory, name, 'run.ndjson')));
  return cases.join('').split(`"event":"step","step":"${step}"`).length - 1;
}

/** Kills the command once it has begun a step. Returns false if it ended without that step. */
async function killIn(operator: Operator, execute: readonly string[], step: string, afterMs: number): Promise<boolean> {
  const before = countBegun(operator, step);
  const running = operator.start('recover run', ...execute);
  await waitFor(`the step ${step}`, () => running.hasEnded || countBegun(operator, step) > before, 400_000, 2);
  if (running.hasEnded)
    assert.equal((await running.ended).code, 0, `before ${step}: ${running.stderr}${running.stdout}`);
  if (countBegun(operator, step) === before) return false;
  await pause(afterMs);
  await running.kill();
  return true;
}

describe('recover run --statefulset, killed with SIGKILL', function () {
  this.timeout(1_800_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  for (const product of ['etcd', 'vault', 'consul'] as const)
    it(`finishes ${product} with the same command after a kill in every step`, async function () {
      skipWithout(this, kubernetesMissing(product));
      const operator = await Operator.deploy(bed(), product);
      await operator.loseMajority();
      const spec = await operator.workload.spec();
      const execute = await operator.preview('recover');
      for (const step of STEPS) {
        assert.ok(await killIn(operator, execute, step, 0), `the run has no step ${step}`);
        if (step in LATER_MS) await killIn(operator, execute, step, LATER_MS[step]!);
      }
      await operator.waitForHelpersToGo();
      await operator.succeed('recover run', ...execute);
      await operator.workload.waitHealthy({ unseal: false });
      await operator.assertNothingLeft();
      assert.deepEqual(await operator.workload.spec(), spec);
    });

  it('does not call a pod stopped that a killed start has nudged, and the next change removes the annotation', async () => {
    const operator = await Operator.deploy(bed(), 'etcd');
    const listWith = async (state: string) => {
      await operator.workload.kubectl('annotate', '--overwrite', 'pod', 'etcd-0', `raft-inspector/state=${state}`);
      return operator.run<{ clusterId: string }>('member list');
    };
    assert.match((await listWith('stopping')).said, /etcd-0 was stopped by a command/);
    // The annotation is written by hand, because the time in which a kill leaves it is too short to be hit on purpose.
    const { said, data } = await listWith('starting');
    assert.doesNotMatch(said, /was stopped by a command/);
    await operator.succeed('leader stepdown', '--execute', '--confirm', data.clusterId);
    await operator.assertNothingLeft();
  });

  it('keeps a second operator out, who takes over after kills in each step that changes pods, and a third undoes it', async () => {
    const first = await Operator.deploy(bed(), 'etcd');
    const { workload } = first;
    await first.loseMajority();
    const execute = await first.preview('recover');
    const spec = await workload.spec();
    assert.ok(await killIn(first, execute, 'stop', LATER_MS['stop']!));
    const stops = countBegun(first, 'stop');
    const running = first.start('recover run', ...execute);
    await waitFor('the first step', () => countBegun(first, 'stop') > stops, 200_000, 20);
    const second = new Operator(bed(), workload);
    const refused = await second.run('recover run', ...execute);
    assert.match(refused.error?.message ?? '', /^hosts-locked: the StatefulSet etcd is locked by sre@/, refused.said);

    await waitFor('the exchange of the files', () => countBegun(first, 'apply') > 0, 200_000, 2);
    await pause(LATER_MS['apply']!);
    await running.kill();
    // The lease of a process on another machine is free only after it has expired.
    await workload.kubectl('annotate', 'lease', 'raft-inspector-etcd', 'raft-inspector/holder-');
    for (const step of ['start', 'set-aside', 'join'])
      assert.ok(
        await killIn(second, execute, step, step === 'join' ? LATER_MS[step]! : 0),
        `the run has no step ${step}`,
      );
    const report = await second.succeed('recover run', ...execute);
    assert.deepEqual([report.state, report.source], ['done', 'etcd-2']);
    await workload.waitHealthy();
    await second.assertNothingLeft();
    assert.equal((await first.succeed('recover run')).situation, 'healthy');

    const third = new Operator(bed(), workload);
    const undo = [
      '--override',
      'data-moved-on',
      '--execute',
      '--confirm',
      (await third.succeed('recover undo')).confirm,
    ];
    assert.equal((await third.succeed('recover undo', ...undo)).state, 'undone');
    await third.assertNothingLeft();
    assert.deepEqual(await workload.spec(), spec);
    assert.equal((await first.succeed('recover run')).source, 'etcd-2');
  });
});
