import assert from 'node:assert/strict';
import { pause } from '../../helpers/pause.ts';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

const REPO = ['--repo', 'repo'];

describe('recover run --before, on a StatefulSet', function () {
  this.timeout(900_000);
  const bed = useKubernetes('bitnami');
  afterEach(() => bed()?.removeWorkloads());

  it("undoes a wrong delete with the etcd of a pod, and is undone from a colleague's directory", async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { workload, directory } = operator;
    const shipper = operator.start('snapshot follow', ...REPO, '--timeout', '30m');
    const untilShipped = async (): Promise<void> => {
      const sinceMs = Date.now();
      const isComplete = async (): Promise<boolean> => {
        const { stdout } = await bed().cli(['doctor', ...REPO, '--json'], { cwd: directory });
        return Date.parse(JSON.parse(stdout).data.protection.completeAt) > sinceMs;
      };
      await waitFor('a complete backup', isComplete, 120_000, 1000);
    };
    await untilShipped();
    await workload.write(10);
    await untilShipped();
    await pause(1000);
    const target = [...REPO, '--before', new Date().toISOString()];
    await workload.kubectl('exec', workload.podName(0), '--', 'etcdctl', 'del', '--prefix', 'bed/');
    await untilShipped();
    await shipper.kill('SIGTERM');

    const { next, said } = await operator.run('recover run', ...target);
    const replace = /--replace \S+/.exec(next[0] ?? '')?.[0].split(' ') ?? assert.fail(said);
    const confirmed = await operator.preview('restore', ...target, ...replace);
    const report = await operator.succeed('recover run', ...confirmed);
    assert.match(report.events.find(({ step }) => step === 'plan')?.detail ?? '', /and the log up to entry/);
    await workload.waitHealthy({ keys: 60 });
    await operator.assertNothingLeft();
    assert.equal((await operator.run('recover run', ...confirmed)).exit.code, 4);

    const colleague = new Operator(bed(), workload);
    await colleague.succeed('recover undo', '--override', 'data-moved-on', '--execute', '--confirm', report.confirm);
    await workload.waitHealthy({ keys: 0 });
  });
});
