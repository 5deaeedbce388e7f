import { randomBytes } from 'node:crypto';
import net from 'node:net';
import { UsageError } from '../../errors.ts';
import type { ShellCommand } from '../../model/command.ts';
import { showList } from '../../model/measure-words.ts';
import type { LeftClaim } from '../../model/workload.ts';
import { type Api, unless } from './api.ts';
import { addressesOf, type Claim, type Pod, REVISION, type StatefulSet, type Volume } from './objects.ts';
import { isNodeLost, type NodeOfPod } from './pod-standing.ts';
import { type ImageChange, withImage } from './stop-mark.ts';

/** Claims are looked up by name, which needs no right to list them. This many in a row may have been deleted. */
const CLAIMS_AT_ONCE = 4;
const FRESH_MS = 1000;

/** OpenShift records in the first of these how it has admitted a pod, and admits a pod with the second in that way. */
export const SCC = { given: 'openshift.io/scc', required: 'openshift.io/required-scc' } as const;

/** A StatefulSet. This tool reads it, and never changes it. */
export class Workload {
  /** Marks the helper pods and the lease of this command. */
  readonly session = randomBytes(4).toString('hex');
  /** While this command holds the lease, this throws if another operator has taken it. */
  confirmLease: () => Promise<void> = () => Promise.resolve();

  /** Whether this command holds the lease, and so is no preview. */
  isLeased = false;

  /** The pods whose volumes a helper of this command has mounted. */
  readonly helped = new Set<string>();

  private lost: Promise<Pod[]> | null = null;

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

  /** Whether the `partition` of a rolling update keeps this pod on the earlier template. */
  isHeldByPartition(name: string): boolean {
    const { spec, status } = this.set;
    const isHeld = this.podNames.indexOf(name) < (spec.updateStrategy?.rollingUpdate?.partition ?? 0);
    return isHeld && status?.currentRevision !== status?.updateRevision;
  }

  async nodeOf(pod: Pod | null): Promise<NodeOfPod> {
    const name = pod?.spec.nodeName;
    if (name === undefined) return 'unread';
    return (await this.api.get('nodes', name).catch(unless([403], 'unread' as const))) ?? 'gone';
  }

  /** The calls that a command makes at one moment share the answer. */
  findPodsOnLostNodes(): Promise<Pod[]> {
    const check = async (name: string): Promise<Pod[]> => {
      const pod = await this.api.get('pods', name).catch(unless([403], null));
      return pod !== null && isNodeLost(pod, await this.nodeOf(pod)) === true ? [pod] : [];
    };
    const forget = (): void => void (this.lost = null);
    if (this.lost === null) {
      this.lost = Promise.all(this.podNames.map(check)).then((found) => found.flat());
      this.lost.then(() => setTimeout(forget, FRESH_MS).unref(), forget);
    }
    return this.lost;
  }

  scaleCommand(replicas: number): ShellCommand {
    return this.api.command('scale', `statefulset/${this.name}`, `--replicas=${replicas}`);
  }

  /** The command after which a new template restarts no pod. */
  onDeleteCommand(): ShellCommand {
    const spec = { updateStrategy: { type: 'OnDelete', rollingUpdate: null } };
    return this.api.patchCommand('statefulset', this.name, { spec });
  }

  /** The command that removes the finalizers of a pod. */
  releaseCommand(pod: string): ShellCommand {
    return this.api.patchCommand('pod', pod, { metadata: { finalizers: null } });
  }

  /** `podFromTemplate`, with what the admission of the controller's pods has added. */
  async draftPod(name: string): Promise<Pod> {
    const others = this.podNames.filter((other) => other !== name);
    const siblings = await Promise.all(others.map((other) => this.api.get('pods', other)));
    return likeSibling(this.podFromTemplate(name), siblings);
  }

  /** Whether a claim of this pod does not exist. */
  async lacksClaim(pod: string): Promise<boolean> {
    const claims = this.claimsOf(pod).map(({ claim }) => this.api.get('persistentvolumeclaims', claim.metadata.name));
    return (await Promise.all(claims)).includes(null);
  }

  async createClaims(pod: string): Promise<void> {
    for (const { claim } of this.claimsOf(pod))
      if ((await this.api.get('persistentvolumeclaims', claim.metadata.name)) === null)
        await this.api.create('persistentvolumeclaims', claim).catch(unless([409], null));
  }

  /** Makes a missing pod and its claims in place of the controller, unless that is faster. */
  async createPod(name: string, container: string, change: ImageChange): Promise<void> {
    const { api } = this;
    await Promise.all([this.confirmLease(), this.refresh()]);
    // The earlier template is not in the StatefulSet, so only the controller can make such a pod.
    if (this.isHeldByPartition(name)) return;
    await this.createClaims(name);
    await api.create('pods', withImage(await this.draftPod(name), container, change)).catch(unless([409], null));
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
  async findLeftClaims(): Promise<LeftClaim[]> {
    const { replicas = 1, ordinals } = this.set.spec;
    const look = async (ordinal: number) => {
      const pod = `${this.name}-${(ordinals?.start ?? 0) + ordinal}`;
      const claim = this.claimsOf(pod)[0]?.claim.metadata.name;
      const exists = claim !== undefined && (await this.api.get('persistentvolumeclaims', claim)) !== null;
      return exists ? [{ pod, claim, replicas: ordinal + 1 }] : [];
    };
    const left: LeftClaim[] = [];
    for (let first = replicas; ; first += CLAIMS_AT_ONCE) {
      const found = (await Promise.all(Array.from({ length: CLAIMS_AT_ONCE }, (_, at) => look(first + at)))).flat();
      if (found.length === 0) return left;
      left.push(...found);
    }
  }

  /** Whether a host name is that of the Service which gives the pods their names. */
  isOwnService(host: string): boolean {
    const expected = [this.set.spec.serviceName, this.api.namespace, 'svc'];
    const parts = host.toLowerCase().split('.');
    return parts.every((part, at) => at >= expected.length || part === expected[at]);
  }

  /** The pod that a host name or an IP address stands for, or null if it is not one of these. */
  async findPodAt(host: string): Promise<string | null> {
    if (net.isIP(host) === 0) {
      const [pod = '', ...domain] = host.toLowerCase().split('.');
      const isOurs = domain.length === 0 || this.isOwnService(domain.join('.'));
      return isOurs && pod.replace(/-\d+$/, '') === this.name && pod !== this.name ? pod : null;
    }
    const pods = await Promise.all(this.podNames.map((name) => this.api.get('pods', name)));
    return pods.find((pod) => addressesOf(pod).includes(host))?.metadata.name ?? null;
  }
}

/** OpenShift chooses the user of a pod also by the rights of whoever creates it, and gives an administrator's pod root. */
export function likeSibling(pod: Pod, siblings: readonly (Pod | null)[]): Pod {
  const sibling = siblings.find((each) => each?.metadata.annotations?.[SCC.given] !== undefined);
  const scc = sibling?.metadata.annotations?.[SCC.given];
  if (sibling == null || scc === undefined) return pod;
  const containers = pod.spec.containers.map((container) => ({
    ...container,
    securityContext:
      sibling.spec.containers.find(({ name }) => name === container.name)?.securityContext ?? container.securityContext,
  }));
  return {
    metadata: { ...pod.metadata, annotations: { ...pod.metadata.annotations, [SCC.required]: scc } },
    spec: { ...pod.spec, securityContext: sibling.spec.securityContext, containers },
  };
}
