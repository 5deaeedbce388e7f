import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { etcdBinaries, etcdBinariesMissing } from '../../../helpers/etcd-binaries.ts';
import type { Bed } from '../bed.ts';
import type { Installer } from '../installer.ts';
import { waitFor } from '../processes.ts';
import {
  buildImages,
  ENABLE_KUBELET,
  IMAGE_PROGRAMS,
  installKubelet,
  KUBERNETES_PROGRAMS,
  REPOSITORY,
  RUNTIME,
} from './kubelet.ts';

export const CONTROL_PLANE = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];
const KUBEADM = path.join(KUBERNETES_PROGRAMS, 'kubeadm');
const PKI = '/etc/kubernetes/pki';
/** What `kubeadm join` takes over from the first host. */
const SHARED = ['ca', 'front-proxy-ca', 'etcd/ca'].flatMap((name) => [`${name}.crt`, `${name}.key`]);
const PREFIX = '/test/';

function peerUrl(bed: Bed, n: number): string {
  return `https://${bed.address(n)}:2380`;
}

function versions(): { kubernetes: string; etcd: string } {
  const etcd = execFileSync(path.join(etcdBinaries('3.5'), 'etcd'), ['--version'], { encoding: 'utf8' });
  const kubernetes = execFileSync(KUBEADM, ['version', '-o', 'short'], { encoding: 'utf8' });
  return { kubernetes: /v[\d.]+/.exec(kubernetes)![0], etcd: `${/[\d.]+/.exec(etcd)![0]}-0` };
}

/** As after `kubeadm init` and `kubeadm join`, each host's etcd names only the members that there were when it joined. */
function configuration(bed: Bed, n: number): object[] {
  const { kubernetes, etcd } = versions();
  const earlier = bed.hosts.slice(0, n).map((each) => `${bed.name(each)}=${peerUrl(bed, each)}`);
  const flags = {
    'election-timeout': String(bed.electionMs),
    ...(n === 1 ? {} : { 'initial-cluster': earlier.join(','), 'initial-cluster-state': 'existing' }),
  };
  const apiVersion = 'kubeadm.k8s.io/v1beta4';
  return [
    {
      apiVersion,
      kind: 'InitConfiguration',
      localAPIEndpoint: { advertiseAddress: bed.address(n) },
      nodeRegistration: { name: bed.name(n), criSocket: 'unix:///run/containerd/containerd.sock' },
    },
    {
      apiVersion,
      kind: 'ClusterConfiguration',
      kubernetesVersion: kubernetes,
      imageRepository: REPOSITORY,
      encryptionAlgorithm: 'ECDSA-P256',
      etcd: { local: { imageTag: etcd, extraArgs: Object.entries(flags).map(([name, value]) => ({ name, value })) } },
    },
  ];
}

/** Lets kubeadm write the files of a host, once for each bed. Returns the root directory that holds them. */
function generate(bed: Bed, n: number): string {
  const root = path.join(bed.directory, `kubeadm-${n}`);
  if (fs.existsSync(root)) return root;
  fs.mkdirSync(path.join(root, PKI, 'etcd'), { recursive: true });
  for (const name of n === 1 ? [] : [...SHARED, 'sa.key', 'sa.pub'])
    fs.copyFileSync(path.join(generate(bed, 1), PKI, name), path.join(root, PKI, name));
  const documents = configuration(bed, n).map((document) => JSON.stringify(document));
  fs.writeFileSync(path.join(root, 'kubeadm.yaml'), `---\n${documents.join('\n---\n')}\n`);
  for (const phase of ['certs all', 'kubeconfig all', 'etcd local', 'control-plane all']) {
    const words = ['--rootfs', root, 'init', 'phase', ...phase.split(' '), '--config', '/kubeadm.yaml'];
    execFileSync('unshare', ['--net', KUBEADM, ...words], { stdio: 'pipe' });
  }
  return root;
}

function imagesOf(bed: Bed): string {
  const directory = path.join(bed.directory, 'images');
  if (fs.existsSync(directory)) return path.join(directory, 'images.tar');
  const { kubernetes, etcd } = versions();
  return buildImages(directory, [`etcd:${etcd}`, ...CONTROL_PLANE.map((name) => `${name}:${kubernetes}`)]);
}

/** Runs etcdctl at the console of a host, against that host's member. */
export function etcdctl(bed: Bed, n: number, ...words: string[]): Promise<string> {
  const client = `${PKI}/etcd/healthcheck-client`;
  const tls = `--cacert ${PKI}/etcd/ca.crt --cert ${client}.crt --key ${client}.key`;
  return bed.root(n, `${IMAGE_PROGRAMS}/etcd/etcdctl --endpoints https://127.0.0.1:2379 ${tls} "$@"`, ...words);
}

/** Runs kubectl at the console of a host, against that host's API server. */
export function kubectl(bed: Bed, n: number, ...words: string[]): Promise<string> {
  return bed.root(n, 'kubectl --kubeconfig /etc/kubernetes/super-admin.conf --request-timeout 20s "$@"', ...words);
}

/**
 * A control plane with stacked etcd, from the certificates and manifests that kubeadm writes. The laptop has no
 * certificate for it, and no machine has etcd in its PATH. The service is the kubelet, which is enabled by its first start.
 */
export const KUBEADM_INSTALLER: Installer = {
  name: 'cp',
  service: 'kubelet',
  dataDir: '/var/lib/etcd',
  settings: '/etc/kubernetes/manifests/etcd.yaml',
  missing: () =>
    [KUBEADM, `${KUBERNETES_PROGRAMS}/kubectl`, `${RUNTIME}/sbin/runc`].every((file) => fs.existsSync(file))
      ? etcdBinariesMissing()
      : 'Kubernetes is not installed (scripts/kubernetes-binaries.sh)',

  installHost(bed, disk, n) {
    installKubelet(disk, imagesOf(bed));
    disk.share(etcdBinaries('3.5'), `${IMAGE_PROGRAMS}/etcd`);
    disk.addVolume(this.dataDir, 'root');
    fs.cpSync(path.join(generate(bed, n), 'etc/kubernetes'), disk.pathOf('/etc/kubernetes'), { recursive: true });
  },
  installLaptop: () => undefined,

  async initialize(bed) {
    await bed.startService(1);
    for (const n of bed.members.slice(1)) {
      const add = () => etcdctl(bed, 1, 'member', 'add', bed.name(n), '--peer-urls', peerUrl(bed, n));
      const isListed = async () => (await etcdctl(bed, 1, 'member', 'list')).includes(peerUrl(bed, n));
      await waitFor(`${bed.name(n)} to be added`, async () => (await isListed()) || (await add()), 180_000, 500);
      await bed.startService(n);
    }
  },
  afterStart: async (bed, n) => void (await bed.root(n, ENABLE_KUBELET)),

  endpoint: (bed, n) => `https://${bed.address(n)}:2379`,
  credentials: () => ({}),

  put: async (bed, n, key, value) => void (await etcdctl(bed, n, 'put', '--', PREFIX + key, value)),
  async readAll(bed, n) {
    const answer = await etcdctl(bed, n, 'get', PREFIX, '--prefix', '-w', 'json');
    const { kvs = [] } = JSON.parse(answer) as { kvs?: { key: string; value?: string }[] };
    const decode = (text = ''): string => Buffer.from(text, 'base64').toString();
    return Object.fromEntries(kvs.map(({ key, value }) => [decode(key).slice(PREFIX.length), decode(value)]));
  },
  async checkHealth(bed, hosts) {
    for (const n of hosts) {
      const list = await etcdctl(bed, n, 'member', 'list', '-w', 'json');
      const { members } = JSON.parse(list) as { members: { clientURLs?: string[]; isLearner?: boolean }[] };
      const voters = members.map(({ isLearner, clientURLs }) => (isLearner ? 'a learner' : (clientURLs?.[0] ?? '')));
      assert.deepEqual(voters.toSorted(), hosts.map((each) => bed.endpoint(each)).toSorted());
      await etcdctl(bed, n, 'endpoint', 'health');
    }
  },
};
