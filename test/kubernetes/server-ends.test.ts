import assert from 'node:assert/strict';
import path from 'node:path';
import { useKubernetes } from './bed/bed.ts';
import { Operator } from './operator.ts';

const DRIVER = path.join(import.meta.dirname, 'read-driver.ts');

describe('a server that ends while its data is read in its own container', function () {
  this.timeout(300_000);
  const bed = useKubernetes('bitnami');
  after(() => bed()?.removeWorkloads());

  it('is read to the end, and each range is taken once', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { namespace, name } = operator.workload;
    const words = ['node', '--import', import.meta.resolve('tsx'), DRIVER, `${namespace}/${name}`];
    const { code, stdout, stderr } = await bed().spawnOnLaptop(words).ended;
    assert.equal(code, 0, stderr);
    const { asked, taken } = JSON.parse(stdout) as { asked: number; taken: number[] };
    assert.deepEqual(taken, [...Array(asked).keys()]);
    await operator.assertNothingLeft();
  });
});
