// A real Kubernetes in namespaces without a route out, whose laptop reaches only the API server. Its network plugin
// ignores NetworkPolicies, unless `scripts/kubernetes-binaries.sh policies` has built kube-router for the tests that
// need them.
//
// By default there is one node, whose health nothing watches. With `nodes: 3`, each node has its own kubelet,
// containerd, network, zone and local volumes, and the control plane is separate. Pod n has its volume on node n, and
// each node has two spare volumes; the workload options `onNodes` and `spareVolumes` change that.
//
// Packets to a node that is off or cut off get no answer. It becomes Unknown after 20 seconds, and its pods are evicted
// 300 seconds later, or after `tolerationSeconds`. They are removed within 20 seconds of the taint out-of-service, and
// about a minute after the deletion of the Node. A deleted Node registers again only when its kubelet restarts.
import type { Context } from 'mocha';
import { skipWithout } from '../../helpers/skip-without.ts';
import { type Result, Running, waitFor } from '../../hosts/bed/processes.ts';
import { PRODUCTS, type ProductName } from '../workloads/index.ts';
import type { WorkloadOptions } from '../workloads/product.ts';
import { Cluster, clusterMissing, type ClusterOptions } from './cluster.ts';
import { IMAGES } from './images.ts';
import { LIMITED_USER, WORKERS } from './settings.ts';
import { Workload } from './workload.ts';

export { IMAGES, LIMITED_USER, type ProductName, type Result, type Running, waitFor, Workload, type WorkloadOptions };

/** Names the directory of a running cluster, which the tests then use in place of a new one. */
export const BED_VARIABLE = 'RAFT_INSPECTOR_KUBERNETES_BED';

/** Why the cluster, or one of these products in it, cannot be started here; null if they can. */
export function kubernetesMissing(...products: ProductName[]): string | null {
  return products.reduce((reason, name) => reason ?? PRODUCTS[name].missing(), clusterMissing());
}

/** Starts a cluster that ends with `stop` or with this process, or attaches to the one that `BED_VARIABLE` names. */
export async function startKubernetes(options: ClusterOptions = {}): Promise<KubernetesBed> {
  const missing = kubernetesMissing();
  if (missing !== null) throw new Error(missing);
  const directory = process.env[BED_VARIABLE];
  if (!directory) return new KubernetesBed(await Cluster.create(options));
  const bed = new KubernetesBed(directory, true);
  if (!bed.isRunning) throw new Error(`No cluster runs in ${directory}, which ${BED_VARIABLE} names.`);
  if (options.nodes !== undefined && options.nodes !== bed.nodeNames.length)
    throw new Error(`${BED_VARIABLE} names a cluster of ${bed.nodeNames.length} nodes, and not of ${options.nodes}.`);
  return bed;
}

/** Gives the tests of the enclosing `describe` one cluster, and skips them if there can be none. */
export function useKubernetes(first: ClusterOptions | ProductName = {}, ...more: ProductName[]): () => KubernetesBed {
  const options = typeof first === 'string' ? {} : first;
  const products = typeof first === 'string' ? [first, ...more] : more;
  let bed: KubernetesBed | undefined;
  before(async function (this: Context) {
    skipWithout(this, kubernetesMissing(...products));
    // A campaign takes more than an hour on a busy machine.
    bed = await startKubernetes({ lifeSeconds: 3 * 3600, ...options });
  });
  after(() => bed?.stop());
  return () => bed!;
}

/** A cluster with workloads, each in a namespace of its own. The faults need three nodes. */
export class KubernetesBed extends Cluster {
  private readonly deployed: Workload[] = [];

  /** @param isBorrowed Whether the cluster goes on after `stop`. */
  constructor(
    directory: string,
    private readonly isBorrowed = false,
  ) {
    super(directory);
  }

  /** Installs a product with three pods, and waits until it is healthy. */
  async deploy(product: ProductName, options: WorkloadOptions = {}): Promise<Workload> {
    const workload = Workload.register(this, product, options);
    this.deployed.push(workload);
    await workload.install();
    return workload;
  }

  /** A workload that this or another process has deployed. */
  workload(namespace: string): Workload {
    return new Workload(this, namespace);
  }

  /** Removes the workloads that were deployed through this object. */
  async removeWorkloads(): Promise<void> {
    await Promise.all(this.deployed.splice(0).map((workload) => workload.remove()));
  }

  /** The node's containers keep running and serving. */
  stopKubelet(n: number): Promise<void> {
    return this.worker(n).stopKubelet();
  }

  startKubelet(n: number): Promise<void> {
    return this.worker(n).startKubelet();
  }

  /** Kills all processes of the node. Its volumes, its images and the state of its kubelet stay. */
  powerOff(n: number): Promise<void> {
    return this.worker(n).powerOff();
  }

  /** Resolves once the kubelet has been started. A node that was cut off still is. */
  async powerOn(n: number): Promise<void> {
    await this.worker(n).boot();
    await this.startKubelet(n);
  }

  /** Leaves these nodes running, with a network in which they reach only each other. */
  async cut(...nodes: number[]): Promise<void> {
    const workers = nodes.map((n) => this.worker(n));
    const bridge = `cut-${crypto.randomUUID().slice(0, 8)}`;
    await this.changeNetwork([`link add ${bridge} up type bridge`]);
    await Promise.all(workers.map((worker) => worker.plugInto(bridge)));
  }

  async reconnect(...nodes: number[]): Promise<void> {
    await Promise.all(nodes.map((n) => this.worker(n).plugInto('bridge0')));
  }

  /** Runs a program of the real machine as root in the namespaces of a node. `ctr` and `iptables` are in the PATH. */
  onNode(n: number, words: readonly string[], input = ''): Promise<Result> {
    return new Running(this.worker(n).enterArguments(words), input).ended;
  }

  /** Ends every fault, firewall rule, taint and cordon: all nodes reboot, and register again. */
  async resetNodes(): Promise<void> {
    const nodes = [...WORKERS.keys()];
    await Promise.all(nodes.map((n) => this.powerOff(n)));
    await this.reconnect(...nodes);
    await this.kubectl('delete', 'node', ...this.nodeNames, '--ignore-not-found');
    await Promise.all(nodes.map((n) => this.powerOn(n)));
    for (const n of nodes) await this.waitNode(n, 'Ready');
  }

  override stop(): Promise<void> {
    return this.isBorrowed ? this.removeWorkloads() : super.stop();
  }
}
