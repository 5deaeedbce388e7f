import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import type { RunUndoReport } from '../../../src/engine/workflows/recover/run/undo.ts';
import { useKubernetes, waitFor, type Workload } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

const patch = (workload: Workload, object: string, changes: object): Promise<string> =>
  workload.kubectl('patch', object, '--type=strategic', '--patch', JSON.stringify(changes));

const isUnschedulable = async (workload: Workload, n: number): Promise<boolean> =>
  JSON.stringify((await workload.pod(n)).status).includes('Unschedulable');

describe("Kubernetes' own state", function () {
  this.timeout(600_000);
  const bed = useKubernetes('etcd', 'vault');

  describe('of one etcd', () => {
    let operator: Operator;
    before(async () => {
      operator = await Operator.deploy(bed(), 'etcd', { walDir: false });
    });
    after(() => bed()?.removeWorkloads());

    it('mounts no claim while it serves, except to read a volume as a place', async () => {
      await operator.succeed('doctor');
      assert.equal((await operator.succeed('recover run')).situation, 'healthy');
      assert.doesNotMatch(await operator.workload.kubectl('get', 'events'), /raft-inspector-/);
      const pod = `k8s://${operator.workload.namespace}/etcd-2`;
      for (const place of [pod, `${pod}/data`]) {
        const { code, stdout, stderr } = await bed().cli(['inspect', 'log', place, '--tail', '500']);
        assert.equal(code, 0, stdout + stderr);
        assert.match(stdout, /bed\/key-/);
      }
      await operator.assertNothingLeft();
    });

    it('names a set that was scaled down, rebuilds nothing, and prints the way back', async () => {
      const { workload } = operator;
      const scale = async (replicas: number): Promise<void> => {
        await workload.kubectl('scale', 'statefulset/etcd', `--replicas=${replicas}`);
        await waitFor('fewer pods', async () => (await workload.pods()).length === replicas, 90_000, 300);
      };
      await scale(1);
      const refused = await operator.run('recover run');
      assert.deepEqual([refused.exit.code, refused.findings[0]?.rule], [4, 'scaled-down'], refused.said);
      const { data, next, said } = await operator.run<DoctorReport>('doctor');
      assert.equal(data.diagnosis?.cause, 'scaled-down', said);
      assert.deepEqual(refused.next, next.slice(0, 1));
      assert.equal((await operator.succeed('recover run', '--override', 'scaled-down')).situation, 'recover');

      await scale(0);
      const none = await operator.run('doctor');
      assert.deepEqual([none.exit.code, none.next], [2, refused.next], none.said);
      await operator.follow(none.next);
      await workload.waitHealthy();
    });

    it('prints the command for a drained node, and for a pod that a finalizer holds', async () => {
      const { workload } = operator;
      const repair = async (cause: string): Promise<void> => {
        const refused = await operator.run('recover run');
        assert.match(refused.error?.message ?? '', /^pod-blocked/, refused.said);
        const { data, next, said } = await operator.run<DoctorReport>('doctor');
        assert.equal(data.diagnosis?.cause, cause, said);
        await operator.follow(next);
        await workload.waitHealthy();
      };
      await bed().kubectl('cordon', 'node');
      await workload.deletePods([0, 1]);
      for (const n of [0, 1]) await waitFor('a pod without a node', () => isUnschedulable(workload, n));
      await repair('pod-unschedulable');

      await patch(workload, 'pod/etcd-0', { metadata: { finalizers: ['example.com/hold'] } });
      await workload.kubectl('delete', 'pod', 'etcd-0', '--wait=false');
      await waitFor('the pod to end', async () => (await workload.pod(0)).status.phase !== 'Running');
      await repair('pod-stuck');
      await operator.assertNothingLeft();
    });

    it('calls no cluster healthy whose pods are all unready, and quotes the probe', async () => {
      const { workload } = operator;
      const containers = [{ name: 'etcd', readinessProbe: { httpGet: { path: '/wrong' } } }];
      const updateStrategy = { type: 'OnDelete', rollingUpdate: null };
      await patch(workload, 'statefulset/etcd', { spec: { updateStrategy, template: { spec: { containers } } } });
      const standing = async () => {
        const { exit, data, said } = await operator.run<DoctorReport>('doctor');
        return {
          code: exit.code,
          cause: data.diagnosis?.cause,
          said,
          ...data.checks.find(({ name }) => name === 'pods'),
        };
      };
      await workload.deletePod(0);
      await workload.count(0);
      const one = await waitFor('a warning', async () => {
        const found = await standing();
        return found.code === 0 && /statuscode: 404/.test(found.detail ?? '') && found;
      });
      assert.equal(one.ok, null, one.said);

      for (const n of [1, 2]) await workload.deletePod(n);
      for (const n of [0, 1, 2]) await waitFor('a leader', () => workload.product.checkServes(workload, n));
      const all = await standing();
      assert.deepEqual([all.code, all.cause], [3, 'pods-unready'], all.said);
      const { exit, error, said } = await operator.run('recover run');
      assert.equal(exit.code, 8, said);
      assert.match(error?.message ?? '', /no pod of the StatefulSet etcd is ready.*statuscode: 404/);
    });
  });

  describe('of a new workload', () => {
    afterEach(() => bed()?.removeWorkloads());

    it('recovers without a lost zone, whose pods stay stopped when it returns', async () => {
      const operator = await Operator.deploy(bed(), 'etcd');
      const { workload } = operator;
      const zone = 'topology.kubernetes.io/zone';
      const volumes = await Promise.all([0, 1].map(async (n) => (await workload.volumePath(n)).split('/').at(-1)!));
      await bed().kubectl('label', '--overwrite', 'node', 'node', `${zone}=here`);
      await bed().kubectl('label', 'pv', ...volumes, `${zone}=lost`);
      await workload.deletePods([0, 1]);
      for (const n of [0, 1]) await waitFor('a pod without a node', () => isUnschedulable(workload, n));

      const { data, said } = await operator.run<DoctorReport>('doctor');
      assert.equal(data.diagnosis?.cause, 'majority-lost', said);
      assert.match(data.diagnosis.evidence.join('\n'), /etcd-0: no node takes it \(0\/1 nodes are available/);
      const execute = await operator.preview('recover');
      const partial = await operator.run('recover run', ...execute);
      assert.deepEqual([partial.exit.code, partial.data.voters.healthy], [8, 1], partial.said);
      assert.deepEqual((await operator.succeed<RunUndoReport>('recover undo')).unfences, ['etcd-0', 'etcd-1']);

      await bed().kubectl('label', 'pv', ...volumes, `${zone}-`);
      for (const n of [0, 1]) {
        const isHeld = async () => /InvalidImageName|CrashLoop/.test(JSON.stringify((await workload.pod(n)).status));
        await waitFor('the stop mark to act', isHeld, 150_000, 300);
      }
    });

    it('reads settings that a program has written, and takes a copy of them for a stopped pod', async () => {
      const operator = await Operator.deploy(bed(), 'vault', {
        customize(objects) {
          const { containers } = (objects.at(-1)!.spec as { template: { spec: { containers: object[] } } }).template
            .spec;
          const write = "awk '{ print }' /vault/config/*.hcl >/home/vault/made.hcl";
          containers[0] = { ...containers[0], args: [`${write}; exec vault server -config=/home/vault/made.hcl`] };
        },
      });
      const { workload } = operator;
      await operator.succeed('doctor');
      await workload.kubectl('set', 'image', 'pod/vault-0', 'vault=NOT-AN-IMAGE');
      await waitFor(
        'the server to end',
        async () => !JSON.stringify((await workload.pod(0)).status).includes('"running"'),
      );
      const { exit, error, said } = await operator.run('recover run');
      assert.equal(exit.code, 2, said);
      assert.match(error?.hint ?? '', /--from .* a copy on this machine/);
      const settings = await workload.kubectl('exec', 'vault-1', '--', 'cat', '/home/vault/made.hcl');
      fs.writeFileSync(path.join(operator.directory, 'copy.hcl'), settings);
      await operator.preview('start', '--from', 'copy.hcl');
    });

    it('prints the command that enlarges a full claim', async () => {
      const operator = await Operator.deploy(bed(), 'etcd');
      const { workload } = operator;
      await bed().kubectl('patch', 'storageclass', 'local', '--patch', '{"allowVolumeExpansion": true}');
      const volume = await workload.volumePath(0);
      await bed().kubectl('cordon', 'node');
      await workload.deletePods([0]);
      await bed().mountMemory(volume, '20m');
      await bed().kubectl('uncordon', 'node');
      const diagnose = async () => {
        const { data, next, said } = await operator.run<DoctorReport>('doctor');
        assert.equal(data.diagnosis?.cause, 'disk-full', said);
        return next;
      };
      await operator.follow(await waitFor('the diagnosis', diagnose, 60_000, 500));
      assert.equal(
        await workload.kubectl('get', 'pvc', workload.claimName(0), '-o=jsonpath={..requests.storage}'),
        '2Gi',
      );
    });
  });
});
