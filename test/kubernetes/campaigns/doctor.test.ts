import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import type { DoctorReport } from '../../../src/engine/workflows/doctor/cluster/examine.ts';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

describe('doctor --statefulset', function () {
  this.timeout(600_000);
  const bed = useKubernetes('etcd', 'vault');
  afterEach(() => bed()?.removeWorkloads());

  it('finds the pod that runs on replaced files, which is then replaced', async () => {
    const operator = await Operator.deploy(bed(), 'vault');
    const { workload } = operator;
    assert.equal((await operator.succeed<DoctorReport>('doctor')).diagnosis, null);
    assert.equal((await operator.succeed('recover run')).situation, 'healthy');
    assert.doesNotMatch(await workload.kubectl('get', 'events'), /raft-inspector-/, 'a helper has mounted a claim');
    const file = path.join(await workload.volumePath(1), 'vault.db');
    execFileSync('sh', ['-c', 'cp -p "$0" "$0.new" && mv "$0.new" "$0"', file]);
    await workload.write(1);
    const { exit, data, next, said } = await operator.run<DoctorReport>('doctor');
    const name = workload.podName(1);
    assert.deepEqual([exit.code, data.diagnosis?.cause, data.diagnosis?.servers], [3, 'deleted-files', [name]], said);
    const saved = await bed().laptop(next[0]!, { cwd: operator.directory });
    assert.equal(saved.code, 0, saved.stderr);
    assert.match(next[1]!, new RegExp(`--replace ${name}$`));
    assert.match((await operator.run('recover run')).said, /deleted-files/);
    await operator.recover('replace', '--replace', name);
  });

  for (const product of ['etcd', 'vault'] as const)
    it(`finds the pod of ${product} that has lost its data, which is replaced while the others keep running`, async () => {
      const operator = await Operator.deploy(bed(), product);
      const { workload } = operator;
      const { clusterId } = await operator.succeed<{ clusterId: string }>('member list');
      const containers = () =>
        Promise.all([1, 2].map(async (n) => (await workload.pod(n)).status.containerStatuses?.[0]?.containerID));
      const before = await containers();
      await workload.emptyClaims([0]);
      await waitFor('a write', () => workload.write(1));
      const { exit, data, next, said } = await operator.run<DoctorReport>('doctor');
      assert.deepEqual(
        [exit.code, data.diagnosis?.cause, data.diagnosis?.servers],
        [3, 'data-lost', [workload.podName(0)]],
        said,
      );
      assert.match(next[0]!, /^raft-inspector recover run .*--statefulset /);
      const hosts = await bed().cli(['doctor', 'host', ...workload.flags().slice(0, 2)]);
      assert.match(
        hosts.stdout,
        new RegExp(`^UNHEALTHY +checks failed on ${workload.podName(0)}\\n`),
        hosts.stdout + hosts.stderr,
      );
      await operator.assertNothingLeft();

      const name = workload.podName(0);
      const { state } = await operator.succeed('member replace', name, name, '--execute', '--confirm', clusterId);
      assert.equal(state, 'done');
      await workload.waitHealthy({ unseal: false });
      assert.deepEqual(await containers(), before);
      await operator.assertNothingLeft();
    });

  it('diagnoses a server that is killed at every start without its data directory, and changes nothing', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { workload } = operator;
    // The bed has no memory controller, so a signal stands in for the kernel.
    const script = 'sleep 9 & kill -9 $!; wait $! && exec etcd --data-dir "`echo /bitnami/etcd/data`"';
    const containers = [{ name: 'etcd', command: ['sh', '-c', script] }];
    const spec = { updateStrategy: { type: 'OnDelete', rollingUpdate: null }, template: { spec: { containers } } };
    await workload.kubectl('patch', 'statefulset', workload.name, '-p', JSON.stringify({ spec }));
    await workload.deletePod(2);
    await waitFor('the diagnosis', async () => {
      const { data, said } = await operator.run<DoctorReport>('doctor');
      assert.deepEqual(data.diagnosis?.servers, [workload.podName(2)], said);
      assert.match(data.diagnosis.evidence.join(), /killed with SIGKILL \(exit code 137\)/);
      assert.equal(data.hosts?.[2]?.dataDir, null);
    });
    assert.equal((await operator.run('recover run', '--execute')).exit.code, 2);
    await operator.assertNothingLeft();
  });
});

describe('doctor --statefulset with a firewall between the nodes', function () {
  this.timeout(600_000);
  const bed = useKubernetes({ nodes: 3 }, 'etcd', 'vault');
  afterEach(() => bed()?.removeWorkloads());

  for (const [product, port, shown] of [
    ['vault', 8201, /a connection from \S+ to \S+-2 at \S+:8201 gets no answer/],
    // Its image has no shell, so only the logs can show it.
    ['etcd', 2380, /The reason is unknown.*could not be tried|Only the log shows/],
  ] as const)
    it(`finds the closed peer port of ${product}`, async () => {
      const operator = await Operator.deploy(bed(), product);
      const { workload } = operator;
      const rules = async (verb: string): Promise<void> => {
        for (const end of ['--dport', '--sport'])
          await bed().onNode(2, `iptables ${verb} FORWARD -p tcp ${end} ${port} -j DROP`.split(' '));
      };
      await rules('-I');
      await waitFor('the diagnosis', async () => {
        const { data, said } = await operator.run<DoctorReport>('doctor');
        assert.deepEqual([data.diagnosis?.cause, data.diagnosis?.servers], ['cut-off', [workload.podName(2)]], said);
        assert.match(JSON.stringify(data.diagnosis), shown);
      });
      await rules('-D');
      await workload.waitHealthy();
      await operator.assertNothingLeft();
    });
});
