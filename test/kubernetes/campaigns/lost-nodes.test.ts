import assert from 'node:assert/strict';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { LIMITED_USER, useKubernetes, waitFor } from '../bed/bed.ts';
import { type Answer, Operator } from '../operator.ts';

const LOST = [0, 1];
const ATTESTED = ['--override', 'nodes-unreachable'];

describe('a StatefulSet on three nodes', function () {
  this.timeout(900_000);
  const bed = useKubernetes({ nodes: 3 }, 'etcd', 'vault');
  let isUsed = false;
  beforeEach(async () => {
    await bed().removeWorkloads();
    if (isUsed) await bed().resetNodes();
    isUsed = true;
  });

  const onLost = (act: (n: number) => Promise<unknown>) => Promise.all(LOST.map(act));
  const awaitNodes = (state: 'Ready' | 'Unknown') => onLost((n) => bed().waitNode(n, state));

  async function assertRefused(operator: Operator, hint: RegExp): Promise<Answer> {
    const answer = await operator.run('recover run');
    const [conflict] = answer.findings;
    assert.deepEqual([answer.exit.code, answer.error?.rule ?? conflict?.rule], [4, 'nodes-unreachable'], answer.said);
    assert.match(answer.error?.hint ?? conflict?.fix ?? '', hint, answer.said);
    await operator.assertNothingLeft();
    return answer;
  }

  /** Follows the refusal, and returns the command's flags and its answer. */
  async function rebuild(operator: Operator): Promise<{ execute: string[]; partial: Answer }> {
    const { next } = await assertRefused(operator, /switch those machines off.*--override nodes-unreachable/);
    assert.match(next[0]!, /--override nodes-unreachable.* --execute --confirm /);
    await onLost((n) => bed().powerOff(n));
    const execute = await operator.preview('recover', ...ATTESTED);
    const partial = await operator.run('recover run', ...execute);
    assert.deepEqual([partial.exit.code, partial.data.voters.healthy], [8, 1], partial.said);
    const { workload } = operator;
    const addresses = await workload.kubectl('get', 'endpointslices', '--output=jsonpath={..addresses[*]}');
    assert.equal(addresses, (await workload.pod(2)).status.podIP);
    return { execute, partial };
  }

  for (const product of ['etcd', 'vault'] as const) {
    it(`rebuilds nothing while two pods of ${product} serve without their kubelets, even if they are deleted by force`, async () => {
      const operator = await Operator.deploy(bed(), product, { tls: true });
      const { workload } = operator;
      await onLost((n) => bed().stopKubelet(n));
      await workload.deletePod(2);
      await awaitNodes('Unknown');
      await workload.write(5, { pod: 0 });
      if (product === 'vault') {
        // If the others identify themselves in time, the sealed pod only has to be started. Otherwise it is a refusal.
        for (const flags of [[], ATTESTED]) {
          const { exit, data, said } = await operator.run('recover run', ...flags);
          assert.ok(exit.code === 4 || data.situation === 'start', said);
        }
        const { next } = await operator.run<DoctorReport>('doctor');
        assert.match(next[0]!, /exec -it vault-2 .* unseal/);
        await workload.product.unseal?.(workload, 2);
      }
      const isLeftAlone = async () => {
        const { data, said } = await operator.run('recover run');
        assert.equal(data.situation, 'healthy', said);
        assert.doesNotMatch(said, /delete pvc/);
      };
      await waitFor('the third pod to follow', isLeftAlone, 90_000);
      const { checks } = await operator.run<DoctorReport>('doctor').then(({ data }) => data);
      assert.match(checks.find(({ name }) => name === 'pods')?.detail ?? '', /lost contact with its node node-0/);

      await bed().cut(...LOST);
      await workload.kubectl('delete', 'pod', 'etcd-0', 'etcd-1', '--force');
      await workload.from(0).write(5, { pod: 0 });
      await assertRefused(operator, /Bring back node-0 and node-1/);

      const resources = 'statefulsets,pods,pods/exec,pods/portforward,configmaps,secrets,persistentvolumeclaims,leases';
      await workload.kubectl('create', 'role', 'own', '--verb=*', `--resource=${resources}`);
      await workload.kubectl('create', 'rolebinding', 'own', '--role=own', `--user=${LIMITED_USER}`);
      const { error, said } = await operator.run('recover run', '--context', LIMITED_USER);
      assert.equal(error?.rule, 'nodes-unreachable', said);
    });

    it(`brings ${product} back after two nodes are lost for good, and stays whole if they boot again`, async () => {
      const operator = await Operator.deploy(bed(), product, { tls: true });
      const { workload } = operator;
      await onLost((n) => bed().powerOff(n));
      await awaitNodes('Unknown');
      const { execute, partial } = await rebuild(operator);
      await workload.write(10, { pod: 2 });
      const lines = partial.data.missingPods?.flatMap(({ commands }) => commands) ?? [];
      await operator.follow(lines);
      assert.equal((await operator.succeed('recover run', ...execute)).state, 'done');
      await assert.rejects(operator.follow(lines), /condition/);
      await workload.waitHealthy({ unseal: false });

      await onLost((n) => bed().powerOn(n));
      await awaitNodes('Ready');
      await workload.write(10);
      await workload.waitHealthy({ unseal: false });
      await operator.assertNothingLeft();
    });

    it(`keeps the old pods of ${product} stopped when their nodes return after a partition`, async () => {
      const operator = await Operator.deploy(bed(), product, { tls: true, tolerationSeconds: 1 });
      const { workload } = operator;
      await bed().cut(...LOST);
      await awaitNodes('Unknown');
      await waitFor('an eviction', async () => (await workload.pod(0)).metadata.deletionTimestamp !== undefined);
      const { execute } = await rebuild(operator);
      await workload.write(10, { pod: 2 });

      await bed().reconnect(...LOST);
      await onLost((n) => bed().powerOn(n));
      await onLost(async (n) => {
        const status = async () => (await workload.pod(n)).status.containerStatuses?.[0] ?? false;
        assert.equal((await waitFor('the node to take its pod', status, 150_000, 300)).containerID, undefined);
      });
      assert.equal((await operator.succeed('recover run', ...execute)).state, 'done');
      await workload.waitHealthy({ unseal: false });
      await operator.assertNothingLeft();
    });
  }
});
