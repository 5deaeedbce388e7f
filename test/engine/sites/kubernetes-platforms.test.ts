// The bed has no SELinux, Kyverno or operator. Stand-ins take the place of the API server and of the scripts in a pod.
import assert from 'node:assert/strict';
import { Api, ApiError } from '../../../src/engine/sites/kubernetes/api.ts';
import { forecastPod } from '../../../src/engine/sites/kubernetes/forecast.ts';
import { Helper } from '../../../src/engine/sites/kubernetes/helper.ts';
import type { Pod } from '../../../src/engine/sites/kubernetes/objects.ts';
import { PodService } from '../../../src/engine/sites/kubernetes/pod-service.ts';
import { Workload } from '../../../src/engine/sites/kubernetes/workload.ts';

const LABEL = 'system_u:system_r:container_t:s0:c12,c345';
const container = { name: 'vault', image: 'vault:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] };
const running = (name: string) => ({ containerStatuses: [{ name, state: { running: {} } }] });
const server: Pod = {
  metadata: { name: 's-0' },
  spec: {
    nodeName: 'a',
    containers: [container],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-s-0' } }],
  },
  status: running('vault'),
};

interface Cluster {
  readonly set?: { metadata?: object; spec?: object; status?: object };
  /** The condition `Ready` of the node. */
  readonly node?: string;
  readonly helperStatus?: object;
  readonly calls?: Partial<Record<keyof Api, unknown>>;
}

async function openCluster({ set = {}, node = 'True', helperStatus = running('helper'), calls }: Cluster) {
  const helpers = new Map<string, Pod>();
  const created: Pod[] = [];
  const objects: Record<string, object> = {
    statefulsets: {
      metadata: { name: 's', ...set.metadata },
      spec: { replicas: 3, selector: {}, template: { spec: { containers: [container] } }, ...set.spec },
      status: set.status,
    },
    persistentvolumeclaims: { metadata: { name: 'data-s-0' }, spec: { volumeName: 'volume' } },
    nodes: { metadata: { name: 'a' }, spec: {}, status: { conditions: [{ type: 'Ready', status: node }] } },
  };
  const api = Object.assign(new Api({ name: null, namespace: 'n', server: '', flags: [] }, 'n'), {
    get: async (kind: string, name: string) => (kind === 'pods' ? helpers.get(name) : objects[kind]) ?? null,
    list: async () => [],
    may: async () => true,
    delete: async (_kind: string, name: string) => void helpers.delete(name),
    patch: async (_kind: string, _name: string, changes: object) => ({ ...server, ...changes }),
    async create(_kind: string, pod: Pod, isDryRun = false) {
      if (isDryRun) return pod;
      created.push(pod);
      helpers.set(pod.metadata.name, { ...pod, status: helperStatus });
      return pod;
    },
    ...calls,
  });
  return { workload: await Workload.open(api as Api, 's'), created, helpers };
}

describe('the helper of a running server', () => {
  /** @param own The label of the server, or null if it has no shell. @param drawn The label that a new pod gets. */
  async function helperWith(own: string | null, drawn: string, cluster: Cluster = {}) {
    const opened = await openCluster(cluster);
    const subject = {
      look: async () => ({ pod: server, container }),
      readVariables: async () => [],
      readLabel: async () => own,
    };
    const helper = new Helper(opened.workload, 's-0', 'busybox', subject);
    Object.assign(helper, { startWatcher: () => null, exec: async () => ({ code: 0, stdout: drawn }) });
    const mounting = () => opened.created.filter(({ spec }) => spec.volumes?.length !== 0);
    return { ...opened, helper, mounting };
  }

  it('mounts the volume with the SELinux level that the server has', async () => {
    const { helper, mounting } = await helperWith(LABEL, '');
    await helper.open();
    assert.deepEqual(
      mounting().map(({ spec }) => spec.securityContext?.seLinuxOptions),
      [{ level: 's0:c12,c345' }],
    );
  });

  it('does not mount it if the node has SELinux and that level cannot be read', async () => {
    const { helper, mounting, helpers } = await helperWith(null, LABEL);
    await assert.rejects(helper.open(), /its node has SELinux/);
    assert.deepEqual([mounting(), helpers.size], [[], 0]);
  });

  it('mounts it without a level if the node has no SELinux', async () => {
    const { helper, mounting } = await helperWith(null, 'unconfined');
    await helper.open();
    assert.deepEqual(
      mounting().map(({ spec }) => spec.securityContext?.seLinuxOptions),
      [undefined],
    );
  });

  it('is deleted by force only after it has ended, because a kubelet can crash otherwise', async () => {
    const events: string[] = [];
    const { helper, helpers, workload } = await helperWith('', '');
    await helper.open();
    workload.api.delete = async (_kind, name, options) => {
      events.push(options?.gracePeriodSeconds === 0 ? 'force' : 'ask');
      setTimeout(() => helpers.delete(name) && events.push('end'));
    };
    await helper.remove();
    assert.deepEqual(events, ['ask', 'end', 'force']);
  });

  it('waits for a slow node that is ready, and gives up a lost one without advising its deletion', async () => {
    const waitOn = async (node: string): Promise<boolean> => {
      const { helper, helpers } = await helperWith('', '', { node });
      helpers.set('h', { metadata: { name: 'h' }, spec: { nodeName: 'a', containers: [] } });
      return helper['isRunning']('h', 120_000);
    };
    assert.equal(await waitOn('True'), false);
    await assert.rejects(waitOn('Unknown'), (error: ApiError) => {
      assert.match(error.message, /lost contact with its node a/);
      assert.doesNotMatch(error.hint, /delete/i);
      return true;
    });
  });
});

describe('the preview of a change to a pod', () => {
  const forecast = async (cluster: Cluster, pod: Pod | null = server) =>
    forecastPod((await openCluster(cluster)).workload, { name: 's-0', container: 'vault', pod });

  it('names a webhook that denies the stop mark, and prints the command that exempts the namespace', async () => {
    const said = 'admission webhook "mutate.kyverno.svc-fail" denied the request: invalid image';
    const configuration = { metadata: { name: 'kyverno' }, webhooks: [{ name: 'mutate.kyverno.svc-fail' }] };
    const calls = {
      patch: () => Promise.reject(new ApiError('', 400, said, '', { said })),
      list: async (kind: string) => (kind === 'mutatingwebhookconfigurations' ? [configuration] : []),
    };
    const [refusal] = (await forecast({ calls })).obstacles;
    assert.match(refusal!.message, /s-0 could not be stopped.*kyverno/);
    assert.match(JSON.stringify(refusal!.next), /patch mutatingwebhookconfigurations kyverno .*NotIn/);
  });

  it('refuses a missing pod that a partition keeps on an earlier template', async () => {
    const set = {
      spec: { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 2 } } },
      status: { currentRevision: 'a', updateRevision: 'b' },
    };
    assert.match((await forecast({ set }, null)).obstacles[0]!.message, /partition of a rolling update/);
    const { obstacles, warnings } = await forecast({ set });
    assert.deepEqual([obstacles, warnings], [[], []]);
  });

  it("warns that an operator's sidecars go on running after it is scaled to zero", async () => {
    const metadata = { ownerReferences: [{ kind: 'Vault', name: 'v' }] };
    const template = { spec: { containers: [container, { name: 'bank-vaults', image: 'bank-vaults' }] } };
    const warned = async (spec: object) => (await forecast({ set: { metadata, spec } })).warnings.join('\n');
    assert.match(await warned({ template }), /Scale that operator to zero.*may initialise an empty server/);
    assert.match(await warned({}), /Scale that operator to zero until this command has ended\.$/);
  });
});

describe('the start of a pod that the kubelet holds back', () => {
  it('replaces the pod, unless the data of its server records its address', async () => {
    for (const needsAddress of [false, true]) {
      const { workload, helpers: pods } = await openCluster({});
      const waiting = { containerStatuses: [{ name: 'vault', state: { waiting: { reason: 'CrashLoopBackOff' } } }] };
      pods.set('s-0', { ...server, status: waiting });
      const startAt = (podIP: string) => async () =>
        pods.set('s-0', { ...server, status: { ...server.status, podIP } });
      Object.assign(workload.api, { patch: startAt('old'), delete: startAt('new') });
      const nothing = async () => {};
      workload.confirmLease = nothing;
      const helper = { leaveOtherNode: nothing, remove: nothing };
      await new PodService({ name: 's-0' }, workload, 'vault', helper, nothing, needsAddress).start();
      assert.equal(pods.get('s-0').status.podIP, needsAddress ? 'old' : 'new');
    }
  });
});
