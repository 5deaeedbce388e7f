import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { LIMITED_USER, useKubernetes } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

describe('recover run --statefulset, when something is in the way', function () {
  this.timeout(400_000);
  const bed = useKubernetes('etcd');
  let operator: Operator;
  let untouched: () => Promise<unknown>;
  let original: unknown;

  before(async () => {
    operator = await Operator.deploy(bed(), 'etcd');
    const { workload } = operator;
    await operator.loseMajority();
    untouched = async () => [
      (await workload.pod(2)).status.containerStatuses?.[0]?.containerID,
      fs.readdirSync(await workload.volumePath(2)),
      await workload.spec(),
    ];
    original = await untouched();
  });
  afterEach(async () => {
    await operator.assertNothingLeft();
    assert.deepEqual(await untouched(), original);
  });
  after(() => bed()?.removeWorkloads());

  async function assertRefused(code: number, message: RegExp, ...more: string[]): Promise<void> {
    const { exit, error, said } = await operator.run('recover run', '--execute', '--confirm', 'any', ...more);
    assert.match(error?.message ?? '', message, said);
    assert.equal(exit.code, code, said);
  }

  it('names an unknown context, and a StatefulSet that does not exist', async () => {
    await assertRefused(2, /kubectl has no usable context named production/, '--context', 'production');
    const { code, stderr } = await bed().cli(['doctor', '--statefulset', `${operator.workload.namespace}/vault`]);
    assert.equal(code, 2);
    assert.match(stderr, /there is no StatefulSet vault in the namespace.*That namespace has etcd/s);
  });

  it('names an API server that does not answer', async () => {
    const text = fs.readFileSync(bed().laptopPath('.kube/config'), 'utf8');
    const file = path.join(operator.directory, 'closed');
    fs.writeFileSync(file, text.replaceAll(/https:\/\/[\d.:]+/g, 'https://127.0.0.1:1'));
    await assertRefused(6, /the Kubernetes API at https:\/\/127\.0\.0\.1:1 .*connection refused/, '--kubeconfig', file);
  });

  it('names an image that cannot be pulled', () =>
    assertRefused(6, /the image images\.invalid\/none:1 cannot be pulled/, '--helper-image', 'images.invalid/none:1'));

  it('lists the rights that are missing', async () => {
    const { workload } = operator;
    await assertRefused(6, /cannot get resource "statefulsets"/, '--context', LIMITED_USER);
    const resources = 'statefulsets,pods,pods/exec,pods/portforward,configmaps,persistentvolumeclaims,leases';
    await workload.kubectl('create', 'role', 'some', '--verb=get,list,create,delete', `--resource=${resources}`);
    await workload.kubectl('create', 'rolebinding', 'some', '--role=some', `--user=${LIMITED_USER}`);
    const { exit, error, said } = await operator.run('recover run', '--context', LIMITED_USER);
    assert.match(error?.message ?? '', /you may not patch pods, patch leases or patch configmaps/, said);
    assert.equal(exit.code, 4);
  });

  it('names a claim that cannot be attached', async () => {
    const { workload } = operator;
    const volume = await workload.volumePath(0);
    fs.renameSync(volume, `${volume}.away`);
    try {
      await workload.kubectl('delete', 'pod', 'etcd-0');
      await assertRefused(6, /the volume of etcd-0 cannot be used: the claim cannot be attached/);
    } finally {
      fs.renameSync(`${volume}.away`, volume);
    }
  });
});
