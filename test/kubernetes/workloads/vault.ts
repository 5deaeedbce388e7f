// Vault in the shape of HashiCorp's chart with integrated storage, and with one unseal key.
import assert from 'node:assert/strict';
import { hashicorpBinary } from '../../helpers/hashicorp-servers.ts';
import { quote, waitFor } from '../../hosts/bed/processes.ts';
import { IMAGES } from '../bed/images.ts';
import type { Workload } from '../bed/workload.ts';
import {
  configMap,
  containerPorts,
  environment,
  field,
  headlessService,
  mounts,
  ORDINALS,
  RESTRICTED,
  runAs,
  secret,
  serviceAccount,
  statefulSet,
  substitutions,
} from './parts.ts';
import type { Manifest, Product } from './product.ts';

const LABELS = { 'app.kubernetes.io/name': 'vault', 'app.kubernetes.io/instance': 'vault', component: 'server' };
const TLS = '/vault/userconfig/vault-tls';
const SETTINGS = '/tmp/storageconfig.hcl';

const START = [
  `cp /vault/config/extraconfig-from-values.hcl ${SETTINGS};`,
  ...substitutions(SETTINGS, ['HOST_IP', 'POD_IP', 'HOSTNAME', 'API_ADDR', 'TRANSIT_ADDR', 'RAFT_ADDR']),
  `/usr/local/bin/docker-entrypoint.sh vault server -config=${SETTINGS} \n`,
].join('\n');

/** Each server labels its own pod as active or sealed. */
const RIGHT_TO_LABEL: Manifest[] = [
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'Role',
    metadata: { name: 'vault-discovery' },
    rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get', 'watch', 'list', 'update', 'patch'] }],
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'RoleBinding',
    metadata: { name: 'vault-discovery' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'vault-discovery' },
    subjects: [{ kind: 'ServiceAccount', name: 'vault' }],
  },
];

function schemeOf({ options }: Workload): string {
  return options.tls ? 'https' : 'http';
}

function addressOf(workload: Workload, n: number): string {
  return `${schemeOf(workload)}://${workload.hostName(n)}:8200`;
}

function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines.map((line) => `  ${line}`), '}'];
}

function settingsOf(workload: Workload): string {
  const { tls, retryJoin, defaultTimeouts } = workload.options;
  const certificate = [
    `tls_cert_file = "${TLS}/tls.crt"`,
    `tls_key_file = "${TLS}/tls.key"`,
    `tls_client_ca_file = "${TLS}/ca.crt"`,
  ];
  const joins = ORDINALS.flatMap((n) =>
    block('retry_join', [
      `leader_api_addr = "${addressOf(workload, n)}"`,
      ...(tls ? [`leader_ca_cert_file = "${TLS}/ca.crt"`] : []),
    ]),
  );
  const quick = [
    'performance_multiplier = 1',
    'autopilot_reconcile_interval = "1s"',
    'autopilot_update_interval = "1s"',
  ];
  return [
    'ui = true',
    ...block('listener "tcp"', [
      ...(tls ? certificate : ['tls_disable = 1']),
      'address = "[::]:8200"',
      'cluster_address = "[::]:8201"',
    ]),
    ...block('storage "raft"', [
      'path = "/vault/data"',
      ...(defaultTimeouts ? [] : quick),
      ...(retryJoin ? joins : []),
    ]),
    'service_registration "kubernetes" {}',
    'disable_mlock = true\n',
  ].join('\n');
}

function containerOf(workload: Workload): object {
  const { tls, setNodeId, image = IMAGES.vault } = workload.options;
  const scheme = schemeOf(workload);
  return {
    name: 'vault',
    image,
    command: ['/bin/sh', '-ec'],
    args: [START],
    env: environment({
      HOST_IP: field('status.hostIP'),
      POD_IP: field('status.podIP'),
      VAULT_K8S_POD_NAME: field('metadata.name'),
      VAULT_K8S_NAMESPACE: field('metadata.namespace'),
      VAULT_ADDR: `${scheme}://127.0.0.1:8200`,
      VAULT_API_ADDR: `${scheme}://$(POD_IP):8200`,
      SKIP_CHOWN: 'true',
      SKIP_SETCAP: 'true',
      HOSTNAME: field('metadata.name'),
      VAULT_CLUSTER_ADDR: 'https://$(HOSTNAME).vault-internal:8201',
      ...(setNodeId ? { VAULT_RAFT_NODE_ID: field('metadata.name') } : {}),
      HOME: '/home/vault',
      ...(tls ? { VAULT_CACERT: `${TLS}/ca.crt` } : {}),
    }),
    ports: containerPorts({ [scheme]: 8200, 'https-internal': 8201, [`${scheme}-rep`]: 8202 }),
    readinessProbe: {
      exec: { command: ['/bin/sh', '-ec', 'vault status -tls-skip-verify'] },
      periodSeconds: 5,
      timeoutSeconds: 5,
      failureThreshold: 2,
    },
    lifecycle: { preStop: { exec: { command: ['/bin/sh', '-c', 'sleep 1 && kill -SIGTERM $(pidof vault)'] } } },
    volumeMounts: mounts({
      data: '/vault/data',
      config: '/vault/config',
      home: '/home/vault',
      ...(tls ? { 'userconfig-vault-tls': TLS } : {}),
    }),
    securityContext: RESTRICTED,
  };
}

async function unseal(workload: Workload, n: number): Promise<void> {
  if (!(await workload.call<{ sealed: boolean }>(n, '/v1/sys/seal-status')).sealed) return;
  await workload.call(n, '/v1/sys/unseal', { key: workload.secret('unseal-key') });
}

/** A standby passes reads on to the leader, so `checkServes` compares their indexes. */
export const vault: Product = {
  name: 'vault',
  service: 'vault-internal',
  port: 8200,
  mountPath: '/vault/data',
  options: ['tls', 'retryJoin', 'setNodeId', 'defaultTimeouts'],
  claim: () => 'data',
  missing() {
    const program = hashicorpBinary('vault');
    return 'missing' in program ? program.missing : null;
  },

  async manifests(workload) {
    const { name, service } = this;
    const { tls } = workload.options;
    const pod = {
      terminationGracePeriodSeconds: 10,
      serviceAccountName: 'vault',
      securityContext: runAs(100, 1000),
      containers: [containerOf(workload)],
      volumes: [
        { name: 'config', configMap: { name: 'vault-config' } },
        { name: 'home', emptyDir: {} },
        ...(tls ? [{ name: 'userconfig-vault-tls', secret: { secretName: 'vault-tls' } }] : []),
      ],
    };
    const claim = this.claim(workload);
    return [
      serviceAccount('vault'),
      ...structuredClone(RIGHT_TO_LABEL),
      ...(tls ? [secret('vault-tls', await workload.issueCertificate(['127.0.0.1']))] : []),
      configMap('vault-config', { 'extraconfig-from-values.hcl': settingsOf(workload) }),
      headlessService(service, LABELS, { [schemeOf(workload)]: 8200, 'https-internal': 8201 }),
      statefulSet({ name, service, claim, labels: LABELS, release: 'vault', updateStrategy: 'OnDelete', pod }),
    ];
  },

  async initialize(workload) {
    const { tls, retryJoin, defaultTimeouts } = workload.options;
    const patiently = (what: string, act: () => Promise<unknown>) => waitFor(what, act, undefined, 300);
    for (const n of ORDINALS) await patiently('Vault to listen', () => workload.call(n, '/v1/sys/seal-status'));
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const made = await workload.call<{ keys: string[]; root_token: string }>(0, '/v1/sys/init', shares);
    workload.keepSecret('token', made.root_token);
    workload.keepSecret('unseal-key', made.keys[0]!);
    await unseal(workload, 0);
    await patiently('a leader', () => workload.call(0, '/v1/sys/mounts/secret', { type: 'kv' }));
    if (!defaultTimeouts)
      await workload.call(0, '/v1/sys/storage/raft/autopilot/configuration', { server_stabilization_time: '2s' });
    if (retryJoin) return;
    const authority = ['get', 'secret', 'vault-tls', '--output', String.raw`jsonpath={.data.ca\.crt}`];
    const leader = {
      leader_api_addr: addressOf(workload, 0),
      ...(tls ? { leader_ca_cert: atob(await workload.kubectl(...authority)) } : {}),
    };
    for (const n of ORDINALS.slice(1))
      await patiently(`pod ${n} to join`, () => workload.call(n, '/v1/sys/storage/raft/join', leader));
  },
  unseal,
  unsealFlags(workload) {
    // The laptop has no Vault in its PATH, so that the tool cannot rely on one.
    const program = hashicorpBinary('vault');
    assert.ok('binary' in program);
    const key = quote(workload.secretFile('unseal-key'));
    return ['--unseal-command', `${quote(program.binary)} write sys/unseal key=- <${key}`];
  },

  async write(workload, n, keys) {
    const routes = keys.map((key) => `/v1/secret/bed/${key}`);
    await workload.callEach(n, routes, { value: 'test' });
  },
  async count(workload, n) {
    const list = workload.call<{ data: { keys: string[] } }>(n, '/v1/secret/bed?list=true');
    return list.then(
      ({ data }) => data.keys.length,
      (error: Error) => {
        // This is how Vault says that there are no keys.
        if (error.message.includes('{"errors":[]}')) return 0;
        throw error;
      },
    );
  },
  async members(workload, n) {
    interface Configuration {
      data: { config: { servers: { address: string; voter: boolean }[] } };
    }
    const { data } = await workload.call<Configuration>(n, '/v1/sys/storage/raft/configuration');
    return data.config.servers.map(({ address, voter }) => ({
      pod: address.replace(`.${workload.product.service}:8201`, ''),
      isVoter: voter,
    }));
  },
  async checkServes(workload, n) {
    interface State {
      data: { leader: string; servers: Record<string, { last_index: number; healthy: boolean }> };
    }
    const { data } = await workload.call<State>(n, '/v1/sys/storage/raft/autopilot/state');
    const own = await workload.call<{ raft_applied_index: number }>(n, '/v1/sys/leader');
    assert.ok(own.raft_applied_index >= data.servers[data.leader]!.last_index, `pod ${n} is behind the leader`);
  },
};
