// The files from which node.sh and laptop.sh boot.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { issueMember, makeAuthority } from '../../../src/engine/raft/adapters/certificates.ts';
import { KUBERNETES_CACHE } from '../../helpers/kubernetes.ts';
import { quote } from '../../hosts/bed/processes.ts';
import { LAPTOP_USER } from '../../hosts/bed/system.ts';
import { buildImages, IMAGES, type ProgramMount } from './images.ts';

/** Where the pods reach the control plane and the DNS. A single node has this address too. */
export const NODE_ADDRESS = '198.18.0.1';
export const CONTROL_MAC = '02:00:00:00:00:01';
/** Of the service `kubernetes`. */
export const SERVICE_ADDRESS = '10.96.0.1';
export const API_ADDRESS = '198.19.0.1';
export const LAPTOP_ADDRESS = '198.19.0.2';
/** The name of a user, and of its context on the laptop, who has no right until a test binds a role to it. */
export const LIMITED_USER = 'limited';

export const WORKERS = [0, 1, 2].map((n) => ({
  name: `node-${n}`,
  address: `198.18.0.${10 + n}`,
  mac: `02:00:00:00:01:0${n}`,
  podNetwork: `198.18.${10 + n}.0/24`,
  podGateway: `198.18.${10 + n}.1`,
}));

export type WorkerPlace = (typeof WORKERS)[number];

const ALL_PODS = '198.18.0.0/16';

function containerdSettings(home: string): string {
  const unused = ['aufs', 'btrfs', 'devmapper', 'zfs'].map((name) => `io.containerd.snapshotter.v1.${name}`);
  return `version = 2
disabled_plugins = ${JSON.stringify([...unused, 'io.containerd.internal.v1.opt'])}
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${IMAGES.pause}"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${KUBERNETES_CACHE}/pods/usr/lib/cni"
conf_dir = "${home}/network"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
base_runtime_spec = "${home}/container.json"
`;
}

/** What every container starts from: the usual file systems and namespaces, and the programs of the images. */
function containerSettings(programs: readonly ProgramMount[]): object {
  const system = [
    ['/proc', 'proc', 'nosuid,noexec,nodev'],
    ['/dev', 'tmpfs', 'nosuid,mode=755,size=65536k'],
    ['/dev/pts', 'devpts', 'nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,gid=5'],
    ['/sys', 'sysfs', 'nosuid,noexec,nodev,ro'],
  ] as const;
  const granted = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'KILL', 'SETGID', 'SETUID', 'NET_BIND_SERVICE'].map(
    (name) => `CAP_${name}`,
  );
  return {
    ociVersion: '1.0.2',
    root: { path: 'rootfs' },
    process: { cwd: '/', capabilities: { bounding: granted, effective: granted, permitted: granted } },
    mounts: [
      ...system.map(([destination, type, options]) => ({
        destination,
        type,
        source: type,
        options: options.split(','),
      })),
      ...programs.map((mount) => ({ ...mount, type: 'bind', options: ['bind', 'ro'] })),
    ],
    linux: { namespaces: ['pid', 'ipc', 'uts', 'mount', 'network'].map((type) => ({ type })) },
  };
}

/** Addresses are handed out in turn, so a pod has a new one at every start. */
function podNetworkSettings(subnet: string, gateway: string): object {
  const routes = [`${SERVICE_ADDRESS}/32`, ALL_PODS].filter((dst) => dst !== subnet).map((dst) => ({ dst }));
  const ipam = { type: 'host-local', subnet, gateway, routes };
  return { cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'bridge', bridge: 'bridge0', ipam }] };
}

function kubeletSettings(home: string, address: string): object {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    address,
    healthzPort: 0,
    tlsCertFile: `${home}/node.crt`,
    tlsPrivateKeyFile: `${home}/node.key`,
    authentication: { x509: { clientCAFile: `${home}/ca.crt` }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDomain: 'cluster.local',
    clusterDNS: [NODE_ADDRESS],
    resolvConf: '',
    volumePluginDir: '/run/flex',
    // The node's cgroup has no controllers, so nothing is limited, measured or evicted.
    featureGates: { KubeletInUserNamespace: true },
    cgroupDriver: 'cgroupfs',
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    localStorageCapacityIsolation: false,
    evictionHard: { 'memory.available': '0%' },
    imageGCHighThresholdPercent: 100,
    failSwapOn: false,
    oomScoreAdj: 0,
    makeIPTablesUtilChains: false,
  };
}

/** Each user has a context of the same name, and the first one is current. */
function kubeconfig(authority: string, tokens: Readonly<Record<string, string>>): object {
  const cluster = { server: `https://${API_ADDRESS}`, 'certificate-authority-data': btoa(authority) };
  return {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'bed', cluster }],
    users: Object.entries(tokens).map(([name, token]) => ({ name, user: { token } })),
    contexts: Object.keys(tokens).map((name) => ({ name, context: { cluster: 'bed', user: name } })),
    'current-context': Object.keys(tokens)[0],
  };
}

export function writeFiles(directory: string, files: Readonly<Record<string, string | object>>): void {
  for (const [name, content] of Object.entries(files)) {
    const file = path.join(directory, name);
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o600 });
  }
}

/** Debian's iptables is only unpacked, so a script tells it where its libraries are. */
function writeIptables(bin: string): void {
  const root = path.join(KUBERNETES_CACHE, 'firewall/usr');
  const libraries = `${root}/lib/${process.arch === 'x64' ? 'x86_64' : 'aarch64'}-linux-gnu`;
  const variables = `LD_LIBRARY_PATH=${quote(libraries)} XTABLES_LIBDIR=${quote(`${libraries}/xtables`)}`;
  const script = `#!/bin/sh\n${variables} exec ${quote(`${root}/sbin/xtables-nft-multi`)} iptables "$@"\n`;
  fs.mkdirSync(bin);
  fs.writeFileSync(path.join(bin, 'iptables'), script, { mode: 0o755 });
}

/** `node` has the files of the control plane, and of the single node or, in a directory for each, of the workers. */
export async function writeSettings(directory: string, workers: readonly WorkerPlace[]): Promise<void> {
  const [node, laptop] = [path.join(directory, 'node'), path.join(directory, 'laptop')];
  for (const name of ['node', 'volumes', 'workloads', 'laptop/home/tmp', 'laptop/bin'])
    fs.mkdirSync(path.join(directory, name), { recursive: true });
  const authority = await makeAuthority('kubernetes');
  const hosts = [NODE_ADDRESS, API_ADDRESS, '127.0.0.1', SERVICE_ADDRESS, 'kubernetes.default.svc'];
  hosts.push(...workers.map(({ address }) => address));
  const own = await issueMember(authority, { clusterId: 'kubernetes', memberId: 'node', hosts });
  const [system, operator, limited] = [randomUUID(), randomUUID(), randomUUID()];
  const accounts = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const { name, id } = LAPTOP_USER;
  const common = {
    'ca.crt': authority.certificatePem,
    'node.crt': own.certificatePem,
    'node.key': own.privateKeyPem,
    kubeconfig: kubeconfig(authority.certificatePem, { node: system }),
    'container.json': containerSettings(buildImages(path.join(node, 'images'))),
  };
  writeFiles(node, {
    ...common,
    'accounts.key': accounts.privateKey.export({ type: 'sec1', format: 'pem' }).toString(),
    'tokens.csv': [
      `${system},node,1,system:masters`,
      `${operator},${name},2,system:masters`,
      `${limited},${LIMITED_USER},3`,
    ].join('\n'),
    'api.curl': `cacert = "${node}/ca.crt"\nheader = "Authorization: Bearer ${system}"\n`,
    'containerd.toml': containerdSettings(node),
    'network/pods.conflist': podNetworkSettings(ALL_PODS, NODE_ADDRESS),
    'kubelet.json': kubeletSettings(node, NODE_ADDRESS),
    Corefile: `.:53 {\n bind ${NODE_ADDRESS}\n kubernetes cluster.local {\n  kubeconfig ${node}/kubeconfig\n }\n}\n`,
  });
  for (const worker of workers) {
    const home = path.join(node, worker.name);
    // A kubelet renews its lease after a quarter of its duration.
    const heartbeat = {
      nodeLeaseDurationSeconds: 12,
      nodeStatusUpdateFrequency: '5s',
      nodeStatusReportFrequency: '5m',
    };
    writeFiles(home, {
      ...common,
      'containerd.toml': containerdSettings(home),
      'network/pods.conflist': podNetworkSettings(worker.podNetwork, worker.podGateway),
      'kubelet.json': { ...kubeletSettings(home, worker.address), ...heartbeat },
    });
    fs.symlinkSync('../images', path.join(home, 'images'));
    writeIptables(path.join(home, 'bin'));
  }
  writeFiles(laptop, {
    passwd: `root:x:0:0::/root:/bin/sh\n${name}:x:${id}:${id}::${laptop}/home:/bin/sh\n`,
    'home/.kube/config': kubeconfig(authority.certificatePem, { [name]: operator, [LIMITED_USER]: limited }),
  });
  fs.symlinkSync(path.join(KUBERNETES_CACHE, 'bin/kubectl'), path.join(laptop, 'bin/kubectl'));
  fs.symlinkSync(process.execPath, path.join(laptop, 'bin/node'));
}
