import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { outputOf } from '../hosts/bed/processes.ts';
import { useKubernetes, waitFor, type Workload } from './bed/bed.ts';

const nodesOf = (workload: Workload) => Promise.all([0, 1, 2].map(async (n) => (await workload.pod(n)).spec.nodeName));
const containerOf = async (workload: Workload, n: number) =>
  (await workload.pod(n)).status.containerStatuses![0]!.containerID!.replace('containerd://', '');

describe('the Kubernetes bed with three nodes', function () {
  this.timeout(400_000);
  const bed = useKubernetes({ nodes: 3 }, 'etcd');
  const onNode = async (n: number, line: string) => outputOf(line, await bed().onNode(n, line.split(' ')));
  afterEach(async () => {
    await bed()?.removeWorkloads();
    await bed()?.resetNodes();
  });

  it('keeps pods serving without their kubelet, and restarts them after a reboot', async () => {
    const workload = await bed().deploy('etcd');
    assert.deepEqual(await nodesOf(workload), ['node-0', 'node-1', 'node-2']);
    const zones = String.raw`--output=jsonpath={..labels.topology\.kubernetes\.io/zone}`;
    assert.equal(await bed().kubectl('get', 'nodes', zones), 'zone-0 zone-1 zone-2');
    const before = [await containerOf(workload, 0), await containerOf(workload, 1)];
    const mark = path.join(await workload.volumePath(1), 'mark');
    fs.writeFileSync(mark, '');

    await bed().stopKubelet(0);
    await bed().powerOff(1);
    for (const n of [0, 1]) await bed().waitNode(n, 'Unknown');
    await workload.kubectl('wait', 'pod/etcd-0', 'pod/etcd-1', '--for=condition=Ready=false');
    await workload.write(10, { pod: 0 });
    await assert.rejects(workload.product.count(workload, 1), /Timeout|timed out/);

    await bed().startKubelet(0);
    await bed().powerOn(1);
    for (const n of [0, 1]) await bed().waitNode(n, 'Ready');
    await workload.waitHealthy();
    assert.equal(await containerOf(workload, 0), before[0]);
    assert.notEqual(await containerOf(workload, 1), before[1]);
    assert.ok(fs.existsSync(mark));
    assert.match(await workload.kubectl('exec', 'etcd-1', '--', 'etcdctl', 'version'), /etcdctl version/);
  });

  it('cuts off two nodes together, whose pods go on after Kubernetes has replaced them', async () => {
    const workload = await bed().deploy('etcd', { tolerationSeconds: 1 });
    await workload.write(10);
    await workload.waitHealthy();
    const old = await containerOf(workload, 0);

    await bed().cut(0, 1);
    await workload.from(0).write(5, { pod: 0 });
    assert.equal(await workload.count(2), 10);
    for (const n of [0, 1]) {
      await bed().waitNode(n, 'Unknown');
      await waitFor('an eviction', async () => (await workload.pod(n)).metadata.deletionTimestamp !== undefined);
    }

    await workload.kubectl('delete', 'pvc', workload.claimName(0), '--wait=false');
    await bed().kubectl('taint', 'node', 'node-0', 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute');
    await bed().kubectl('delete', 'node', 'node-1');
    const areReplaced = async () => (await nodesOf(workload)).map(String).join() === 'node-2,undefined,node-2';
    await waitFor('one pod on a spare volume, and one without a node', areReplaced, 150_000, 500);
    await workload.from(1).write(5, { pod: 0 });
    assert.equal(await workload.from(0).count(0), 20);

    await onNode(0, 'iptables -I FORWARD -p tcp --dport 2380 -j DROP');
    await onNode(0, 'iptables -I FORWARD -p tcp --sport 2380 -j DROP');
    await assert.rejects(workload.from(0).write(1, { pod: 0, withinMs: 0 }), /for a write/);

    const runsOldPod = async () => (await onNode(0, 'ctr tasks list --quiet')).includes(old);
    assert.ok(await runsOldPod());
    await bed().reconnect(0);
    await bed().waitNode(0, 'Ready');
    await waitFor('the kubelet to end the old pod', async () => !(await runsOldPod()), 150_000, 500);
  });
});
