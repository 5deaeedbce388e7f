// What the manifests have in common.
import type { Manifest } from './product.ts';

export const ORDINALS = [0, 1, 2] as const;

type Labels = Record<string, string>;

/** What the Pod Security level `restricted` demands of a container. */
export const RESTRICTED = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } };

export function runAs(user: number, group: number): Record<string, unknown> {
  const seccompProfile = { type: 'RuntimeDefault' };
  return { runAsNonRoot: true, runAsUser: user, runAsGroup: group, fsGroup: group, seccompProfile };
}

/** The `env` of a container. An object stands for `valueFrom`. */
export function environment(variables: Record<string, string | object>): object[] {
  return Object.entries(variables).map(([name, value]) =>
    typeof value === 'string' ? { name, value } : { name, valueFrom: value },
  );
}

export function field(fieldPath: string): object {
  return { fieldRef: { fieldPath } };
}

export function containerPorts(ports: Record<string, number>): object[] {
  return Object.entries(ports).map(([name, containerPort]) => ({ name, containerPort }));
}

export function mounts(paths: Record<string, string>): object[] {
  return Object.entries(paths).map(([name, mountPath]) => ({ name, mountPath }));
}

export function headlessService(name: string, selector: Labels, ports: Record<string, number>): Manifest {
  const list = Object.entries(ports).map(([portName, port]) => ({ name: portName, port }));
  const spec = { clusterIP: 'None', publishNotReadyAddresses: true, selector, ports: list };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec };
}

export function configMap(name: string, data: Record<string, string>): Manifest {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data };
}

export function secret(name: string, stringData: Record<string, string>): Manifest {
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData };
}

export function serviceAccount(name: string): Manifest {
  return { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name } };
}

export function statefulSet(set: {
  name: string;
  service: string;
  claim: string;
  labels: Labels;
  /** The name of the Helm release that it belongs to. */
  release?: string;
  updateStrategy?: 'RollingUpdate' | 'OnDelete';
  podAnnotations?: Labels;
  pod: object;
}): Manifest {
  const { name, labels, release, updateStrategy = 'RollingUpdate', podAnnotations = {} } = set;
  const ofHelm = {
    labels: { ...labels, 'app.kubernetes.io/managed-by': 'Helm' },
    annotations: { 'meta.helm.sh/release-name': release ?? '' },
  };
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, ...(release === undefined ? {} : ofHelm) },
    spec: {
      serviceName: set.service,
      replicas: ORDINALS.length,
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: updateStrategy },
      selector: { matchLabels: labels },
      template: { metadata: { labels, annotations: podAnnotations }, spec: set.pod },
      volumeClaimTemplates: [{ metadata: { name: set.claim }, spec: claim }],
    },
  };
}

/** Lets the pods of a StatefulSet stay for only this long on a node that has failed. */
export function limitToleration(set: Manifest, tolerationSeconds: number): void {
  const { template } = set.spec as { template: { spec: { tolerations?: object[] } } };
  template.spec.tolerations = ['unreachable', 'not-ready'].map((name) => ({
    key: `node.kubernetes.io/${name}`,
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds,
  }));
}

/** Lines of shell that replace the names of these variables in a file with their values, as HashiCorp's charts do. */
export function substitutions(file: string, variables: readonly string[]): string[] {
  return variables.map((name) => `[ -n "\${${name}}" ] && sed -Ei "s|${name}|\${${name}?}|g" ${file};`);
}
