import assert from 'node:assert/strict';
import path from 'node:path';
import type { RunReport } from '../../../src/engine/model/run-report.ts';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { assertCompared, Operator } from '../operator.ts';

const DRIVER = path.join(import.meta.dirname, '../read-driver.ts');
const HOOK = '/opt/bitnami/scripts/etcd/prestop.sh';
/** A stand-in for the hook of the older charts. */
const REMOVE_MEMBER = `#!/bin/sh
id=$(etcdctl member list | grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | cut -d , -f 1)
etcdctl member remove "$id" >"$(dirname "$ETCD_DATA_DIR")/member_removal.log"
`;

function podOf(objects: readonly { kind: string; spec?: unknown }[]) {
  return (objects.find(({ kind }) => kind === 'StatefulSet')!.spec as any).template.spec;
}

describe("etcd in the shape of Bitnami's chart", function () {
  this.timeout(900_000);
  const bed = useKubernetes();
  afterEach(() => bed()?.removeWorkloads());

  it('is restored with the password of a new installation, which its probes use', async () => {
    const workload = await bed().deploy('bitnami', {
      customize: (objects) =>
        void podOf(objects).containers[0].env.push({ name: 'ETCDCTL_USER', value: 'root:second' }),
    });
    const etcdctl = (n: number, words: string) =>
      workload.kubectl('exec', workload.podName(n), '--', 'etcdctl', '--command-timeout=30s', ...words.split(' '));
    const setPassword = async (password: string) => {
      for (const words of [`user add root:${password}`, 'user grant-role root root', 'auth enable'])
        await etcdctl(0, words);
      return { env: { ETCDCTL_USER: `root:${password}` } };
    };
    await etcdctl(0, 'put key kept');
    await bed().cli(['snapshot', 'save', '-o', 'backup.snap', ...workload.flags()], await setPassword('first'));
    await workload.emptyClaims([0, 1, 2]);
    await workload.waitHealthy({ keys: 0 });
    const login = await setPassword('second');
    const run = async (...flags: string[]) => {
      const words = ['recover', 'run', ...workload.flags(), '--snapshot', 'backup.snap', '--json', ...flags];
      const { code, stdout, stderr } = await bed().cli(words, login);
      const { data, next } = JSON.parse(stdout) as { data: RunReport; next: string[] };
      return { code, data, next, said: stderr + stdout };
    };

    const refused = await run();
    assert.equal(refused.code, 4, refused.said);
    assert.match(refused.data.obstacles?.[0]?.hint ?? '', /--reset-password/);
    assert.match(refused.next.join('\n'), /^raft-inspector recover run .*--reset-password/);
    const done = await run('--reset-password', '--execute', '--confirm', refused.data.confirm);
    assert.equal(done.code, 0, done.said);
    for (const n of [0, 1, 2]) assert.equal(await etcdctl(n, 'get key --print-value-only'), 'kept\n');
    const readiness = ['get', 'pods', '--output=jsonpath={..containerStatuses[0].ready}'];
    await waitFor('ready pods', async () => (await workload.kubectl(...readiness)) === 'true true true', 120_000, 1000);
  });

  it('keeps its members through a rolling restart, although its hook removes one at a stop', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami', {
      customize(objects) {
        const [pod, name] = [podOf(objects), 'hook'];
        objects.push({
          apiVersion: 'v1',
          kind: 'ConfigMap',
          metadata: { name },
          data: { [name]: REMOVE_MEMBER },
        } as never);
        pod.volumes.push({ name, configMap: { name, defaultMode: 0o755 } });
        pod.containers[0].volumeMounts.push({ name, mountPath: HOOK, subPath: name });
        pod.containers[0].lifecycle = { preStop: { exec: { command: [HOOK] } } };
      },
    });
    const { workload } = operator;
    const listMembers = () => workload.kubectl('exec', workload.podName(0), '--', 'etcdctl', 'member', 'list');
    const before = await listMembers();
    const version = /[\d.]+/.exec(await workload.kubectl('exec', workload.podName(0), '--', 'etcd', '--version'))![0];
    await operator.succeed('upgrade plan', '--soak', '0s', '--to', version, '-o', 'restart.yaml');
    await operator.succeed('upgrade run', 'restart.yaml', '--execute');
    assert.equal(await listMembers(), before);

    const flags = ['--replace', workload.podName(1)];
    assert.match((await operator.succeed('recover run', ...flags)).risks.join('\n'), /removes its member whenever/);
    await operator.recover('replace', ...flags);
  });

  it('keeps the data that a recovery has set aside out of the reach of its entry point, and compares it', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { workload } = operator;
    await operator.fillEtcd();
    await operator.loseMajority();
    assertCompared(await operator.recover('recover'));
    const list =
      'ls /bitnami/etcd/data.raft-inspector/change-*/data/member/snap/db; ls -A /bitnami/etcd/data/.raft-inspector';
    const found = await Promise.all(
      [0, 1, 2].map((n) =>
        workload.kubectl('exec', workload.podName(n), '--', 'sh', '-c', `(${list}) 2>/dev/null; true`),
      ),
    );
    assert.match(found.join(''), /^(?:\/bitnami\/etcd\/data\.raft-inspector\/\S+\n)+$/);
  });

  it('is refused with its own disaster recovery', async () => {
    const operator = await Operator.deploy(bed(), 'bitnami');
    const { workload } = operator;
    await workload.kubectl('set', 'env', `statefulset/${workload.name}`, 'ETCD_DISASTER_RECOVERY=yes');
    await workload.kubectl('scale', `statefulset/${workload.name}`, '--replicas=1');
    await workload.kubectl('delete', 'pods', '--all');
    const { error, said } = await operator.run('recover run', '--override', 'scaled-down');
    assert.match(error?.message ?? '', /^pod-blocked: the pod \S+-0 would replace its data/, said);
  });

  it('is read to the end if its server ends meanwhile, and each range is taken once', async () => {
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
