import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { load } from 'js-yaml';
import { type Command, formatCommand } from '../../../src/engine/model/command.ts';
import type { AllowedAddress, CutForecast, CutProof, CutState } from '../../../src/engine/sites/cut/cut.ts';
import { readPage } from '../../helpers/manual.ts';
import { skipWithout } from '../../helpers/skip-without.ts';
import { IMAGES, LIMITED_USER, useKubernetes, waitFor, type Workload } from '../bed/bed.ts';
import { enforcePolicies, policiesMissing } from '../bed/policies.ts';
import { RESTRICTED, runAs } from '../workloads/parts.ts';

const DRIVER = path.join(import.meta.dirname, '../cut-driver.ts');
const ROLE = load(/```yaml\n([^`]*)/.exec(readPage('docs/reference/kubernetes.md'))![1]!) as {
  rules: { resources: string[] }[];
};

interface Results {
  forecast: CutForecast;
  probe: CutProof;
  read: CutState;
  error?: { message: string; rule?: string; next: Command[] };
}

describe('the cut of a StatefulSet', function () {
  this.timeout(300_000);
  const bed = useKubernetes('etcd');
  let scratch: Workload;
  let kubeconfig: string;

  /** It runs with the Role of the manual. */
  async function drive(steps: string, allowed: AllowedAddress[] = []): Promise<Results> {
    const words = ['node', '--import', import.meta.resolve('tsx'), DRIVER, 'scratch/etcd', JSON.stringify(allowed)];
    const { code, stdout, stderr } = await bed().spawnOnLaptop([...words, ...steps.split(' ')], {
      env: { KUBECONFIG: kubeconfig },
    }).ended;
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as Results;
  }

  async function startPod(namespace: string, name: string, labels: object = {}): Promise<string> {
    const command = ['sh', '-c', 'nc -ll -p 8100 -e true & nc -ll -p 8200 -e true'];
    const containers = [{ name: 'main', image: IMAGES.busybox, command, securityContext: RESTRICTED }];
    const spec = { containers, securityContext: runAs(100, 100), terminationGracePeriodSeconds: 1 };
    await bed().create([{ apiVersion: 'v1', kind: 'Pod', metadata: { name, labels }, spec }], namespace);
    await bed().kubectl('-n', namespace, 'wait', `pod/${name}`, '--for=condition=Ready', '--timeout=90s');
    return bed().kubectl('-n', namespace, 'get', 'pod', name, '--output=jsonpath={.status.podIP}');
  }

  async function reaches(namespace: string, pod: string, host: string, port: number): Promise<boolean> {
    const words = ['-n', namespace, 'exec', pod, '--', 'nc', '-w', '2', host, String(port), '-e', 'true'];
    return (await bed().tryKubectl(words)).code === 0;
  }

  const addPolicy = (name: string, spec: object) =>
    bed().create([{ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name }, spec }], 'scratch');
  const setRules = (rules: object[]) =>
    scratch.kubectl('patch', 'role', 'raft-inspector', '--type=merge', '--patch', JSON.stringify({ rules }));
  const RULES = JSON.parse(JSON.stringify(ROLE.rules).replaceAll('-vault', '-etcd')) as typeof ROLE.rules;

  before(async () => {
    scratch = await bed().deploy('etcd', { namespace: 'scratch' });
    await bed().create([{ ...ROLE, rules: RULES }], 'scratch');
    await scratch.kubectl('create', 'rolebinding', 'drill', '--role=raft-inspector', `--user=${LIMITED_USER}`);
    kubeconfig = bed().laptopPath('limited-kubeconfig');
    const all = JSON.parse(fs.readFileSync(bed().laptopPath('.kube/config'), 'utf8')) as object;
    fs.writeFileSync(kubeconfig, JSON.stringify({ ...all, 'current-context': LIMITED_USER }));
  });

  afterEach(async () => {
    await setRules(RULES);
    await scratch.kubectl(
      'delete',
      'networkpolicies,configmap',
      '--selector=app.kubernetes.io/managed-by=raft-inspector',
    );
    await scratch.kubectl('delete', 'networkpolicies', '--all');
  });

  it('is not proven under a plugin that ignores policies', async () => {
    const { forecast, probe, read } = await drive('forecast impose probe read');
    assert.deepEqual([forecast.gap, forecast.obstacles], [null, []]);
    assert.equal(probe.isProven, false);
    assert.match(probe.detail, /etcd-0, etcd-1 and etcd-2 still reached .* does not enforce/);
    assert.deepEqual(read, { host: 'etcd-0', record: 'the record', stands: true, hasRemains: true });
  });

  it('does not stand once a policy was changed, and is put right by imposing it again', async () => {
    await drive('impose');
    const wider = JSON.stringify({ spec: { egress: [{}] } });
    await scratch.kubectl('patch', 'networkpolicy', 'raft-inspector-etcd.servers', '--type=merge', '--patch', wider);
    assert.equal((await drive('read')).read.stands, false);
    assert.equal((await drive('impose read')).read.stands, true);
    assert.deepEqual((await drive('lift lift read')).read, {
      host: 'etcd-0',
      record: null,
      stands: false,
      hasRemains: false,
    });
    assert.equal(await scratch.kubectl('get', 'networkpolicies', '--output=name'), '');
  });

  it('is refused if the selector matches a foreign pod', async () => {
    const { selector } = (await scratch.spec()).spec as { selector: { matchLabels: object } };
    await startPod('scratch', 'stranger', selector.matchLabels);
    const { forecast, error } = await drive('forecast impose');
    await scratch.kubectl('delete', 'pod', 'stranger');
    assert.match(forecast.obstacles[0]!.message, /also matches stranger/);
    assert.equal(error?.rule, 'pod-blocked');
    assert.equal(await scratch.kubectl('get', 'networkpolicies', '--output=name'), '');
  });

  it('needs no right to policies where there is no drill, and prints the commands that end a cut', async () => {
    const without = RULES.filter(({ resources }) => !resources.includes('networkpolicies'));
    await setRules(without);
    const first = await drive('forecast impose probe lift read');
    assert.match(first.forecast.gap!, /you may not list, create, patch or delete networkpolicies/);
    assert.deepEqual([first.error, first.probe.isProven, first.read.hasRemains], [undefined, false, false]);

    await setRules(RULES);
    await drive('impose');
    await setRules(without);
    const { read, error } = await drive('read lift');
    assert.deepEqual([read.hasRemains, read.stands, error?.rule], [true, false, 'not-authorized']);
    for (const next of error!.next) {
      const line = formatCommand(next).replace(/--context[= ]\S+/, '');
      assert.equal((await bed().laptop(line)).code, 0, line);
    }
    assert.equal((await drive('read')).read.hasRemains, false);
    assert.equal(await scratch.kubectl('get', 'networkpolicies', '--output=name'), '');
  });

  describe('under kube-router', () => {
    let outside: string;
    before(async function () {
      skipWithout(this, policiesMissing());
      await enforcePolicies(bed());
      outside = await startPod('default', 'outside', { app: 'outside' });
    });

    it('is proven, and keeps a pod of another namespace out until it is lifted', async () => {
      const server = (await scratch.pod(0)).status.podIP!;
      assert.equal(await reaches('default', 'outside', server, 2379), true);
      const { probe } = await drive('impose probe');
      assert.equal(probe.isProven, true, probe.detail);
      assert.equal(await reaches('default', 'outside', server, 2379), false);
      await scratch.write(1);
      await drive('lift');
      await waitFor('the cut to end', () => reaches('default', 'outside', server, 2379), 20_000);
    });

    it('is proven in a namespace that denies everything, but not beside a policy that allows more', async () => {
      await addPolicy('deny', { podSelector: {}, policyTypes: ['Ingress', 'Egress'] });
      assert.equal((await drive('impose probe')).probe.isProven, true);
      await addPolicy('chart', { podSelector: {}, egress: [{ ports: [{ port: 5432 }] }] });
      const { forecast, probe } = await drive('forecast probe');
      assert.match(forecast.gap!, /NetworkPolicy chart,/);
      assert.deepEqual([probe.isProven, probe.detail], [false, forecast.gap]);
    });

    it('lets through what is allowed by an address, a name or a Service', async () => {
      const spec = { clusterIP: 'None', selector: { app: 'outside' }, ports: [{ port: 80, targetPort: 8100 }] };
      await bed().create([{ apiVersion: 'v1', kind: 'Service', metadata: { name: 'keys' }, spec }]);
      const service = { host: 'keys.default.svc', port: 80 };
      assert.match((await drive('forecast', [service])).forecast.obstacles[0]!.message, /you may not read it/);
      await bed().kubectl('create', 'role', 'services', '--verb=get', '--resource=services,endpointslices');
      await bed().kubectl('create', 'rolebinding', 'services', '--role=services', `--user=${LIMITED_USER}`);
      const unknown = { host: 'nothing.cluster.local', port: null };
      assert.match((await drive('forecast', [unknown])).forecast.obstacles[0]!.message, /finds no address/);

      await startPod('scratch', 'inside', { 'raft-inspector/helper-of': 'etcd' });
      const name = `${outside.replaceAll('.', '-')}.keys.default.svc.cluster.local`;
      const ways = [service, { host: name, port: 8100 }, { host: `${outside}/24`, port: 8100 }];
      for (const allowed of [[], ...ways.map((way) => [way])]) {
        const { probe, read, error } = await drive('lift impose probe read', allowed);
        assert.deepEqual([error, probe?.isProven, read?.stands], [undefined, true, true]);
        const reached = await Promise.all([8100, 8200].map((port) => reaches('scratch', 'inside', outside, port)));
        assert.deepEqual(reached, [allowed.length > 0, false], JSON.stringify(allowed));
      }
      await drive('impose probe', [{ host: 'kubernetes.default.svc', port: 443 }]);
      assert.match(await scratch.kubectl('get', 'networkpolicies', '--output=jsonpath={..cidr}'), /^198\.19\.0\.1\/32/);
    });

    it('is proven while the servers are stopped', async () => {
      const { probe } = await drive('stop impose probe');
      assert.equal(probe.isProven, true, probe.detail);
    });
  });
});
