// Bitnami's chart of etcd. Its images are not the bed's, because the chart depends on their scripts.
import type { Workload } from '../bed/bed.ts';
import { bitnami as shape } from '../workloads/bitnami.ts';
import { ETCD_CLIENT } from '../workloads/etcd.ts';
import { ORDINALS, secret } from '../workloads/parts.ts';
import type { Product } from '../workloads/product.ts';
import type { Chart } from './chart.ts';

const tokens = new WeakMap<Workload, string>();

/** The chart draws it at each installation, and its notes say how to read it. Empty without authentication. */
async function readPassword({ cluster, namespace }: Workload): Promise<string> {
  const route = `/api/v1/namespaces/${namespace}/secrets?fieldSelector=metadata.name=etcd`;
  const { items } = await cluster.get<{ items: { data: Record<string, string> }[] }>(route);
  return atob(items[0]?.data['etcd-root-password'] ?? '');
}

/** A login is costly, so its token is kept until a call fails. */
function asRoot(workload: Workload): Workload {
  async function call<T>(n: number, route: string, body?: object): Promise<T> {
    const url = `http://${(await workload.pod(n)).status.podIP}:${shape.port}${route}`;
    if (!tokens.has(workload)) {
      const login = { name: 'root', password: await readPassword(workload) };
      tokens.set(workload, (await workload.call<{ token: string }>(n, '/v3/auth/authenticate', login)).token);
    }
    const words = ['--header', `Authorization: ${tokens.get(workload)}`, '--data-binary', '@-', url];
    try {
      return JSON.parse(await workload.cluster.curl(words, JSON.stringify(body))) as T;
    } catch (error) {
      tokens.delete(workload);
      throw error;
    }
  }
  return Object.assign(Object.create(workload) as Workload, { call });
}

function makeProduct(login: (workload: Workload) => Workload): Product {
  return {
    ...shape,
    manifests: () => [],
    write: (workload, n, keys) => ETCD_CLIENT.write(login(workload), n, keys),
    count: (workload, n) => ETCD_CLIENT.count(login(workload), n),
    members: (workload, n) => ETCD_CLIENT.members(login(workload), n),
    checkServes: (workload, n) => ETCD_CLIENT.checkServes(login(workload), n),
  };
}

function makeValues(repository: string, tag: string): object {
  return {
    replicaCount: ORDINALS.length,
    image: { registry: 'images.invalid', repository, tag },
    // The bed could not route an address of the Service.
    service: { clusterIP: 'None' },
    readinessProbe: { initialDelaySeconds: 10, timeoutSeconds: 10 },
    livenessProbe: { timeoutSeconds: 10 },
  };
}

function deleteKeys(client: Workload): Promise<void> {
  return client.call(0, '/v3/kv/deleterange', { key: btoa('bed/'), range_end: btoa('bed0') });
}

/** Chart 12, with its random root password. */
export const bitnami: Chart = {
  directory: 'bitnami',
  releaseName: 'etcd',
  resembles: 'bitnami',
  options: {},
  product: makeProduct(asRoot),
  newerVersion: '3.6.14',
  database: 'data/member/snap/db',
  keptSecrets: [],
  keys: { prefix: 'bed/', deleteAll: (release) => deleteKeys(asRoot(release)) },
  values: (_release, age) => ({
    ...makeValues('bitnami-12/etcd', age === 'older' ? '3.6.13' : '3.6'),
    global: { security: { allowInsecureImages: true } },
    // The node of the bed has no ephemeral storage to offer.
    resourcesPreset: 'none',
    preUpgradeJob: { resourcesPreset: 'none' },
  }),
  environment: async (release) => ({ ETCDCTL_USER: `root:${await readPassword(release)}` }),
  settle: (release) => release.waitHealthy({ keys: 0, withinMs: 300_000 }),
  async prepareBackup(release) {
    const name = `login-${crypto.randomUUID().slice(0, 4)}`;
    await release.bed.create([secret(name, await this.environment(release))], release.namespace);
    return { envSecret: name };
  },
};

/** Chart 8, whose hook removes a member at each stop. As in Milvus, authentication is off. */
export const olderBitnami: Chart = {
  ...bitnami,
  directory: 'bitnami-8',
  product: makeProduct((workload) => workload),
  newerVersion: '3.5.30',
  keys: { prefix: 'bed/', deleteAll: deleteKeys },
  values: (_release, age) => ({
    ...makeValues('bitnami-8/etcd', age === 'older' ? '3.5.16' : '3.5.30'),
    auth: { rbac: { create: false } },
  }),
  environment: () => ({}),
  prepareBackup: () => Promise.resolve({}),
};
