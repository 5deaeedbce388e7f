import path from 'node:path';
import { type KubernetesBed, type ProductName, Workload, type WorkloadOptions } from '../bed/bed.ts';
import type { Product } from '../workloads/product.ts';

/** Names the directory with the unpacked charts, and with archives of `docker save` for images that the bed lacks. */
export const CHARTS_VARIABLE = 'RAFT_INSPECTOR_CHARTS';

export type Age = 'older' | 'newer';

/** A published Helm chart, with one set of values. */
export interface Chart {
  /** Below the directory of the charts. */
  readonly directory: string;
  readonly releaseName: string;
  /** The workload of the bed that it resembles, and the options that the clients of that workload need. */
  readonly resembles: ProductName;
  readonly options: WorkloadOptions;
  /** Its `manifests` are the objects that a user makes before the installation, such as Secrets. */
  readonly product: Product;
  /** The version of the server in the newer image. */
  readonly newerVersion: string;
  /** The server's main database, from the root of its volume. */
  readonly database: string;
  /** The secrets that a user keeps outside the cluster, and so still has after a new installation. */
  readonly keptSecrets: readonly string[];
  /** Absent if `kv restore` does not support the product. */
  readonly keys?: { readonly prefix: string; deleteAll(release: Release): Promise<void> };

  values(release: Release, age: Age): object;
  /** The credentials in the user's shell. */
  environment(release: Release): Record<string, string> | Promise<Record<string, string>>;
  /** Waits until a new installation has settled, as far as it does before its owner restores a backup. */
  settle(release: Release): Promise<void>;
  /** Does what the guide asks for before the chart raft-protect is installed, and returns the values for it. */
  prepareBackup(release: Release): Promise<object>;
  /** Starts a server that the release depends on and that outlives it. The result removes it. */
  startCompanion?(bed: KubernetesBed, namespace: string): Promise<() => Promise<unknown>>;
}

export function chartsDirectory(): string {
  const directory = process.env[CHARTS_VARIABLE];
  if (!directory) throw new Error(`Set ${CHARTS_VARIABLE} to the directory of the charts.`);
  return directory;
}

/** A chart that Helm has installed. */
export class Release extends Workload {
  private constructor(
    readonly bed: KubernetesBed,
    namespace: string,
    readonly chart: Chart,
  ) {
    super(bed, namespace, undefined, chart.product);
  }

  /** Nothing exists in the cluster until `create` is called. */
  static prepare(bed: KubernetesBed, chart: Chart, namespace: string): Release {
    Workload.register(bed, chart.resembles, { namespace });
    const release = new Release(bed, namespace, chart);
    Object.assign(release.options, { podSecurity: 'baseline', defaultTimeouts: true }, chart.options);
    return release;
  }

  /** Installs the chart, and does not initialise the servers. */
  async installChart(age: Age): Promise<void> {
    const objects = await this.product.manifests(this);
    const labels = { 'pod-security.kubernetes.io/enforce': this.options.podSecurity };
    await this.bed.addVolumes(3);
    await this.bed.create([{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: this.namespace, labels } }]);
    if (objects.length > 0) await this.bed.create(objects, this.namespace);
    await this.helm('install', age);
  }

  async helm(verb: 'install' | 'upgrade', age: Age, more: readonly string[] = []): Promise<void> {
    const { releaseName, directory } = this.chart;
    const words = [verb, releaseName, path.join(chartsDirectory(), directory), '--namespace', this.namespace, ...more];
    await this.bed.helm(words, this.chart.values(this, age));
  }

  /** The certificates of the charts have wildcards, and curl rejects one that has only one label after it. */
  protected override nameForClients(n: number): string {
    return `${this.hostName(n)}.${this.namespace}.svc`;
  }

  /** Also removes what the chart has made outside its namespace. */
  override async remove(): Promise<void> {
    await super.remove();
    const kinds = ['clusterroles', 'clusterrolebindings'];
    for (const kind of kinds) {
      const { items } = await this.bed.get<{
        items: { metadata: { name: string; annotations?: Record<string, string> } }[];
      }>(`/apis/rbac.authorization.k8s.io/v1/${kind}`);
      for (const { metadata } of items)
        if (metadata.annotations?.['meta.helm.sh/release-namespace'] === this.namespace)
          await this.bed.kubectl('delete', kind, metadata.name);
    }
  }
}
