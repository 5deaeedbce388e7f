import { shellScript } from '../../system/shell-script.ts';
import type { ContainerSpec, Labels, Pod, SecurityContext, Volume, VolumeMount } from './objects.ts';
import { SCC } from './workload.ts';

export const DEFAULT_HELPER_IMAGE = 'docker.io/library/busybox:1.37';
/** The label of helper pods. Its value is the session of the command that has made them. */
export const SESSION_LABEL = 'raft-inspector/session';
/** The labels by which the policies of a restore drill select the helpers of a StatefulSet, and its witness. */
export const HELPER_LABEL = 'raft-inspector/helper-of';
export const WITNESS_LABEL = 'raft-inspector/witness-of';
/** A witness listens on both ports, and the policies let the copy reach only the first. */
export const WITNESS_PORTS = { control: 18_201, barred: 18_202 } as const;
export const HELPER_CONTAINER = 'helper';
/** A helper that nobody has deleted ends by itself, and so frees the volume. */
const LIFE_SECONDS = 6 * 3600;

/** A namespace with a quota takes no pod without requests and limits. */
export const SMALL_RESOURCES = { requests: { cpu: '1m', memory: '16Mi' }, limits: { cpu: '1', memory: '256Mi' } };

/** What a helper with those resources takes of a quota. */
export const HELPER_QUOTA: Labels = {
  pods: '1',
  'count/pods': '1',
  ...SMALL_RESOURCES.requests,
  'requests.cpu': SMALL_RESOURCES.requests.cpu,
  'requests.memory': SMALL_RESOURCES.requests.memory,
  'limits.cpu': SMALL_RESOURCES.limits.cpu,
  'limits.memory': SMALL_RESOURCES.limits.memory,
};

/** A drained node takes no server, and its volumes can still be read. */
const CORDONED = { key: 'node.kubernetes.io/unschedulable', operator: 'Exists', effect: 'NoSchedule' };

export interface HelperRequest {
  readonly name: string;
  readonly session: string;
  readonly image: string;
  /** The server's pod, or the one that the template would give. */
  readonly pod: Pod;
  readonly container: ContainerSpec;
  readonly volumeMounts: readonly VolumeMount[];
  /** The claims that have no volume yet. A preview must not create one, so an empty directory stands in for each. */
  readonly unbound: readonly string[];
  readonly user: Pick<SecurityContext, 'runAsUser' | 'runAsGroup'>;
  readonly resources: object | undefined;
  /** The SELinux level of the running server, if its pod names none. */
  readonly level?: string | undefined;
  /** A label of the server that exempts the helper from a webhook. */
  readonly labels?: Labels;
  /** `HELPER_LABEL` or `WITNESS_LABEL`, with the name of the StatefulSet. */
  readonly role?: Labels;
}

function isLasting(volume: Volume | undefined): boolean {
  return volume?.persistentVolumeClaim !== undefined || volume?.hostPath !== undefined;
}

/** The mounts of a container whose content outlives its pod. */
export function lastingMounts({ spec }: Pod, { volumeMounts = [] }: ContainerSpec): VolumeMount[] {
  return volumeMounts.filter((mount) => isLasting(spec.volumes?.find(({ name }) => name === mount.name)));
}

/** The directory that a place without a path means. */
export function mainDirectory(mounts: readonly VolumeMount[]): string | undefined {
  return (mounts.find(({ name }) => name.includes('data')) ?? mounts[0])?.mountPath;
}

/** Gives a mount the subdirectory that the server has. Null if that depends on a variable whose value is not known. */
export function resolveMount(mount: VolumeMount, variables: ReadonlyMap<string, string | null>): VolumeMount | null {
  const { subPathExpr, ...rest } = mount;
  if (subPathExpr === undefined) return mount;
  const subPath = expandReferences(subPathExpr, variables);
  return subPath === null ? null : { ...rest, subPath };
}

/** Replaces each `$(NAME)`. Null if one of them has no known value. */
export function expandReferences(text: string, variables: ReadonlyMap<string, string | null>): string | null {
  const reference = /\$\(([^)]+)\)/g;
  if ([...text.matchAll(reference)].some(([, name = '']) => variables.get(name) == null)) return null;
  return text.replaceAll(reference, (_, name: string) => variables.get(name) ?? '');
}

/** The level in a label such as `system_u:system_r:container_t:s0:c1,c2`, or null if it is not one of SELinux. */
export function levelIn(label: string): string | null {
  return /^[\w.-]+:[\w.-]+:[\w.-]+:(s\d[\w:,.-]*)/.exec(label)?.[1] ?? null;
}

function commandOf({ role = {} }: HelperRequest): string[] {
  if (!(WITNESS_LABEL in role)) return ['/bin/sh', '-c', `trap 'exit 0' TERM; sleep ${LIFE_SECONDS} & wait`];
  const args = [WITNESS_PORTS.control, WITNESS_PORTS.barred, LIFE_SECONDS].map(String);
  // Kubernetes would turn `$$` into `$`.
  const script = shellScript('sites/kubernetes/shell/witness.sh').replaceAll('$', () => '$$');
  return ['/bin/sh', '-c', script, 'sh', ...args];
}

/** Describes a pod that sees the server's volumes at the same paths, as the same user, and does nothing by itself. */
export function helperPod(request: HelperRequest): object {
  const { name, session, image, pod, container, volumeMounts, unbound, user, resources, level, labels } = request;
  const { spec, metadata } = pod;
  const scc = metadata.annotations?.[SCC.given] ?? metadata.annotations?.[SCC.required];
  const volumes = (spec.volumes ?? [])
    .filter((volume) => volumeMounts.some((mount) => mount.name === volume.name))
    .map((volume) =>
      unbound.includes(volume.persistentVolumeClaim?.claimName ?? '') ? { name: volume.name, emptyDir: {} } : volume,
    );
  const { fsGroup, supplementalGroups, seLinuxOptions } = { ...spec.securityContext, ...container.securityContext };
  const isRoot = user.runAsUser === 0;
  return {
    metadata: {
      name,
      // The labels of the server would put the helper behind its Services.
      labels: {
        ...labels,
        ...request.role,
        [SESSION_LABEL]: session,
        'app.kubernetes.io/managed-by': 'raft-inspector',
      },
      annotations: { 'sidecar.istio.io/inject': 'false', 'linkerd.io/inject': 'disabled', [SCC.required]: scc },
    },
    spec: {
      // Most volumes can be used on one node at a time.
      ...(spec.nodeName === undefined
        ? { nodeSelector: spec.nodeSelector, affinity: { nodeAffinity: spec.affinity?.nodeAffinity } }
        : { nodeName: spec.nodeName }),
      tolerations: [...(spec.tolerations ?? []), CORDONED],
      // Nothing sets this condition, so a helper with a borrowed label never counts as ready.
      readinessGates: labels === undefined ? undefined : [{ conditionType: 'raft-inspector/serves' }],
      imagePullSecrets: spec.imagePullSecrets,
      serviceAccountName: spec.serviceAccountName,
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: 2,
      securityContext: {
        ...user,
        runAsNonRoot: !isRoot,
        fsGroup,
        // Otherwise the kubelet would change the mode of every file when the helper mounts the volume.
        fsGroupChangePolicy: 'OnRootMismatch',
        supplementalGroups,
        seLinuxOptions: level === undefined ? seLinuxOptions : { ...seLinuxOptions, level },
        seccompProfile: { type: 'RuntimeDefault' },
      },
      volumes,
      containers: [
        {
          name: HELPER_CONTAINER,
          image,
          imagePullPolicy: 'IfNotPresent',
          command: commandOf(request),
          volumeMounts,
          workingDir: mainDirectory(volumeMounts),
          resources,
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: ['ALL'], add: isRoot ? ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID'] : [] },
          },
        },
      ],
    },
  };
}
