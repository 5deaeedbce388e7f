// The charts of Vault and OpenBao, with integrated storage. The bed has one node, and no image of the injector.
import { GUIDE, readPage } from '../../helpers/manual.ts';
import { IMAGES, type KubernetesBed, waitFor, type Workload } from '../bed/bed.ts';
import { headlessService, ORDINALS, secret } from '../workloads/parts.ts';
import { vault as client } from '../workloads/vault.ts';
import type { Age, Chart, Release } from './chart.ts';

const TLS = '/vault/userconfig/vault-ha-tls';
const TRANSIT_TOKEN = crypto.randomUUID();
const VAULT_IMAGES = { older: IMAGES.olderVault, newer: IMAGES.vault };
const OPENBAO_IMAGES = { older: 'images.invalid/openbao/openbao:older', newer: 'images.invalid/openbao/openbao:2.6.2' };

function patiently(what: string, act: () => Promise<unknown>): Promise<unknown> {
  return waitFor(what, act, 180_000, 1000);
}

function makeValues(image: string, more: object = {}, raft: object = {}): object {
  const [repository, tag] = image.split(':');
  const ha = { enabled: true, raft: { enabled: true, ...raft } };
  const readinessProbe = { periodSeconds: 10, timeoutSeconds: 10 };
  const server = { image: { repository, tag }, affinity: '', readinessProbe, ha, ...more };
  return { injector: { enabled: false }, server };
}

/** With `OrderedReady`, a pod exists only once the one before it has been unsealed. */
async function initialize(workload: Workload, shares: object): Promise<void> {
  await patiently('the first pod', () => workload.call(0, '/v1/sys/seal-status'));
  const made = await workload.call<{ keys: string[] | null; root_token: string }>(0, '/v1/sys/init', shares);
  workload.keepSecret('token', made.root_token);
  workload.keepSecret('unseal-key', made.keys?.[0] ?? '');
  await workload.product.unseal?.(workload, 0);
  await patiently('a leader', () => workload.call(0, '/v1/sys/mounts/secret', { type: 'kv' }));
  if (workload.options.retryJoin) return;
  for (const n of ORDINALS.slice(1)) {
    const leader = { leader_api_addr: `http://${workload.hostName(0)}:8200` };
    await patiently(`pod ${n} to join`, () => workload.call(n, '/v1/sys/storage/raft/join', leader));
    await patiently(`pod ${n} to take its key`, () => client.unseal!(workload, n));
  }
}

async function prepareLogin(release: Release, program: string): Promise<object> {
  const [, steps = ''] = /```sh\n(vault auth[^`]*)/.exec(readPage(GUIDE.backUp))!;
  const script = `${program} auth list | grep -q kubernetes || { ${steps} }`
    .replaceAll('vault ', `${program} `)
    .replace('namespaces=vault', `namespaces=${release.namespace}`);
  await release.kubectl(
    'exec',
    release.podName(0),
    '--',
    'env',
    `VAULT_TOKEN=${release.secret('token')}`,
    'sh',
    '-ec',
    script,
  );
  return { loginRole: 'backup' };
}

export const vault: Chart = {
  directory: 'vault',
  releaseName: 'vault',
  resembles: 'vault',
  options: {},
  product: {
    ...client,
    manifests: () => [],
    initialize: (workload) => initialize(workload, { secret_shares: 1, secret_threshold: 1 }),
  },
  newerVersion: '1.21.4',
  database: 'vault.db',
  keptSecrets: ['token', 'unseal-key'],
  values: (_release, age) => makeValues(VAULT_IMAGES[age]),
  environment: (release) => ({ VAULT_TOKEN: release.secret('token') }),
  settle: async (release) => void (await patiently('the first pod', () => release.call(0, '/v1/sys/seal-status'))),
  prepareBackup: (release) => prepareLogin(release, 'vault'),
};

export const openbao: Chart = {
  ...vault,
  directory: 'openbao',
  releaseName: 'openbao',
  options: { orderedReady: true },
  product: { ...vault.product, name: 'openbao', service: 'openbao-internal', mountPath: '/openbao/data' },
  newerVersion: '2.6.2',
  values(_release, age) {
    const [registry, name, tag] = /^([^/]+)\/(.*):(.*)$/.exec(OPENBAO_IMAGES[age])!.slice(1);
    return makeValues('', { image: { registry, repository: name, tag } });
  },
  environment: (release) => ({ BAO_TOKEN: release.secret('token') }),
  prepareBackup: (release) => prepareLogin(release, 'bao'),
};

/** A Vault in development mode holds the key of the seal. */
async function startTransit(bed: KubernetesBed, owner: string): Promise<() => Promise<unknown>> {
  const namespace = `${owner}-transit`;
  const labels = { app: 'transit' };
  const command = ['vault', 'server', '-dev', '-dev-no-store-token', '-dev-listen-address=0.0.0.0:8200'];
  const env = [
    { name: 'VAULT_DEV_ROOT_TOKEN_ID', value: TRANSIT_TOKEN },
    { name: 'VAULT_TOKEN', value: TRANSIT_TOKEN },
    { name: 'VAULT_ADDR', value: 'http://127.0.0.1:8200' },
  ];
  const spec = { containers: [{ name: 'vault', image: IMAGES.vault, command, env }] };
  await bed.kubectl('create', 'namespace', namespace);
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'transit', labels }, spec };
  await patiently('a service account', () => bed.create([pod], namespace));
  await bed.create([headlessService('transit', labels, { http: 8200 })], namespace);
  const script = 'vault secrets enable transit; vault write -f transit/keys/seal';
  await patiently('the key of the seal', () =>
    bed.kubectl('-n', namespace, 'exec', 'transit', '--', 'sh', '-c', script),
  );
  return () => bed.kubectl('delete', 'namespace', namespace, '--wait=false');
}

function makeTlsValues(release: Release, age: Age): object {
  const joins = ORDINALS.map(
    (n) => `retry_join {
      leader_api_addr = "https://${release.hostName(n)}:8200"
      leader_ca_cert_file = "${TLS}/ca.crt"
    }`,
  );
  const config = `
    listener "tcp" {
      address = "[::]:8200"
      cluster_address = "[::]:8201"
      tls_cert_file = "${TLS}/tls.crt"
      tls_key_file = "${TLS}/tls.key"
      tls_client_ca_file = "${TLS}/ca.crt"
    }
    storage "raft" {
      path = "/vault/data"
      ${joins.join('\n')}
    }
    seal "transit" {
      address = "http://transit.${release.namespace}-transit:8200"
      token = "${TRANSIT_TOKEN}"
      mount_path = "transit/"
      key_name = "seal"
    }
    service_registration "kubernetes" {}
  `;
  const server = {
    extraEnvironmentVars: { VAULT_CACERT: `${TLS}/ca.crt` },
    volumes: [{ name: 'userconfig-vault-ha-tls', secret: { secretName: 'vault-ha-tls' } }],
    volumeMounts: [{ name: 'userconfig-vault-ha-tls', mountPath: TLS, readOnly: true }],
  };
  return { global: { tlsDisable: false }, ...makeValues(VAULT_IMAGES[age], server, { setNodeId: true, config }) };
}

/** TLS with a certificate whose first name is a short wildcard, as in HashiCorp's tutorial, and auto-unseal. */
export const vaultWithTls: Chart = {
  ...vault,
  // The chart names an object outside the namespace after its release.
  releaseName: 'vault-tls',
  options: { tls: true, retryJoin: true },
  product: {
    ...vault.product,
    name: 'vault-tls',
    service: 'vault-tls-internal',
    async manifests(workload) {
      const names = [`*.${this.service}`, `*.${this.service}.${workload.namespace}.svc`, '127.0.0.1'];
      return [secret('vault-ha-tls', await workload.issueCertificateFor(names))];
    },
    initialize: (workload) => initialize(workload, { recovery_shares: 1, recovery_threshold: 1 }),
    unseal: () => Promise.resolve(),
  },
  values: makeTlsValues,
  startCompanion: startTransit,
};
