import fs from 'node:fs';
import path from 'node:path';
import { KUBERNETES_CACHE } from '../../helpers/kubernetes.ts';
import { initOf, startInit } from '../../hosts/bed/machines.ts';
import {
  childrenOf,
  outputOf,
  readOrEmpty,
  type Result,
  Running,
  sendSignal,
  SYSTEM_PATH,
  waitFor,
} from '../../hosts/bed/processes.ts';
import type { Cluster } from './cluster.ts';
import { API_ADDRESS, CONTROL_MAC, NODE_ADDRESS, SERVICE_ADDRESS, type WorkerPlace, WORKERS } from './settings.ts';

/** What the network plugins keep about a pod until they take its network down. */
interface Attachment {
  readonly cniArgs: [string, string][];
  readonly result: { ips: { address: string }[] };
}

/** The commands of `ip` by which a machine reaches a worker and its pods. */
function routesTo({ address, mac, podNetwork }: WorkerPlace, device: string): string[] {
  // No request for the hardware address can fail, so packets to a lost node get no answer at all, as in a cloud.
  return [
    `neighbour replace ${address} lladdr ${mac} dev ${device} nud permanent`,
    `route replace ${podNetwork} via ${address}`,
  ];
}

/** One of three nodes. It has its own processes, mounts and network, and shares the other files of the real machine. */
export class Worker {
  readonly name: string;
  readonly home: string;

  constructor(
    private readonly cluster: Cluster,
    private readonly place: WorkerPlace,
  ) {
    this.name = place.name;
    this.home = path.join(cluster.directory, 'node', place.name);
  }

  get isOn(): boolean {
    return initOf(this.home) !== null;
  }

  get bootId(): string {
    return readOrEmpty(path.join(this.home, 'kernel/boot_id')).trim();
  }

  /** The bridge that its cable is plugged into, also while it is off. The control plane is on `bridge0`. */
  get bridge(): string {
    return readOrEmpty(path.join(this.home, 'bridge')) || 'bridge0';
  }

  /** Starts everything but the kubelet. */
  async boot(): Promise<void> {
    if (this.isOn) return;
    const { name, address, mac, podGateway } = this.place;
    const enter = ['nsenter', '-t', String(this.cluster.pid), '-m', '-p'];
    const unshare = ['unshare', '--mount', '--uts', '--ipc', '--net', '--pid', '--fork', '--kill-child'];
    const script = ['sh', path.join(import.meta.dirname, 'node.sh'), this.home, this.cluster.cgroup, KUBERNETES_CACHE];
    const pid = await startInit(this.home, [...enter, ...unshare, ...script, 'worker', address], 'ignore');
    await this.cluster.changeNetwork([
      `link add ${name} type veth peer name eth0 address ${mac} netns ${pid}`,
      `link set ${name} master ${this.bridge} up`,
      ...routesTo(this.place, 'bridge0'),
    ]);
    const own = [
      'link set lo up',
      'link set eth0 up',
      `address add ${address}/24 dev eth0`,
      'link add bridge0 address 02:00:00:00:00:02 up type bridge',
      `address add ${podGateway}/24 dev bridge0`,
      `neighbour add ${NODE_ADDRESS} lladdr ${CONTROL_MAC} dev eth0 nud permanent`,
      ...[API_ADDRESS, SERVICE_ADDRESS].map((each) => `route add ${each} via ${NODE_ADDRESS}`),
      ...WORKERS.filter((other) => other.name !== name).flatMap((other) => routesTo(other, 'eth0')),
    ];
    outputOf('ip', await this.onNetwork(['ip', '-batch', '-'], `${own.join('\n')}\n`));
    await waitFor(`${name} to boot`, () => !this.isOn || fs.existsSync(`/proc/${pid}/root/run/booted`), 150_000);
    if (!this.isOn) throw new Error(`${name} did not boot: ${readOrEmpty(path.join(this.home, 'console'))}`);
  }

  async powerOff(): Promise<void> {
    if (!this.isOn) return;
    // The cable goes first, so that no connection is closed in good order.
    await this.cluster.changeNetwork([`link delete ${this.name}`]);
    sendSignal(this.pid, 'SIGKILL');
    await waitFor(`${this.name} to end`, () => !this.isOn, 60_000, 20);
  }

  async startKubelet(): Promise<void> {
    if (this.kubeletPid() !== undefined) return;
    sendSignal(this.pid, 'SIGUSR1');
    await waitFor(`the kubelet of ${this.name} to start`, () => this.kubeletPid() !== undefined, 60_000, 20);
  }

  async stopKubelet(): Promise<void> {
    const pid = this.kubeletPid();
    if (pid !== undefined) sendSignal(pid, 'SIGKILL');
    await waitFor(`the kubelet of ${this.name} to end`, () => this.kubeletPid() === undefined, 60_000, 20);
  }

  async plugInto(bridge: string): Promise<void> {
    fs.writeFileSync(path.join(this.home, 'bridge'), bridge);
    if (this.isOn) await this.cluster.changeNetwork([`link set ${this.name} master ${bridge}`]);
  }

  /** The arguments of nsenter for a program of the real machine that runs as root on this node. */
  enterArguments(words: readonly string[]): string[] {
    const programs = ['runtime/usr/bin', 'runtime/usr/sbin'].map((each) => path.join(KUBERNETES_CACHE, each));
    const variables = [
      `PATH=${[path.join(this.home, 'bin'), ...programs, SYSTEM_PATH].join(':')}`,
      'CONTAINERD_NAMESPACE=k8s.io',
    ];
    return ['-t', String(this.pid), '-m', '-u', '-i', '-n', '-p', 'env', ...variables, ...words];
  }

  /** Runs a program of the real machine in this node's network. */
  onNetwork(words: readonly string[], input = ''): Promise<Result> {
    return new Running(['-t', String(this.pid), '-n', ...words], input).ended;
  }

  /** The address of this node's latest pod of that name, which the API server may have forgotten. */
  podAddress(namespace: string, pod: string): string | undefined {
    const directory = path.join(this.home, 'state/cni/results');
    const files = (fs.existsSync(directory) ? fs.readdirSync(directory) : [])
      .filter((name) => name.endsWith('-eth0'))
      .map((name) => path.join(directory, name))
      .toSorted((a, b) => fs.statSync(b).mtimeMs - fs.statSync(a).mtimeMs);
    for (const file of files) {
      const { cniArgs, result } = JSON.parse(fs.readFileSync(file, 'utf8')) as Attachment;
      const owner = new Map(cniArgs);
      if (owner.get('K8S_POD_NAMESPACE') === namespace && owner.get('K8S_POD_NAME') === pod)
        return result.ips[0]?.address.split('/')[0];
    }
    return undefined;
  }

  private get pid(): number {
    const pid = initOf(this.home);
    if (pid === null) throw new Error(`${this.name} is off.`);
    return pid;
  }

  private kubeletPid(): number | undefined {
    return childrenOf(this.pid).find((child) => readOrEmpty(`/proc/${child}/comm`) === 'kubelet\n');
  }
}
