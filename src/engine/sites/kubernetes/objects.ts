// The fields of Kubernetes objects that this tool reads. The API server has validated them.

export type Labels = Readonly<Record<string, string>>;

export interface Metadata {
  readonly name: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
  readonly generation?: number;
  readonly labels?: Labels;
  readonly annotations?: Labels | undefined;
  readonly deletionTimestamp?: string;
  readonly finalizers?: readonly string[];
  readonly ownerReferences?: readonly { readonly kind: string; readonly name: string }[];
}

export interface SecurityContext {
  readonly runAsUser?: number;
  readonly runAsGroup?: number | undefined;
  readonly runAsNonRoot?: boolean;
  readonly fsGroup?: number;
  readonly supplementalGroups?: readonly number[];
  readonly seLinuxOptions?: { readonly level?: string };
  readonly readOnlyRootFilesystem?: boolean;
  readonly capabilities?: { readonly add?: readonly string[] };
}

export interface VolumeMount {
  readonly name: string;
  readonly mountPath: string;
  readonly subPath?: string;
  readonly subPathExpr?: string;
}

export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly configMapKeyRef?: { readonly name: string; readonly key: string };
  };
}

interface Probe {
  readonly initialDelaySeconds?: number;
  readonly periodSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly successThreshold?: number;
}

export interface ContainerSpec {
  readonly name: string;
  readonly image: string;
  readonly imagePullPolicy?: string;
  readonly resources?: { readonly limits?: { readonly memory?: string }; readonly requests?: object };
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly workingDir?: string;
  readonly env?: readonly Variable[];
  readonly envFrom?: readonly {
    readonly prefix?: string;
    readonly configMapRef?: { readonly name: string };
    readonly secretRef?: { readonly name: string };
  }[];
  readonly lifecycle?: { readonly preStop?: { readonly exec?: { readonly command?: readonly string[] } } };
  readonly volumeMounts?: readonly VolumeMount[];
  readonly securityContext?: SecurityContext | undefined;
  readonly startupProbe?: Probe;
  readonly readinessProbe?: Probe;
}

/** The keys of a ConfigMap or Secret that become files. Without `items`, all do. */
export interface Projection {
  readonly name?: string;
  readonly secretName?: string;
  readonly items?: readonly { readonly key: string; readonly path: string }[];
}

export interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly hostPath?: object;
  readonly configMap?: Projection;
  readonly secret?: Projection;
  readonly projected?: {
    readonly sources?: readonly { readonly configMap?: Projection; readonly secret?: Projection }[];
  };
}

export interface PodSpec {
  readonly containers: readonly ContainerSpec[];
  readonly volumes?: readonly Volume[];
  readonly nodeName?: string;
  readonly hostPID?: boolean;
  readonly hostNetwork?: boolean;
  readonly automountServiceAccountToken?: boolean;
  readonly shareProcessNamespace?: boolean;
  readonly hostname?: string;
  readonly subdomain?: string | undefined;
  readonly nodeSelector?: Labels;
  readonly affinity?: { readonly nodeAffinity?: object };
  readonly tolerations?: readonly { readonly effect?: string; readonly tolerationSeconds?: number }[];
  readonly readinessGates?: readonly object[];
  readonly imagePullSecrets?: readonly object[];
  readonly serviceAccountName?: string;
  readonly securityContext?: SecurityContext | undefined;
}

interface ContainerState {
  readonly running?: { readonly startedAt?: string };
  readonly waiting?: { readonly reason?: string; readonly message?: string };
  readonly terminated?: { readonly containerID?: string; readonly exitCode?: number; readonly reason?: string };
}

export interface ContainerStatus {
  readonly name: string;
  readonly image?: string;
  readonly containerID?: string;
  readonly ready?: boolean;
  readonly state?: ContainerState;
  readonly lastState?: ContainerState;
  readonly user?: { readonly linux?: { readonly uid: number; readonly gid: number } };
}

interface Condition {
  readonly type: string;
  readonly status: string;
  readonly reason?: string;
  readonly message?: string;
}

export interface Pod {
  readonly metadata: Metadata;
  readonly spec: PodSpec;
  readonly status?: {
    readonly observedGeneration?: number;
    readonly phase?: string;
    readonly message?: string;
    readonly podIP?: string;
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly hostIP?: string;
    readonly conditions?: readonly Condition[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

export interface Claim {
  readonly metadata: Metadata;
  readonly spec: {
    readonly accessModes?: readonly string[];
    readonly volumeName?: string;
    readonly resources?: { readonly requests?: { readonly storage?: string } };
  };
}

export interface Requirement {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
}

interface NodeSelectorTerm {
  readonly matchExpressions?: readonly Requirement[];
}

export interface LabelSelector {
  readonly matchLabels?: Labels;
  readonly matchExpressions?: readonly Requirement[];
}

export interface PolicyPeer {
  readonly podSelector?: LabelSelector;
  readonly namespaceSelector?: LabelSelector;
  readonly ipBlock?: { readonly cidr: string };
}

/** Without peers it allows all of them, and without ports all ports. */
export interface PolicyRule {
  readonly from?: readonly PolicyPeer[];
  readonly to?: readonly PolicyPeer[];
  readonly ports?: readonly { readonly protocol: string; readonly port?: number | string; readonly endPort?: number }[];
}

export interface NetworkPolicy {
  readonly metadata: Metadata;
  readonly spec: {
    readonly podSelector: LabelSelector;
    readonly policyTypes: readonly ('Ingress' | 'Egress')[];
    readonly ingress?: readonly PolicyRule[];
    readonly egress?: readonly PolicyRule[];
  };
}

export interface PersistentVolume {
  readonly metadata: Metadata;
  readonly spec: {
    readonly persistentVolumeReclaimPolicy?: string;
    readonly nodeAffinity?: { readonly required?: { readonly nodeSelectorTerms: readonly NodeSelectorTerm[] } };
  };
}

export interface Node {
  readonly metadata: Metadata;
  readonly spec: { readonly unschedulable?: boolean };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

export interface ClusterService {
  readonly metadata: Metadata;
  readonly spec: {
    readonly selector?: Labels;
    readonly ports?: readonly {
      readonly name?: string;
      readonly port: number;
      readonly targetPort?: number | string;
    }[];
  };
}

export interface EndpointSlice {
  readonly metadata: Metadata;
  readonly endpoints?:
    | readonly { readonly addresses?: readonly string[]; readonly conditions?: { readonly ready?: boolean } }[]
    | null;
  readonly ports?: readonly { readonly name?: string; readonly port?: number }[] | null;
}

export interface ResourceQuota {
  readonly metadata: Metadata;
  readonly spec: { readonly scopes?: readonly string[]; readonly scopeSelector?: object };
  readonly status?: { readonly hard?: Labels; readonly used?: Labels };
}

export interface WebhookConfiguration {
  readonly metadata: Metadata;
  readonly webhooks?: readonly {
    readonly name: string;
    readonly namespaceSelector?: { readonly matchExpressions?: readonly object[] };
  }[];
}

export interface StatefulSet {
  readonly metadata: Metadata;
  readonly spec: {
    readonly replicas?: number;
    readonly ordinals?: { readonly start?: number };
    readonly serviceName?: string;
    readonly podManagementPolicy?: string;
    readonly selector: LabelSelector;
    readonly updateStrategy?: { readonly type?: string; readonly rollingUpdate?: { readonly partition?: number } };
    readonly template: { readonly metadata?: Omit<Metadata, 'name'>; readonly spec: PodSpec };
    readonly volumeClaimTemplates?: readonly Claim[];
  };
  readonly status?: { readonly currentRevision?: string; readonly updateRevision?: string };
}

/** A ConfigMap or a Secret. The `data` of a Secret is in base64, as `binaryData` is. */
export interface KeyedData {
  readonly metadata: Metadata;
  readonly data?: Labels;
  readonly binaryData?: Labels;
}

export interface Lease {
  readonly metadata: Metadata;
  readonly spec: { readonly holderIdentity?: string; readonly acquireTime?: string; readonly renewTime?: string };
}

export interface ClusterEvent {
  readonly lastTimestamp?: string | null;
  readonly reason?: string;
  readonly message?: string;
}

/** The label with which the controller records from which version of the template a pod was made. */
export const REVISION = 'controller-revision-hash';

/** The annotation that a pod has from the beginning of a stop to the next start. */
export const STATE = 'raft-inspector/state';

export function statusOf(pod: Pod | null, container: string): ContainerStatus | undefined {
  return pod?.status?.containerStatuses?.find(({ name }) => name === container);
}

export function conditionOf({ status }: Pod | Node, type: string): Condition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}

export function matchesLabels(labels: Labels, selector: Labels): boolean {
  return Object.entries(selector).every(([key, value]) => labels[key] === value);
}

export function addressesOf(pod: Pod | null): string[] {
  return pod?.status?.podIPs?.map(({ ip }) => ip) ?? [];
}

/** The scheduler's reason, if it has found no node for a pod. */
export function whyUnschedulable({ status }: Pod): string | null {
  const found = status?.conditions?.find(({ type, reason }) => type === 'PodScheduled' && reason === 'Unschedulable');
  return found === undefined ? null : (found.message ?? 'no node fits');
}
