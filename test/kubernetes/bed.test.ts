import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { BED_VARIABLE, IMAGES, KubernetesBed, LIMITED_USER, useKubernetes, waitFor } from './bed/bed.ts';
import { NODE_ADDRESS } from './bed/settings.ts';

describe('the Kubernetes bed', function () {
  this.timeout(400_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  it('gives the laptop the API server, and neither the pods nor their names or volumes', async () => {
    const workload = await bed().deploy('etcd');
    const { podIP } = (await workload.pod(0)).status;
    const kubectl = `kubectl --namespace ${workload.namespace}`;
    assert.equal((await bed().laptop('id -un')).stdout, 'sre\n');
    assert.match((await bed().cli(['--version'])).stdout, /raft-inspector/);
    assert.match((await bed().laptop(`${kubectl} exec etcd-0 -- etcdctl member list`)).stdout, /etcd-2/);
    assert.match((await bed().laptop(`${kubectl} exec etcd-0 -- sh`)).stderr, /not found/);
    assert.match((await bed().laptop(`${kubectl} --context ${LIMITED_USER} get pods`)).stderr, /Forbidden/);
    for (const address of [podIP, NODE_ADDRESS])
      assert.match((await bed().laptop(`ip route get ${address}`)).stderr, /unreachable/);
    assert.equal((await bed().laptop(`test -e ${await workload.volumePath(0)}`)).code, 1);

    const forward = bed().spawnOnLaptop([...kubectl.split(' '), 'port-forward', 'etcd-0', ':2379']);
    await forward.waitForOutput(/127\.0\.0\.1:\d+ /);
    const health = await bed().laptop(`curl -s http://${/127\.0\.0\.1:\d+/.exec(forward.stdout)![0]}/health`);
    await forward.kill();
    assert.match(health.stdout, /"health":"true"/);

    const unrestricted = await bed().laptop(`${kubectl} run helper --image ${IMAGES.defaultHelper}`);
    assert.match(unrestricted.stderr, /violates PodSecurity "restricted/);
  });

  it('ends with the process that started it, also after kill -9', async () => {
    const script = `const { startKubernetes } = await import(process.argv[1]);
      console.log((await startKubernetes()).directory);
      setInterval(() => {}, 1000);`;
    const words = ['--import', 'tsx', '--input-type=module', '-e', script, `${import.meta.dirname}/bed/bed.ts`];
    const env = { ...process.env, [BED_VARIABLE]: '' };
    const owner = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      const directory = String((await once(owner.stdout, 'data'))[0]).trim();
      const { pid } = new KubernetesBed(directory);
      owner.kill('SIGKILL');
      await waitFor('the cluster to end', () => !fs.existsSync(directory));
      assert.ok(!fs.existsSync(`/proc/${pid}`));
    } finally {
      owner.kill('SIGKILL');
    }
  });
});
