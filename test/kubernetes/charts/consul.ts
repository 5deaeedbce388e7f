// HashiCorp's chart of Consul 0.27, with ACLs, TLS and a gossip key. Its Jobs make the certificates and the tokens.
// The images are those of the bed with curl added, and consul-k8s is a stand-in that makes the same API calls.
import { randomBytes } from 'node:crypto';
import { waitFor, type Workload } from '../bed/bed.ts';
import { consul as client } from '../workloads/consul.ts';
import { secret } from '../workloads/parts.ts';
import type { Chart } from './chart.ts';

const REGISTRY = 'images.invalid/hashicorp';
const VERSIONS = { older: '1.7.3', newer: '1.8.7' };
const TOKEN_SECRET = 'consul-bootstrap-acl-token';

async function readSecret(workload: Workload, name: string, key: string): Promise<string> {
  const route = `/api/v1/namespaces/${workload.namespace}/secrets/${name}`;
  const { data } = await workload.cluster.get<{ data: Record<string, string> }>(route);
  return atob(data[key]!);
}

/** Takes what the Jobs have made, and waits for a leader. Helm ends only after those Jobs. */
async function connect(workload: Workload): Promise<void> {
  workload.keepCertificates({
    'ca.crt': await readSecret(workload, 'consul-ca-cert', 'tls.crt'),
    'tls.crt': await readSecret(workload, 'consul-server-cert', 'tls.crt'),
    'tls.key': await readSecret(workload, 'consul-server-cert', 'tls.key'),
  });
  workload.keepSecret('token', await readSecret(workload, TOKEN_SECRET, 'token'));
  await waitFor('a leader', () => client.checkServes(workload, 0), 180_000, 1000);
}

export const consul: Chart = {
  directory: 'consul',
  releaseName: 'consul',
  resembles: 'consul',
  options: { tls: true },
  product: {
    ...client,
    port: 8501,
    manifests: () => [secret('consul-gossip-encryption-key', { key: randomBytes(32).toString('base64') })],
    initialize: connect,
  },
  newerVersion: VERSIONS.newer,
  database: 'raft/raft.db',
  keptSecrets: ['token'],
  keys: {
    prefix: 'bed/',
    deleteAll: (release) => release.call(0, '/v1/kv/bed/?recurse', {}, 'DELETE'),
  },
  values: (_release, age) => ({
    global: {
      name: 'consul',
      image: `${REGISTRY}/consul:${VERSIONS[age]}`,
      imageK8S: `${REGISTRY}/consul-k8s:stand-in`,
      gossipEncryption: { secretName: 'consul-gossip-encryption-key', secretKey: 'key' },
      tls: { enabled: true },
      acls: { manageSystemACLs: true },
    },
    // The one node of the bed has room for few requests.
    server: { affinity: '', resources: null },
    client: { enabled: false },
  }),
  environment: (release) => ({ CONSUL_HTTP_TOKEN: release.secret('token') }),
  settle: connect,
  prepareBackup: async () => ({ tokenSecret: TOKEN_SECRET }),
};
