import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import type { DrillRecord } from '../../../src/engine/model/drill-record.ts';
import type { RunUndoReport } from '../../../src/engine/workflows/recover/run/undo.ts';
import type { UpgradeReport } from '../../../src/engine/workflows/upgrade/upgrade-report.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { IMAGES, kubernetesMissing, useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator, whileWriting } from '../operator.ts';

/** The times are not judged, because the machine may be busy. */
const LENIENT =
  'load: {warmupMs: 500, clients: 2, rate: 4, minRate: 1, timeoutMs: 5000}\nobjectives: {rtoMs: 900000, electionMs: 900000}\n';

const SNAPSHOT = { title: 'snapshot', target: ['--output', 'backup.snap'], source: ['--snapshot', 'backup.snap'] };
const REPOSITORY = { title: 'repository', target: ['--repo', 'repo'], source: ['--repo', 'repo'] };
/** protect.test.ts restores Vault from a repository, and bitnami.test.ts restores etcd from a snapshot. */
const BACKUPS = { etcd: REPOSITORY, vault: SNAPSHOT, consul: SNAPSHOT };

const UPGRADES = {
  etcd: { from: IMAGES.etcd, to: IMAGES.laterEtcd, version: ['etcd', '--version'] },
  vault: { from: IMAGES.olderVault, to: IMAGES.vault, version: ['vault', 'version'] },
  consul: { from: IMAGES.olderConsul, to: IMAGES.consul, version: ['consul', 'version'] },
};

describe('operations on a StatefulSet', function () {
  this.timeout(900_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  const clusterIdOf = async (operator: Operator): Promise<string> =>
    (await operator.succeed<{ clusterId: string }>('member list')).clusterId;

  for (const product of ['etcd', 'vault', 'consul'] as const)
    describe(product, () => {
      before(function () {
        skipWithout(this, kubernetesMissing(product));
      });

      it(`is restored from a ${BACKUPS[product].title} after all claims were emptied`, async () => {
        const { target, source } = BACKUPS[product];
        const operator = await Operator.deploy(bed(), product);
        const spec = await operator.workload.spec();
        await operator.succeed('snapshot save', ...target);
        await operator.workload.emptyClaims([0, 1, 2]);
        await operator.recover('restore', ...source);
        await operator.workload.write(10);
        await operator.workload.waitHealthy();
        assert.deepEqual(await operator.workload.spec(), spec);
      });

      it('gets a broken member replaced while the other pods keep running', async () => {
        const operator = await Operator.deploy(bed(), product);
        const { workload } = operator;
        const containers = () =>
          Promise.all([1, 2].map(async (n) => (await workload.pod(n)).status.containerStatuses?.[0]?.containerID));
        const before = await containers();
        await workload.emptyClaims([0]);
        await whileWriting(operator, async () => {
          const { confirm } = await operator.succeed('recover run', '--replace', workload.podName(0));
          await operator.succeed('recover run', '--replace', workload.podName(0), '--execute', '--confirm', confirm);
        });
        await workload.waitHealthy({ unseal: false });
        assert.deepEqual(await containers(), before);
        await operator.assertNothingLeft();
      });

      it('is put back by an undo from another laptop, and recovered again', async () => {
        const operator = await Operator.deploy(bed(), product);
        const { workload } = operator;
        await operator.loseMajority();
        const spec = await workload.spec();
        await operator.recover('recover');

        const other = new Operator(bed(), workload);
        const { confirm } = await other.succeed<RunUndoReport>('recover undo');
        const undone = await other.succeed<RunUndoReport>(
          'recover undo',
          '--override',
          'data-moved-on',
          '--execute',
          '--confirm',
          confirm,
        );
        assert.equal(undone.state, 'undone');
        await other.assertNothingLeft();
        assert.deepEqual(await workload.spec(), spec);
        assert.equal((await operator.recover('recover')).source, workload.podName(2));
      });

      it('steps its leader down, and passes a drill that loses the majority', async () => {
        const operator = await Operator.deploy(bed(), product);
        await operator.succeed('doctor');
        if (product !== 'consul') await operator.succeed('leader stepdown', '--execute');
        await operator.workload.waitHealthy({ unseal: false });
        fs.writeFileSync(path.join(operator.directory, 'drill.yaml'), `scenario: quorum-loss-3\n${LENIENT}`);
        const { clusterId } = await operator.succeed<{ clusterId: string }>('drill run', 'drill.yaml');
        const record = await operator.succeed<DrillRecord>(
          'drill run',
          'drill.yaml',
          '--execute',
          '--confirm',
          clusterId,
        );
        assert.deepEqual([record.verdict, record.rpo.acknowledged > 0], ['pass', true]);
        await operator.workload.waitHealthy({ unseal: false });
        await operator.assertNothingLeft();
      });

      it('is upgraded under writes, with the leader last', async () => {
        const { from, to, version } = UPGRADES[product];
        const operator = await Operator.deploy(bed(), product, { image: from });
        const { workload } = operator;
        const strategy = { spec: { updateStrategy: { type: 'OnDelete', rollingUpdate: null } } };
        await workload.kubectl(
          'patch',
          'statefulset',
          workload.name,
          '--type=merge',
          '--patch',
          JSON.stringify(strategy),
        );
        const overrides = {
          spec: {
            securityContext: { runAsUser: 1000 },
            containers: [{ name: 'version', image: to, command: version }],
          },
        };
        const name = `version-${workload.namespace}`;
        await bed().kubectl('run', name, '--image', to, '--restart=Never', '--overrides', JSON.stringify(overrides));
        await bed().kubectl('wait', `pod/${name}`, '--for=jsonpath={.status.phase}=Succeeded', '--timeout=120s');
        const said = await bed().kubectl('logs', name);
        await bed().kubectl('delete', 'pod', name);
        const plan = ['--to', /\d+\.\d+\.\d+/.exec(said)![0], '--output', 'plan.yaml', '--snapshot', 'before.snap'];
        await operator.succeed('snapshot save', '--output', 'before.snap');
        await operator.succeed('upgrade plan', '--soak', '0s', ...plan);
        const execute = ['plan.yaml', '--execute', '--confirm', await clusterIdOf(operator)];
        const early = await operator.run('upgrade run', ...execute);
        assert.match(early.error?.message ?? '', /^wrong-program/, early.said);

        await workload.kubectl('set', 'image', `statefulset/${workload.name}`, `${product}=${to}`);
        const spec = await workload.spec();
        const report = await whileWriting(operator, () => operator.succeed<UpgradeReport>('upgrade run', ...execute));
        assert.deepEqual(new Set(report.members.map((member) => member.version)), new Set([plan[1]]));
        await workload.waitHealthy({ unseal: false });
        assert.deepEqual(await workload.spec(), spec);
        await operator.assertNothingLeft();
      });
    });

  for (const [product, options] of [
    ['etcd', { orderedReady: true }],
    ['vault', { orderedReady: true }],
    ['consul', {}],
  ] as const)
    it(`recovers the shape ${product} ${JSON.stringify(options)}`, async function () {
      skipWithout(this, kubernetesMissing(product));
      const operator = await Operator.deploy(bed(), product, options);
      await operator.loseMajority();
      const { confirm } = await operator.succeed('recover run');
      await operator.succeed('recover run', '--execute', '--confirm', confirm);
      await operator.workload.waitHealthy({ unseal: false });
      await operator.workload.deletePod(0);
      await operator.workload.waitHealthy();
      await operator.assertNothingLeft();
    });

  it('recovers as root beside a sidecar with the same image, an init container that waits, and a LimitRange', async () => {
    const limits = [{ type: 'Container', min: { cpu: '10m' }, default: { cpu: '1' }, defaultRequest: { cpu: '10m' } }];
    const operator = await Operator.deploy(bed(), 'etcd', {
      walDir: false,
      asRoot: true,
      podSecurity: 'baseline',
      customize(objects) {
        const { spec } = (
          objects.find(({ kind }) => kind === 'StatefulSet')!.spec as { template: { spec: Record<string, object[]> } }
        ).template;
        const [server] = spec['containers'] as Record<string, unknown>[];
        const { env, securityContext, volumeMounts } = server!;
        const common = { env, securityContext, volumeMounts, image: IMAGES.busybox };
        const sidecar = { ...common, name: 'a-backup', command: ['sh', '-c', 'sleep 3600 || /backup/etcd'] };
        spec['containers'] = [sidecar, server!];
        spec['initContainers'] = [
          { ...common, name: 'wait', command: ['sh', '-c', 'while [ -e /data/hold ]; do sleep 1; done'] },
        ];
        objects.unshift({ apiVersion: 'v1', kind: 'LimitRange', metadata: { name: 'floor' }, spec: { limits } });
      },
    });
    const { workload } = operator;
    await operator.loseMajority();
    // The run sets this file aside with the old data, which lets the init container end.
    fs.writeFileSync(path.join(await workload.volumePath(0), 'hold'), '');
    await workload.kubectl('delete', 'pod', 'etcd-0');
    assert.equal((await operator.recover('recover')).source, 'etcd-2');
  });

  it('makes the claims and pods that OrderedReady holds back', async () => {
    const operator = await Operator.deploy(bed(), 'vault', {
      orderedReady: true,
      tls: true,
      retryJoin: true,
      setNodeId: true,
    });
    const { workload } = operator;
    await bed().addVolumes(2);
    await workload.kubectl(
      'delete',
      'pvc/data-vault-0',
      'pvc/data-vault-1',
      'pod/vault-0',
      'pod/vault-1',
      'pod/vault-2',
      '--wait=false',
    );
    const isDown = async () =>
      (await workload.pods())
        .map(({ metadata, status }) => `${metadata.name} ${metadata.deletionTimestamp ?? status.phase}`)
        .join() === 'vault-0 Running';
    await waitFor('only a new first pod', isDown, 120_000, 500);
    assert.equal((await operator.recover('recover')).source, 'vault-2');
  });
});
