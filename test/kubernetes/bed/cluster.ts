import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { BIN } from '../../helpers/cli.ts';
import { etcdBinaries, etcdBinariesMissing } from '../../helpers/etcd-binaries.ts';
import { HELM, KUBERNETES_CACHE } from '../../helpers/kubernetes.ts';
import { programMissing } from '../../helpers/skip-without.ts';
import { temporaryDirectory } from '../../helpers/temporary-directory.ts';
import { initOf, ownCgroup, type RunOptions, startInit } from '../../hosts/bed/machines.ts';
import {
  outputOf,
  readOrEmpty,
  type Result,
  Running,
  sendSignal,
  SYSTEM_PATH,
  waitFor,
} from '../../hosts/bed/processes.ts';
import { LAPTOP_USER } from '../../hosts/bed/system.ts';
import { BASH, BUSYBOX } from './images.ts';
import { API_ADDRESS, CONTROL_MAC, LAPTOP_ADDRESS, NODE_ADDRESS, WORKERS, writeSettings } from './settings.ts';
import { Worker } from './worker.ts';

const KUBECTL = path.join(KUBERNETES_CACHE, 'bin/kubectl');
const STORAGE_CLASS = {
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
  provisioner: 'kubernetes.io/no-provisioner',
  volumeBindingMode: 'WaitForFirstConsumer',
};

export interface ClusterOptions {
  /** One node named `node`, which is the default, or `node-0` to `node-2` beside a separate control plane. */
  readonly nodes?: 1 | 3;
  /** After this time the cluster ends by itself. An hour by default. */
  readonly lifeSeconds?: number;
  /** Whether it outlives this process. */
  readonly isDetached?: boolean;
}

export interface VolumeRequest {
  /** The number of its node. A single node has the number 0. */
  readonly node: number;
  /** The only claim that can take it. */
  readonly claimRef?: { namespace: string; name: string };
  readonly labels?: Record<string, string>;
}

interface NodeObject {
  readonly spec: { taints?: { key: string; effect: string }[] };
  readonly status: { conditions: { type: string; status: string }[]; nodeInfo: { bootID: string } };
}

function readinessOf({ status }: NodeObject): string | undefined {
  return status.conditions.find(({ type }) => type === 'Ready')?.status;
}

/** Why no cluster can be started here; null if one can. */
export function clusterMissing(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'the Kubernetes bed needs root on Linux';
  const fetched = ['bin/kubelet', 'dns/bin/coredns', 'runtime/usr/sbin/runc'].map((file) =>
    path.join(KUBERNETES_CACHE, file),
  );
  if (![...fetched, KUBECTL, BUSYBOX, BASH].every((file) => fs.existsSync(file)))
    return 'Kubernetes is not installed (scripts/kubernetes-binaries.sh)';
  if (spawnSync('unshare', ['--mount', '--net', '--pid', '--fork', 'unshare', '--user', 'true']).status !== 0)
    return 'the Kubernetes bed needs namespaces, which cannot be made here';
  if (ownCgroup() === null) return 'the Kubernetes bed needs a writable cgroup2';
  return programMissing('ip', '-V') ?? programMissing('curl', '--version') ?? etcdBinariesMissing();
}

/**
 * A Kubernetes of one or three nodes, and a laptop that reaches only its API server. There is no route out, and no
 * kube-proxy, so only headless services work. All state is in `directory`, so that another process can take over.
 */
export class Cluster {
  constructor(readonly directory: string) {}

  /** Returns the directory of a new cluster whose nodes are ready. */
  static async create({ nodes = 1, lifeSeconds = 3600, isDetached = false }: ClusterOptions): Promise<string> {
    const directory = temporaryDirectory('raft-inspector-k8s-');
    const cgroup = path.join(ownCgroup()!, path.basename(directory));
    fs.mkdirSync(cgroup);
    fs.writeFileSync(path.join(directory, 'cgroup'), cgroup);
    const holder = ['sh', path.join(import.meta.dirname, '../../hosts/bed/network.sh'), directory, cgroup];
    const end = [String(lifeSeconds), isDetached ? 'timer' : 'stdin'];
    await startInit(directory, [...holder, ...end], isDetached ? 'ignore' : 'pipe');
    const cluster = new Cluster(directory);
    try {
      await writeSettings(directory, nodes === 1 ? [] : WORKERS);
      await cluster.boot();
      return directory;
    } catch (error) {
      const logs = cluster.logs();
      await cluster.stop();
      throw new Error(`${(error as Error).message}${logs}`, { cause: error });
    }
  }

  get isRunning(): boolean {
    return initOf(this.directory) !== null;
  }

  /** The process with which everything ends. */
  get pid(): number {
    return this.pidOf('.');
  }

  get cgroup(): string {
    return fs.readFileSync(path.join(this.directory, 'cgroup'), 'utf8');
  }

  /** Empty if the cluster has a single node. */
  get workers(): Worker[] {
    return WORKERS.map((place) => new Worker(this, place)).filter(({ home }) => fs.existsSync(home));
  }

  get nodeNames(): string[] {
    return this.workers.length === 0 ? ['node'] : this.workers.map(({ name }) => name);
  }

  worker(n: number): Worker {
    const worker = this.workers[n];
    if (worker === undefined) throw new Error(`The cluster has no node-${n}, but only ${this.nodeNames.join(', ')}.`);
    return worker;
  }

  /**
   * Waits until node `n` is ready in its current boot and has lost the taints of a silent node, or until it is unknown
   * and has them. Kubernetes sets the taint that evicts pods only while some other node is ready.
   */
  async waitNode(n: number, state: 'Ready' | 'Unknown', withinMs = 150_000): Promise<void> {
    const worker = this.worker(n);
    const hasState = async (): Promise<boolean> => {
      const { items } = await this.get<{ items: (NodeObject & { metadata: { name: string } })[] }>('/api/v1/nodes');
      const node = items.find(({ metadata }) => metadata.name === worker.name);
      if (node === undefined) throw new Error('there is no such Node');
      const taints = (node.spec.taints ?? []).filter(({ key }) => /\/(unreachable|not-ready)$/.test(key));
      if (state === 'Ready')
        return readinessOf(node) === 'True' && taints.length === 0 && node.status.nodeInfo.bootID === worker.bootId;
      const effects = items.some((each) => readinessOf(each) === 'True') ? 2 : 1;
      return (
        readinessOf(node) === 'Unknown' && taints.filter(({ key }) => key.endsWith('/unreachable')).length >= effects
      );
    };
    await waitFor(`${worker.name} to be ${state}`, hasState, withinMs, 500);
  }

  /** Runs kubectl with all rights, and returns its output. @throws If it fails. */
  async kubectl(...words: string[]): Promise<string> {
    return outputOf(`kubectl ${words.join(' ')}`, await this.tryKubectl(words));
  }

  tryKubectl(words: readonly string[], input = ''): Promise<Result> {
    const node = path.join(this.directory, 'node');
    const own = ['--kubeconfig', `${node}/kubeconfig`, '--cache-dir', `${node}/kubectl-cache`];
    return this.onNetwork([KUBECTL, ...own, ...words], input);
  }

  async create(objects: readonly object[], namespace = 'default'): Promise<void> {
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects });
    const words = ['create', '--namespace', namespace, '--validate=false', '--filename', '-'];
    outputOf('kubectl create', await this.tryKubectl(words, list));
  }

  /** Reads from the API server, which costs far less than a start of kubectl. */
  async get<T>(route: string): Promise<T> {
    const settings = path.join(this.directory, 'node/api.curl');
    return JSON.parse(await this.curl(['--config', settings, `https://127.0.0.1${route}`])) as T;
  }

  /** Runs curl in the network of the control plane, or of a worker. @throws If a request fails. */
  async curl(words: readonly string[], input = '', from: Cluster | Worker = this): Promise<string> {
    const usual = ['-sS', '--fail-with-body', '--fail-early', '--connect-timeout', '2', '--max-time', '20'];
    // A standby that cannot forward a write answers with a redirect, which curl would take for a success.
    usual.push('--location', '--max-redirs', '0');
    return outputOf(`curl ${words.at(-1)}`, await from.onNetwork(['curl', ...usual, ...words], input));
  }

  /** Runs a program of the real machine in the control plane's network, which reaches the pods. */
  onNetwork(words: readonly string[], input = ''): Promise<Result> {
    return new Running(['-t', String(this.pid), '-n', ...words], input).ended;
  }

  /** Runs commands of `ip` in the control plane's network. */
  async changeNetwork(commands: readonly string[]): Promise<void> {
    outputOf('ip', await this.onNetwork(['ip', '-batch', '-'], `${commands.join('\n')}\n`));
  }

  /** Gives every node the images in an archive of `docker save`. */
  async importImages(archive: string): Promise<void> {
    const ctr = path.join(KUBERNETES_CACHE, 'runtime/usr/bin/ctr');
    const words = [ctr, '--namespace', 'k8s.io', 'images', 'import', archive];
    const imports = this.workers.map((worker) => worker.enterArguments(words));
    if (imports.length === 0) imports.push(['-t', String(this.pidOf('node')), '-m', '-p', ...words]);
    for (const each of imports) outputOf('ctr', await new Running(each).ended);
  }

  /** Adds this many volumes to a node, or to every node. Any claim can take them. */
  addVolumes(count: number, node?: number): Promise<void> {
    const nodes = node === undefined ? [...this.nodeNames.keys()] : [node];
    return this.createVolumes(nodes.flatMap((each) => Array.from({ length: count }, () => ({ node: each }))));
  }

  /** Makes empty volumes that belong to root, as a new disk does. */
  async createVolumes(requests: readonly VolumeRequest[]): Promise<void> {
    const volumes = requests.map(({ node, claimRef, labels }) => {
      const values = [this.nodeNames[node] ?? this.worker(node).name];
      const onNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values }] };
      const name = `disk-${crypto.randomUUID().slice(0, 8)}`;
      fs.mkdirSync(this.volumeDirectory(name), { mode: 0o755 });
      fs.mkdirSync(path.join(this.volumeDirectory(name), 'lost+found'), { mode: 0o700 });
      const spec = {
        storageClassName: STORAGE_CLASS.metadata.name,
        capacity: { storage: '10Gi' },
        accessModes: ['ReadWriteOnce'],
        local: { path: this.volumeDirectory(name) },
        nodeAffinity: { required: { nodeSelectorTerms: [onNode] } },
        claimRef,
      };
      return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name, labels }, spec };
    });
    await this.create(volumes);
  }

  /** Puts a file system of this size over a volume of the only node while no pod uses that, or resizes it. */
  async mountMemory(directory: string, size: string): Promise<void> {
    const script =
      'if mountpoint -q "$1"; then mount -o "remount,size=$2" "$1"; else mount -t tmpfs -o "size=$2" tmpfs "$1"; fi';
    const words = ['-t', String(this.pidOf('node')), '-m', '-p', 'sh', '-c', script, 'sh', directory, size];
    outputOf('mount', await new Running(words).ended);
  }

  /** Moves the files of such a volume to a file system that has no room for more. */
  async fillVolume(directory: string): Promise<void> {
    const script = `cp -a "$1" "$1.copy"; mount -t tmpfs -o size=1g tmpfs "$1"; cp -a --sparse=always "$1.copy/." "$1"
      rm -r "$1.copy"; mount -o "remount,size=$(df --output=used "$1" | tail -n 1 | tr -d ' ')k" "$1"`;
    const words = ['-t', String(this.pidOf('node')), '-m', '-p', 'sh', '-ec', script, 'sh', directory];
    outputOf('mount', await new Running(words).ended);
  }

  /** Starts a program of the real machine as root on the only node. It ends with the node. */
  spawnOnNode(words: readonly string[]): Running {
    return new Running(['-t', String(this.pidOf('node')), '-m', '-u', '-i', '-n', '-p', ...words]);
  }

  /** Runs helm with all rights, and returns its output. @throws If it fails. */
  async helm(words: readonly string[], values: object = {}): Promise<string> {
    const own = ['env', `HOME=${this.directory}/node`, HELM, '--kubeconfig', `${this.directory}/node/kubeconfig`];
    return outputOf(`helm ${words[0]}`, await this.onNetwork([...own, ...words, '--values=-'], JSON.stringify(values)));
  }

  volumeDirectory(volume: string): string {
    return path.join(this.directory, 'volumes', volume);
  }

  /** Runs the built command line of this checkout on the laptop, in the home directory of an ordinary user. */
  cli(words: readonly string[], options?: RunOptions): Promise<Result> {
    return this.spawnCli(words, options).ended;
  }

  spawnCli(words: readonly string[], options?: RunOptions): Running {
    return this.spawnOnLaptop(['node', BIN, ...words], options);
  }

  /** Runs a shell script on the laptop. `raft-inspector` and `kubectl` are in the PATH. */
  laptop(script: string, options?: RunOptions): Promise<Result> {
    return this.spawnOnLaptop(['sh', '-c', script], options).ended;
  }

  spawnOnLaptop(words: readonly string[], options: RunOptions = {}): Running {
    const env = { NO_COLOR: '1', ...options.env };
    return new Running(this.laptopArguments(['setsid', ...words], { ...options, env }), options.input);
  }

  /** A path in the home directory of the laptop's user. It is the same on the laptop and for this process. */
  laptopPath(file = '.'): string {
    return path.resolve(this.directory, 'laptop/home', file);
  }

  /**
   * The arguments of nsenter for a program on the laptop. Its user has no privilege, and is root under another number,
   * so that it can read a checkout in any directory.
   */
  laptopArguments(words: readonly string[], options: RunOptions = {}): string[] {
    const { name, id } = LAPTOP_USER;
    const variables = Object.entries({
      PATH: `${this.toolDirectory()}:${this.directory}/laptop/bin:${SYSTEM_PATH}`,
      HOME: this.laptopPath(),
      TMPDIR: this.laptopPath('tmp'),
      KUBECONFIG: this.laptopPath('.kube/config'),
      USER: name,
      LANG: 'C.UTF-8',
      ...options.env,
    }).flatMap(([variable, value]) => (value === undefined ? [] : [`${variable}=${value}`]));
    const enter = ['-t', String(this.pidOf('laptop')), '-m', '-u', '-n', '-p'];
    const asUser = ['unshare', `--map-user=${id}`, `--map-group=${id}`];
    return [...enter, ...asUser, 'env', '-i', '-C', options.cwd ?? this.laptopPath(), ...variables, ...words];
  }

  /** Ends the cluster and the laptop, and removes their files. */
  async stop(): Promise<void> {
    if (this.isRunning && initOf(path.join(this.directory, 'node')) === null)
      console.error(`The node has ended by itself.${this.logs()}`);
    if (this.isRunning) sendSignal(this.pid, 'SIGKILL');
    await waitFor('the cluster to be removed', () => !fs.existsSync(this.directory), 60_000, 20);
  }

  private async boot(): Promise<void> {
    // A bridge without an address of its own would change it as its ports come and go.
    await this.changeNetwork([`link set bridge0 address ${CONTROL_MAC}`]);
    const start = (name: string, namespace: string, words: readonly string[]): Promise<number> => {
      const home = path.join(this.directory, name);
      const enter = ['nsenter', '-t', String(this.pid), '-m', '-n', '-p'];
      const unshare = ['unshare', '--mount', '--uts', namespace, '--pid', '--fork', '--kill-child'];
      const script = ['sh', path.join(import.meta.dirname, `${name}.sh`), home, ...words];
      return startInit(home, [...enter, ...unshare, ...script], 'ignore');
    };
    await start('laptop', '--net', [String(this.pid), LAPTOP_ADDRESS, API_ADDRESS]);
    const etcd = path.join(etcdBinaries('3.5'), 'etcd');
    const { workers } = this;
    const role = workers.length === 0 ? 'single' : 'control';
    await start('node', '--ipc', [this.cgroup, KUBERNETES_CACHE, role, NODE_ADDRESS, etcd, API_ADDRESS]);

    const hasEnded = (): boolean => initOf(path.join(this.directory, 'node')) === null;
    const waitForBoot = async (what: string, isDone: () => Promise<boolean>): Promise<void> => {
      await waitFor(what, () => hasEnded() || isDone(), 150_000, 300);
      if (hasEnded()) throw new Error('The node did not boot.');
    };
    const answers = (route: string) => () => this.get(route).then(() => true);
    if (role === 'single') {
      await waitForBoot('a ready node', async () => readinessOf(await this.get('/api/v1/nodes/node')) === 'True');
    } else {
      await waitForBoot('the API server', answers('/api/v1/namespaces/default'));
      await Promise.all(workers.map((worker) => worker.boot().then(() => worker.startKubelet())));
      for (const n of workers.keys()) await this.waitNode(n, 'Ready');
    }
    await waitForBoot('the controllers', answers('/api/v1/namespaces/default/serviceaccounts/default'));
    await this.create([STORAGE_CLASS]);
  }

  private logs(): string {
    const node = path.join(this.directory, 'node');
    const filesOf = (home: string): string[] => {
      const servers = fs.existsSync(`${node}/${home}log`) ? fs.readdirSync(`${node}/${home}log`) : [];
      return [`${home}console`, ...servers.map((name) => `${home}log/${name}`)];
    };
    const tailOf = (file: string): string => {
      const lines = readOrEmpty(`${node}/${file}`).split('\n');
      // A Go program that crashes names the cause at the start of its stack trace.
      const crash = lines.findIndex((line) => /^(panic|fatal error): /.test(line));
      return (crash < 0 ? lines.slice(-6) : lines.slice(crash, crash + 30)).join('\n');
    };
    return ['', ...this.workers.map(({ name }) => `${name}/`)]
      .flatMap(filesOf)
      .map((file) => `\n-- ${file}\n${tailOf(file)}`)
      .join('');
  }

  /** Several checkouts can share a cluster, so each has a directory of its own with `raft-inspector` in it. */
  private toolDirectory(): string {
    const directory = path.join(this.directory, 'laptop/tools', encodeURIComponent(BIN));
    if (fs.mkdirSync(directory, { recursive: true }) !== undefined)
      fs.symlinkSync(BIN, path.join(directory, 'raft-inspector'));
    return directory;
  }

  private pidOf(part: '.' | 'laptop' | 'node'): number {
    const pid = initOf(path.join(this.directory, part));
    if (pid === null) throw new Error(`No cluster runs in ${this.directory}.`);
    return pid;
  }
}
