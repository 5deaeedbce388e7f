// The objects of a copy in Kubernetes. Nothing here calls the API server.
import { shellScript } from '../../system/shell-script.ts';
import { findOpeningPolicies } from '../kubernetes/cut-policies.ts';
import { SESSION_LABEL, SMALL_RESOURCES, WITNESS_LABEL, WITNESS_PORTS } from '../kubernetes/helper-spec.ts';
import type { ContainerSpec, ContainerStatus, Labels, NetworkPolicy, Pod } from '../kubernetes/objects.ts';
import { SCC } from '../kubernetes/workload.ts';
import type { CopyJob, CopyNeeds } from './place.ts';

/** Its value is the name of the copy. */
export const COPY_LABEL = 'raft-inspector/copy';
export const CONTAINERS = { cut: 'cut', loader: 'loader', server: 'server', keeper: 'keeper' } as const;
/** A container that waits for one of these reasons is going to start. */
const PASSING = [undefined, 'ContainerCreating', 'PodInitializing'];
const NOBODY = 65_534;
const MORE_NETWORKS = 'k8s.v1.cni.cncf.io/networks';

export interface CopyPodRequest {
  readonly name: string;
  readonly helperImage: string;
  /** The pod and the container of the real server. */
  readonly pod: Pod;
  readonly container: ContainerSpec;
  readonly program: string;
  readonly needs: CopyNeeds;
}

/** Kubernetes would expand `$(NAME)`, and turn `$$` into `$`. */
function asCommand(words: readonly string[]): string[] {
  return words.map((word) => word.replaceAll('$', () => '$$'));
}

function unprivileged(readOnlyRootFilesystem = true, add: readonly string[] = []): object {
  return { allowPrivilegeEscalation: false, readOnlyRootFilesystem, capabilities: { drop: ['ALL'], add } };
}

function serverContainer({ container, program, needs }: CopyPodRequest, args: readonly string[]) {
  const memory = String(needs.fileBytes + needs.memoryBytes);
  const { readOnlyRootFilesystem = false, capabilities } = container.securityContext ?? {};
  // Vault's program may carry this capability, and then does not start without it.
  const kept = (capabilities?.add ?? []).filter((each) => each === 'IPC_LOCK');
  return {
    name: CONTAINERS.server,
    image: container.image,
    imagePullPolicy: 'IfNotPresent',
    command: asCommand([program, ...args]),
    resources: { requests: { cpu: '100m', memory }, limits: { cpu: '1', memory } },
    securityContext: unprivileged(readOnlyRootFilesystem, kept),
  };
}

/** The scheduler chooses the node, so the copy gets one that has room, among those that a server may use. */
function podWith(
  { name: copy, pod: { spec, metadata }, container }: CopyPodRequest,
  name: string,
  parts: object,
): object {
  const { runAsUser, runAsGroup, seLinuxOptions } = { ...spec.securityContext, ...container.securityContext };
  const scc = metadata.annotations?.[SCC.given] ?? metadata.annotations?.[SCC.required];
  return {
    metadata: {
      name,
      labels: { [COPY_LABEL]: copy, 'app.kubernetes.io/managed-by': 'raft-inspector' },
      annotations: { 'sidecar.istio.io/inject': 'false', 'linkerd.io/inject': 'disabled', [SCC.required]: scc },
    },
    spec: {
      nodeSelector: spec.nodeSelector,
      tolerations: spec.tolerations,
      imagePullSecrets: spec.imagePullSecrets,
      serviceAccountName: spec.serviceAccountName,
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      dnsPolicy: 'None',
      dnsConfig: { nameservers: ['127.0.0.1'] },
      restartPolicy: 'Never',
      // With 0, the pod and its policies would be gone before its processes.
      terminationGracePeriodSeconds: 1,
      securityContext: {
        runAsUser: runAsUser || NOBODY,
        runAsGroup: runAsGroup ?? NOBODY,
        runAsNonRoot: true,
        seLinuxOptions,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      ...parts,
    },
  };
}

/** Prints the version of the server's image, without a second process in a container of production. */
export function versionPod(request: CopyPodRequest, name: string): object {
  return podWith(request, name, { containers: [serverContainer(request, ['--version'])] });
}

/**
 * The server starts once the loader has ended. All files are in memory.
 * @param dropsNetwork Adds a first container that takes the pod's interfaces down, as root and with NET_ADMIN.
 */
export function copyPod(
  request: CopyPodRequest,
  job: Pick<CopyJob, 'directory' | 'args'>,
  dropsNetwork: boolean,
): object {
  const { name, helperImage, pod, container, needs } = request;
  const server = serverContainer(request, job.args);
  const own = [
    { name: 'files', mountPath: job.directory },
    { name: 'keeper', mountPath: '/keeper' },
  ];
  // Vault's audit devices write to the directories that its data names.
  const isWritable = (volume: string): boolean =>
    (pod.spec.volumes ?? []).some(
      (each) => each.name === volume && ('persistentVolumeClaim' in each || 'emptyDir' in each),
    );
  const standIns = (container.volumeMounts ?? [])
    .filter((mount) => isWritable(mount.name))
    .map(({ mountPath }, at) => ({ name: `stand-in-${at}`, mountPath }));
  const helper = (role: string, script: string, ...args: string[]) => ({
    name: role,
    image: helperImage,
    imagePullPolicy: 'IfNotPresent',
    command: asCommand(['/bin/sh', '-c', script, 'sh', ...args]),
    volumeMounts: own,
    resources: SMALL_RESOURCES,
    securityContext: unprivileged(),
  });
  const field = (variable: string, fieldPath: string) => ({ name: variable, valueFrom: { fieldRef: { fieldPath } } });
  const cut = {
    ...helper(CONTAINERS.cut, shellScript('sites/copy/shell/pod-cut.sh')),
    env: [field('POD_IP', 'status.podIP'), field('HOST_IP', 'status.hostIP')],
    securityContext: { ...unprivileged(true, ['NET_ADMIN']), runAsUser: 0, runAsNonRoot: false },
  };
  const hold = shellScript('sites/copy/shell/pod-hold.sh');
  // The files count as memory of the container that writes them.
  const loader = { ...helper(CONTAINERS.loader, hold, 'go', '10'), resources: server.resources };
  const env = ['HOME', 'TMPDIR'].map((variable) => ({ name: variable, value: asCommand([job.directory])[0] }));
  const emptyDir = { medium: 'Memory', sizeLimit: String(needs.fileBytes) };
  return podWith(request, name, {
    shareProcessNamespace: true,
    volumes: [...own, ...standIns].map((mount) => ({ name: mount.name, emptyDir })),
    initContainers: dropsNetwork ? [cut, loader] : [loader],
    containers: [
      { ...server, env, workingDir: job.directory, volumeMounts: [own[0], ...standIns] },
      helper(CONTAINERS.keeper, hold, 'never', '1'),
    ],
  });
}

/** The copy may reach one port of the witness, which admits it at both. They are deleted after the pod, and not before. */
export function copyPolicies({ metadata: { name, uid } }: Pod, set: string, session: string): object[] {
  const copy = { podSelector: { matchLabels: { [COPY_LABEL]: name } } };
  const witness = { podSelector: { matchLabels: { [WITNESS_LABEL]: set, [SESSION_LABEL]: session } } };
  const egress = [{ to: [witness], ports: [{ protocol: 'TCP', port: WITNESS_PORTS.control }] }];
  const specs = [
    { ...copy, policyTypes: ['Ingress', 'Egress'], egress },
    { ...witness, policyTypes: ['Ingress'], ingress: [{ from: [copy] }] },
  ];
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name, uid }];
  const labels = { [COPY_LABEL]: name, 'app.kubernetes.io/managed-by': 'raft-inspector' };
  return copyPolicyNames(name).map((each, at) => ({
    metadata: { name: each, labels, ownerReferences },
    spec: specs[at],
  }));
}

export function copyPolicyNames(copy: string): string[] {
  return [copy, `${copy}.witness`];
}

/** Why the pod, as it was admitted, would have a way out even under a plugin that enforces policies. Null if it has none. */
export function findGap({ metadata, spec }: Pod, policies: readonly NetworkPolicy[]): string | null {
  if (spec.hostNetwork === true || metadata.annotations?.[MORE_NETWORKS] !== undefined)
    return 'a webhook gives its pod a network to which no NetworkPolicy applies';
  const labels: Labels = metadata.labels ?? {};
  const alone = { metadata, spec: { selector: { matchLabels: { [COPY_LABEL]: metadata.name } }, template: { spec } } };
  // The server listens only on its loopback, so nothing can come in.
  const outward = policies
    .filter((each) => each.metadata.name !== metadata.name && each.spec.policyTypes.includes('Egress'))
    .map((each) => ({ ...each, spec: { ...each.spec, policyTypes: ['Egress' as const] } }));
  const [opening] = findOpeningPolicies(alone, [{ now: labels, made: labels }], outward);
  return opening === undefined ? null : `the NetworkPolicy ${opening} would let it reach other addresses`;
}

export function listContainers({ status }: Pod): ContainerStatus[] {
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
}

/** Why no further container of a pod is going to start, or null. */
export function whyStuck(pod: Pod): string | null {
  const all = listContainers(pod);
  const waiting = all.map(({ state }) => state?.waiting).find((each) => !PASSING.includes(each?.reason));
  if (waiting !== undefined) return waiting.message ?? waiting.reason ?? null;
  if (!['Failed', 'Succeeded'].includes(pod.status?.phase ?? '')) return null;
  const failed = all.find(({ state }) => state?.terminated?.exitCode);
  return pod.status?.message ?? (failed === undefined ? 'it has ended' : `its container ${failed.name} has failed`);
}
