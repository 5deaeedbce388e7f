import { randomBytes } from 'node:crypto';
import net from 'node:net';
import { UsageError } from '../../errors.ts';
import { showList } from '../../model/measure-words.ts';
import { type Api, unless } from './api.ts';
import { addressesOf, type Claim, type Pod, REVISION, type StatefulSet, type Volume } from './objects.ts';

/** A StatefulSet. This tool reads it, and never changes it. */
export class Workload {
  /** Marks the helper pods and the lease of this command. */
  readonly session = randomBytes(4).toString('hex');
  /** While this command holds the lease, this throws if another operator has taken it. */
  confirmLease: () => Promise<void> = () => Promise.resolve();

  private constructor(
    readonly api: Api,
    private set: StatefulSet,
  ) {
    api.confirmChange = () => this.confirmLease();
  }

  /** @throws {UsageError} If there is no such StatefulSet. */
  static async open(api: Api, name: string): Promise<Workload> {
    const set = await api.get('statefulsets', name);
    if (set !== null) return new Workload(api, set);
    const others = (await api.list('statefulsets').catch(unless([403], []))).map(({ metadata }) => metadata.name);
    throw new UsageError(
      `there is no StatefulSet ${name} in the namespace ${api.namespace} of ${api.context.name ?? 'this cluster'}`,
      others.length === 0
        ? 'Write --statefulset <namespace>/<name>, and check --context'
        : `That namespace has ${showList(others)}`,
    );
  }

  get name(): string {
    return this.set.metadata.name;
  }

  /** The name of the lease, and of the ConfigMap that records a run. */
  get ownName(): string {
    return `raft-inspector-${this.name}`;
  }

  /** The StatefulSet as it was last read. */
  get object(): StatefulSet {
    return this.set;
  }

  async refresh(): Promise<StatefulSet> {
    return (this.set = (await this.api.get('statefulsets', this.name)) ?? this.set);
  }

  get podNames(): string[] {
    const { replicas = 1, ordinals } = this.set.spec;
    return Array.from({ length: replicas }, (_, at) => `${this.name}-${(ordinals?.start ?? 0) + at}`);
  }

  /** Whether the template has changed since this pod was made. */
  isOutdated({ metadata }: Pod): boolean {
    return metadata.labels?.[REVISION] !== this.set.status?.updateRevision;
  }

  /**
   * Returns the pod that the controller would make, and adopts if it is created by somebody else. With `OrderedReady`,
   * the controller makes no pod while an earlier one is not ready.
   */
  podFromTemplate(name: string): Pod {
    const { template, serviceName } = this.set.spec;
    const claims = this.claimsOf(name).map(({ volume, claim }): Volume => ({
      name: volume,
      persistentVolumeClaim: { claimName: claim.metadata.name },
    }));
    const others = (template.spec.volumes ?? []).filter((volume) => !claims.some((each) => each.name === volume.name));
    const labels = {
      ...template.metadata?.labels,
      [REVISION]: this.set.status?.updateRevision ?? '',
      'statefulset.kubernetes.io/pod-name': name,
      'apps.kubernetes.io/pod-index': name.slice(this.name.length + 1),
    };
    return {
      metadata: { name, labels, annotations: template.metadata?.annotations },
      spec: { ...template.spec, hostname: name, subdomain: serviceName, volumes: [...claims, ...others] },
    };
  }

  /** The claims that the controller would make for a pod. */
  claimsOf(pod: string): { volume: string; claim: Claim }[] {
    const { volumeClaimTemplates = [], selector } = this.set.spec;
    return volumeClaimTemplates.map(({ metadata: { name, labels, annotations }, spec }) => ({
      volume: name,
      claim: {
        metadata: { name: `${name}-${pod}`, labels: { ...labels, ...selector.matchLabels }, annotations },
        spec,
      },
    }));
  }

  /** The claims of the pods that would come next if the StatefulSet were scaled up. */
  async findLeftClaims(): Promise<string[]> {
    const { replicas = 1, ordinals } = this.set.spec;
    const left: string[] = [];
    for (let ordinal = (ordinals?.start ?? 0) + replicas; ; ordinal += 1) {
      const name = this.claimsOf(`${this.name}-${ordinal}`)[0]?.claim.metadata.name;
      if (name === undefined || (await this.api.get('persistentvolumeclaims', name)) === null) return left;
      left.push(name);
    }
  }

  /** The pod that a host name or an IP address stands for, or null if it is not one of these. */
  async findPodAt(host: string): Promise<string | null> {
    if (net.isIP(host) === 0) {
      const [pod = '', ...domain] = host.toLowerCase().split('.');
      const expected = [this.set.spec.serviceName, this.api.namespace, 'svc'];
      const isOurs = domain.every((part, at) => at >= expected.length || part === expected[at]);
      return isOurs && pod.replace(/-\d+$/, '') === this.name && pod !== this.name ? pod : null;
    }
    const pods = await Promise.all(this.podNames.map((name) => this.api.get('pods', name)));
    return pods.find((pod) => addressesOf(pod).includes(host))?.metadata.name ?? null;
  }
}
