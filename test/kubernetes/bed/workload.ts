import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { issueMember, makeAuthority } from '../../../src/engine/raft/adapters/certificates.ts';
import { sendSignal, waitFor } from '../../hosts/bed/processes.ts';
import { PRODUCTS, type ProductName } from '../workloads/index.ts';
import { limitToleration, ORDINALS } from '../workloads/parts.ts';
import type { Product, WorkloadOptions } from '../workloads/product.ts';
import type { Cluster } from './cluster.ts';
import { writeFiles } from './settings.ts';
import type { Worker } from './worker.ts';

const PATIENCE_MS = 150_000;
/** The label of a spare volume, with the namespace of the workload that brought it. */
const SPARE_OF = 'bed.invalid/spare-of';
const COMMON_OPTIONS = ['image', 'orderedReady', 'podSecurity', 'customize', 'tolerationSeconds'];
const NODE_OPTIONS = ['onNodes', 'spareVolumes'];

export interface Pod {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string };
  readonly spec: { nodeName?: string };
  readonly status: {
    phase: string;
    conditions?: { type: string; status: string }[];
    podIP?: string;
    containerStatuses?: { ready: boolean; restartCount: number; image: string; containerID?: string }[];
  };
}

export interface StatefulSet {
  readonly metadata: { generation: number; labels?: Record<string, string>; annotations?: Record<string, string> };
  readonly spec: Record<string, unknown>;
}

export interface HealthOptions {
  /** How many keys there must be, from now on. By default, all that `write` has written. */
  readonly keys?: number;
  /** With false, a sealed Vault pod is left sealed. */
  readonly unseal?: boolean;
  readonly withinMs?: number;
}

export interface WriteOptions {
  /** The pod that takes the writes. By default, the pods are tried in turn. */
  readonly pod?: number;
  readonly withinMs?: number;
}

interface Volume {
  readonly metadata: { name: string; labels?: Record<string, string> };
  readonly spec: { claimRef?: { namespace: string } };
}

interface Saved {
  readonly product: ProductName;
  readonly options: WorkloadOptions;
  readonly keys: number;
}

function filesOf(cluster: Cluster, namespace: string): string {
  return path.join(cluster.directory, 'workloads', namespace);
}

/** The processes that have `volume` mounted at `mountPath`. */
function processesOn(volume: string, mountPath: string): number[] {
  const { dev, ino } = fs.statSync(volume);
  const hasVolume = (pid: string): boolean => {
    try {
      const mounted = fs.statSync(`/proc/${pid}/root${mountPath}`);
      return mounted.dev === dev && mounted.ino === ino;
    } catch {
      return false;
    }
  };
  return fs
    .readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && hasVolume(name))
    .map(Number);
}

/** A StatefulSet of three pods in a namespace of its own. Its clients are in the control plane's network. */
export class Workload {
  readonly product: Product;
  readonly options: WorkloadOptions;
  /** The name of the StatefulSet. */
  readonly name: string;
  private readonly files: string;

  constructor(
    readonly cluster: Cluster,
    readonly namespace: string,
    private readonly clientNode?: Worker,
    product?: Product,
  ) {
    this.files = filesOf(cluster, namespace);
    if (!fs.existsSync(this.file('workload.json'))) throw new Error(`There is no workload in ${namespace}.`);
    this.product = product ?? PRODUCTS[this.saved.product];
    this.options = this.saved.options;
    this.name = this.product.name;
  }

  static register(cluster: Cluster, product: ProductName, options: WorkloadOptions): Workload {
    const { namespace = `${product}-${randomBytes(3).toString('hex')}`, ...rest } = options;
    if (!/^[a-z\d][a-z\d-]*$/.test(namespace)) throw new Error(`${namespace} is not the name of a namespace.`);
    const known = [
      ...COMMON_OPTIONS,
      ...(cluster.workers.length > 0 ? NODE_OPTIONS : []),
      ...PRODUCTS[product].options,
    ];
    const unknown = Object.keys(rest).find((name) => !known.includes(name));
    if (unknown !== undefined) throw new Error(`The workload ${product} has no option ${unknown}.`);
    if (fs.existsSync(filesOf(cluster, namespace))) throw new Error(`There is a workload in ${namespace} already.`);
    writeFiles(filesOf(cluster, namespace), { 'workload.json': { product, options, keys: 0 } });
    return Object.assign(new Workload(cluster, namespace), { options });
  }

  /** Makes the namespace and the objects, and does not initialise the servers. */
  async create() {
    const { podSecurity = 'restricted', tolerationSeconds, customize } = this.options;
    const labels = { 'pod-security.kubernetes.io/enforce': podSecurity };
    const objects = await this.product.manifests(this);
    if (tolerationSeconds !== undefined)
      limitToleration(
        objects.find(({ kind }) => kind === 'StatefulSet')!,
        tolerationSeconds,
      );
    customize?.(objects);
    await this.addVolumes();
    await this.cluster.create([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: this.namespace, labels } }]);
    await this.cluster.create(objects, this.namespace);
    return objects;
  }

  async install(): Promise<void> {
    const objects = await this.create();
    await this.explained(async () => this.product.initialize?.(this));
    await this.waitHealthy();
    if (this.options.orderedReady !== true) return;

    // No pod is ready without a quorum, so the pods could not have been started one after the other.
    const set = objects.find(({ kind }) => kind === 'StatefulSet')!;
    await this.kubectl('delete', 'statefulset', this.name, '--cascade=orphan');
    await this.cluster.create([{ ...set, spec: { ...set.spec, podManagementPolicy: 'OrderedReady' } }], this.namespace);
    await this.kubectl('wait', `statefulset/${this.name}`, `--for=jsonpath={.status.readyReplicas}=${ORDINALS.length}`);
  }

  /** `--statefulset`, and the flags for a token. With `unseal: false`, for commands without `--unseal-command`. */
  flags({ unseal = true } = {}): string[] {
    const token = this.secret('token') === '' ? [] : ['--token-file', this.secretFile('token')];
    const unsealing = unseal ? (this.product.unsealFlags?.(this) ?? []) : [];
    return ['--statefulset', `${this.namespace}/${this.name}`, ...token, ...unsealing];
  }

  /** Runs kubectl in this namespace. */
  kubectl(...words: string[]): Promise<string> {
    return this.cluster.kubectl('--namespace', this.namespace, ...words);
  }

  /**
   * This workload with its clients on a node, where they reach that node's pods even if it is cut off and Kubernetes
   * has replaced them. Keys that are written there count as written.
   */
  from(node: number): Workload {
    return new Workload(this.cluster, this.namespace, this.cluster.worker(node), this.product);
  }

  /** Adds this many keys, and resolves once all are acknowledged. */
  async write(count: number, { pod, withinMs = PATIENCE_MS }: WriteOptions = {}): Promise<void> {
    for (let left = count, attempts = 0; left > 0; left -= 100) {
      const { keys: first } = this.saved;
      const keys = Array.from({ length: Math.min(left, 100) }, (_, index) => `key-${first + index}`);
      await waitFor(
        'a write',
        () => this.product.write(this, pod ?? attempts++ % ORDINALS.length, keys),
        withinMs,
        300,
      );
      this.expectKeys(first + keys.length);
    }
  }

  /** How many of the written keys pod `n` has. Without `n`, the first pod that answers is asked. */
  count(n?: number): Promise<number> {
    return this.ask('the number of keys', n, (each) => this.product.count(this, each));
  }

  /** The names of the pods that are voters, as pod `n` or the first pod that answers has them. */
  async voters(n?: number): Promise<string[]> {
    const members = await this.ask('the members', n, (each) => this.product.members(this, each));
    return members.flatMap(({ pod, isVoter }) => (isVoter ? [pod] : [])).toSorted();
  }

  /** Waits until the three pods are ready, are exactly the members, all vote, and each has all keys. */
  async waitHealthy({ keys, unseal = true, withinMs = PATIENCE_MS }: HealthOptions = {}): Promise<void> {
    if (keys !== undefined) this.expectKeys(keys);
    const wanted = ORDINALS.map((n) => ({ pod: this.podName(n), isVoter: true }));
    const check = async (): Promise<void> => {
      if (unseal) await Promise.allSettled(ORDINALS.map(async (n) => this.product.unseal?.(this, n)));
      for (const n of ORDINALS) {
        const { metadata, status } = await this.pod(n);
        assert.ok(!metadata.deletionTimestamp && status.containerStatuses?.[0]?.ready, `${metadata.name} is not ready`);
        // On a silent node, the state of the containers is out of date, and only the pod's condition changes.
        if (this.cluster.workers.length > 0)
          assert.ok(
            status.conditions?.some((each) => each.type === 'Ready' && each.status === 'True'),
            `${metadata.name} is not ready`,
          );
      }
      for (const n of ORDINALS) {
        const members = await this.product.members(this, n);
        assert.deepEqual(
          members.toSorted((a, b) => a.pod.localeCompare(b.pod)),
          wanted,
        );
        await this.product.checkServes(this, n);
        const [found, written] = [await this.product.count(this, n), this.saved.keys];
        assert.equal(found, written, `${this.podName(n)} has ${found} keys instead of ${written}`);
      }
    };
    await this.explained(() => waitFor(`a healthy ${this.name} in ${this.namespace}`, check, withinMs, 500));
  }

  /** Loses the disks of these pods at the same moment. */
  emptyClaims(ordinals: readonly number[]): Promise<void> {
    return this.crash(ordinals, (volume) => {
      for (const name of fs.readdirSync(volume))
        if (name !== 'lost+found') fs.rmSync(path.join(volume, name), { recursive: true });
    });
  }

  /**
   * Kills these pods at the same moment, and changes their volumes. The servers get no chance to leave the cluster.
   * Resolves once the new pods have started, or with `orderedReady`, where they wait for each other, once the old ones
   * are gone. The kubelets of these pods have to be at work.
   */
  async crash(ordinals: readonly number[], change: (volume: string) => void | Promise<void>): Promise<void> {
    const volumes = await Promise.all(ordinals.map((n) => this.volumePath(n)));
    const pods = (await this.pods()).filter(({ metadata }) => ordinals.some((n) => this.podName(n) === metadata.name));
    const names = pods.map(({ metadata }) => `pod/${metadata.name}`);
    const setFinalizers = (finalizers: string[] | null): Promise<string> =>
      this.kubectl('patch', ...names, '--type=merge', '--patch', JSON.stringify({ metadata: { finalizers } }));
    const oldPods = async (): Promise<Pod[]> =>
      (await this.pods()).filter(({ metadata }) => pods.some((old) => old.metadata.uid === metadata.uid));

    // The finalizer keeps the new pods away until the volumes have been changed.
    if (names.length > 0) {
      await setFinalizers(['bed.invalid/emptying']);
      this.signalServers(volumes, 'SIGSTOP');
      await this.kubectl('delete', ...names, '--wait=false');
    }
    const haveEnded = async (): Promise<boolean> =>
      this.signalServers(volumes, 'SIGKILL') === 0 &&
      (await oldPods()).every(({ status }) => ['Failed', 'Succeeded'].includes(status.phase));
    await waitFor('the pods to end', haveEnded, PATIENCE_MS, 200);
    for (const volume of volumes) await change(volume);
    if (names.length > 0) await setFinalizers(null);
    await waitFor('the pods to be gone', async () => (await oldPods()).length === 0, PATIENCE_MS, 200);
    if (!this.options.orderedReady) for (const n of ordinals) await this.waitStarted(n);
  }

  /** Deletes a pod in good order, and resolves once its successor has started. */
  async deletePod(n: number): Promise<void> {
    await this.deletePods([n]);
    await this.waitStarted(n);
  }

  /** Resolves once the old pods are gone. kubectl's own wait can hang if a pod comes back under its name. */
  async deletePods(ordinals: readonly number[]): Promise<void> {
    const old = await Promise.all(ordinals.map(async (n) => (await this.pod(n)).metadata.uid));
    await this.kubectl('delete', 'pod', ...ordinals.map((n) => this.podName(n)), '--wait=false');
    const areGone = async () => (await this.pods()).every(({ metadata }) => !old.includes(metadata.uid));
    await waitFor('the pods to be gone', areGone, PATIENCE_MS, 200);
  }

  /** The StatefulSet without what the controllers change, so that two of them can be compared. */
  async spec(): Promise<StatefulSet> {
    const route = `/apis/apps/v1/namespaces/${this.namespace}/statefulsets/${this.name}`;
    const { metadata, spec } = await this.cluster.get<StatefulSet>(route);
    const { generation, labels = {}, annotations = {} } = metadata;
    return { metadata: { generation, labels, annotations }, spec };
  }

  /** Where this process finds the root of the volume of pod `n`. */
  async volumePath(n: number): Promise<string> {
    const claim = this.claimName(n);
    const { spec } = await this.get<{ spec: { volumeName?: string } }>(`persistentvolumeclaims/${claim}`);
    assert.ok(spec.volumeName, `${claim} has no volume`);
    return this.cluster.volumeDirectory(spec.volumeName);
  }

  claimName(n: number): string {
    return `${this.product.claim(this)}-${this.podName(n)}`;
  }

  podName(n: number): string {
    return `${this.name}-${n}`;
  }

  pod(n: number): Promise<Pod> {
    return this.get(`pods/${this.podName(n)}`);
  }

  /** All pods of the namespace, including any helper pod. */
  async pods(): Promise<Pod[]> {
    return (await this.get<{ items: Pod[] }>('pods')).items;
  }

  async log(n: number, lines = 50): Promise<string> {
    const words = ['--namespace', this.namespace, 'logs', this.podName(n), `--tail=${lines}`];
    const { stdout, stderr } = await this.cluster.tryKubectl(words);
    return stdout + stderr;
  }

  /** Removes the namespace and its volumes. */
  async remove(): Promise<void> {
    if (!fs.existsSync(this.files)) return;
    const { items } = await this.cluster.get<{ items: Volume[] }>('/api/v1/persistentvolumes');
    const own = items
      .filter(({ metadata, spec }) => (spec.claimRef?.namespace ?? metadata.labels?.[SPARE_OF]) === this.namespace)
      .map(({ metadata }) => metadata.name);
    const volumes = own.map((name) => this.cluster.volumeDirectory(name));
    await this.cluster.kubectl('delete', 'namespace', this.namespace, '--wait=false', '--ignore-not-found');
    await this.kubectl('delete', 'pods', '--all', '--grace-period=1', '--wait=false');
    // A lost node would never confirm that its pods have ended.
    if (this.cluster.workers.length > 0) await this.kubectl('delete', 'pods', '--all', '--force', '--wait=false');
    const areGone = async (): Promise<boolean> => {
      this.signalServers(volumes, 'SIGKILL');
      return (await this.pods()).length === 0;
    };
    await waitFor('the pods to be gone', areGone, PATIENCE_MS, 300);
    if (own.length > 0) await this.cluster.kubectl('delete', 'persistentvolume', ...own, '--wait=false');
    // The name of the namespace is free only once it is gone, which takes several seconds more.
    if (this.options.namespace !== undefined)
      await this.cluster.kubectl('delete', 'namespace', this.namespace, '--ignore-not-found');
    const directories = [...volumes, this.secretFile('.'), this.files];
    for (const directory of directories) fs.rmSync(directory, { recursive: true, force: true });
  }

  /** A `token` or an `unseal-key`. Empty if there is none. */
  secret(name: string): string {
    return fs.existsSync(this.secretFile(name)) ? fs.readFileSync(this.secretFile(name), 'utf8') : '';
  }

  /** Where the laptop has that secret. */
  secretFile(name: string): string {
    return this.cluster.laptopPath(`secrets/${this.namespace}/${name}`);
  }

  keepSecret(name: string, value: string): string {
    writeFiles(this.secretFile('.'), { [name]: value });
    return value;
  }

  /** Issues one certificate for all pods, and returns the files of its Secret. The laptop gets no copy. */
  issueCertificate(otherNames: readonly string[] = []): Promise<Record<string, string>> {
    const suffixes = ['', `.${this.namespace}`, `.${this.namespace}.svc`, `.${this.namespace}.svc.cluster.local`];
    const hosts = [...ORDINALS.flatMap((n) => suffixes.map((suffix) => this.hostName(n) + suffix)), ...otherNames];
    return this.issueCertificateFor(hosts);
  }

  async issueCertificateFor(hosts: readonly string[]): Promise<Record<string, string>> {
    const authority = await makeAuthority(this.namespace);
    const own = await issueMember(authority, { clusterId: this.namespace, memberId: this.name, hosts });
    const files = { 'ca.crt': authority.certificatePem, 'tls.crt': own.certificatePem, 'tls.key': own.privateKeyPem };
    this.keepCertificates(files);
    return files;
  }

  /** Gives the clients of the bed their `ca.crt`, `tls.crt` and `tls.key`. */
  keepCertificates(files: Readonly<Record<string, string>>): void {
    writeFiles(this.files, files);
  }

  /** The name of pod `n` within its namespace. */
  hostName(n: number): string {
    return `${this.podName(n)}.${this.product.service}`;
  }

  /** The name for which the clients of the bed expect the certificate of pod `n`. */
  protected nameForClients(n: number): string {
    return this.hostName(n);
  }

  /** Calls the HTTP API of pod `n`. A body is sent with POST, unless `method` says otherwise. */
  async call<T>(n: number, route: string, body?: object, method = 'POST'): Promise<T> {
    return JSON.parse((await this.callEach(n, [route], body, method)) || 'null') as T;
  }

  /** Sends the same request to several routes over one connection, and returns the joined answers. */
  async callEach(n: number, routes: readonly string[], body?: object, method = 'POST'): Promise<string> {
    const podIP = this.addressNearClient(n) ?? (await this.pod(n)).status.podIP;
    assert.ok(podIP, `${this.podName(n)} has no address`);
    const tls = ['--cacert', this.file('ca.crt'), '--cert', this.file('tls.crt'), '--key', this.file('tls.key')];
    const origin = `${this.options.tls ? 'https' : 'http'}://${this.nameForClients(n)}:${this.product.port}`;
    const words = [
      ...(this.options.tls ? tls : []),
      ...(this.secret('token') === '' ? [] : ['--header', `Authorization: Bearer ${this.secret('token')}`]),
      ...(body === undefined ? [] : ['--request', method, '--data-binary', '@-']),
    ];
    const urls = routes.map((route) => origin + route);
    return this.cluster.curl([...words, '--connect-to', `::${podIP}:`, ...urls], JSON.stringify(body), this.clientNode);
  }

  /** The address of pod `n` on the client's own node, or on one that is cut off together with it. */
  private addressNearClient(n: number): string | undefined {
    const { clientNode } = this;
    if (clientNode === undefined) return undefined;
    const beside = this.cluster.workers.filter(({ bridge }) => bridge !== 'bridge0' && bridge === clientNode.bridge);
    return [clientNode, ...beside].map((node) => node.podAddress(this.namespace, this.podName(n))).find(Boolean);
  }

  private addVolumes(): Promise<void> {
    const { cluster, namespace } = this;
    if (cluster.workers.length === 0) return cluster.addVolumes(ORDINALS.length);
    const { onNodes = ORDINALS, spareVolumes = 2 } = this.options;
    const reserved = onNodes.map((node, n) => ({ node, claimRef: { namespace, name: this.claimName(n) } }));
    const spare = cluster.workers.flatMap((_, node) =>
      Array.from({ length: spareVolumes }, () => ({ node, labels: { [SPARE_OF]: namespace } })),
    );
    return cluster.createVolumes([...reserved, ...spare]);
  }

  private get saved(): Saved {
    return JSON.parse(fs.readFileSync(this.file('workload.json'), 'utf8')) as Saved;
  }

  /** How many keys have been written. */
  get keys(): number {
    return this.saved.keys;
  }

  expectKeys(keys: number): void {
    writeFiles(this.files, { 'workload.json': { ...this.saved, keys } });
  }

  private file(name: string): string {
    return path.join(this.files, name);
  }

  private get<T>(route: string): Promise<T> {
    return this.cluster.get(`/api/v1/namespaces/${this.namespace}/${route}`);
  }

  private ask<T>(what: string, n: number | undefined, question: (n: number) => Promise<T>): Promise<T> {
    let attempts = 0;
    return waitFor(what, () => question(n ?? attempts++ % ORDINALS.length), 60_000, 300);
  }

  /** Signals every process of the containers on these volumes, and returns how many there were. */
  private signalServers(volumes: readonly string[], signal: NodeJS.Signals): number {
    const pids = volumes.flatMap((volume) => processesOn(volume, this.product.mountPath));
    for (const pid of pids) sendSignal(pid, signal);
    return pids.length;
  }

  private async waitStarted(n: number): Promise<void> {
    const hasStarted = async () => (await this.pod(n)).status.containerStatuses?.[0]?.containerID !== undefined;
    await this.explained(() => waitFor(`${this.podName(n)} to start`, hasStarted, PATIENCE_MS, 300));
  }

  /** Adds the state of the pods and the ends of their logs to a failure. */
  async explained(act: () => Promise<unknown>): Promise<void> {
    try {
      await act();
    } catch (error) {
      const logs = ORDINALS.map(async (n) => `-- ${this.podName(n)}\n${await this.log(n, 8)}`);
      const warnings = this.kubectl('get', 'events', '--field-selector', 'type=Warning');
      const details = await Promise.all([this.kubectl('get', 'pods'), warnings, ...logs]);
      throw new Error([(error as Error).message, ...details].join('\n'), { cause: error });
    }
  }
}
