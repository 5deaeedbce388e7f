import type { Workload } from '../bed/workload.ts';

export interface Manifest {
  apiVersion: string;
  kind: string;
  metadata: { name: string; labels?: Record<string, string>; annotations?: Record<string, string> };
  spec?: object;
  [field: string]: unknown;
}

export interface WorkloadOptions {
  /** By default, the name of the product with a random suffix. */
  readonly namespace?: string;
  /** One of `IMAGES`. */
  readonly image?: string;
  /** The pods have the policy `OrderedReady` in place of `Parallel`. */
  readonly orderedReady?: boolean;
  /** The level that the namespace enforces; `restricted` by default. */
  readonly podSecurity?: 'restricted' | 'baseline' | 'privileged';
  /** How long the pods stay on a node that is unreachable or not ready. Kubernetes gives them 300 seconds. */
  readonly tolerationSeconds?: number;
  /** With three nodes: the node that has the volume of each pod. By default, pod n is on node n. */
  readonly onNodes?: readonly number[];
  /** With three nodes: how many free volumes each node gets, for new claims. Two by default. */
  readonly spareVolumes?: number;
  /** Changes the objects before they are created. */
  readonly customize?: (objects: Manifest[]) => void;
  /** etcd, Vault: TLS from a Secret. etcd also demands a certificate of its clients. */
  readonly tls?: boolean;
  /** etcd: with false, there is no `--wal-dir`. */
  readonly walDir?: boolean;
  /** etcd: the pods have no security context, as in the guide. This needs `podSecurity: 'baseline'`. */
  readonly asRoot?: boolean;
  /** Vault: the settings name the other pods. As in the chart, they do not by default. */
  readonly retryJoin?: boolean;
  /** Vault: the Raft id is the name of the pod. As in the chart, it is random by default. */
  readonly setNodeId?: boolean;
  /** Consul: access control and gossip encryption, both from a Secret. */
  readonly acl?: boolean;
  /** Vault, Consul: the product's own timeouts, in place of ones that suit a test. */
  readonly defaultTimeouts?: boolean;
}

export interface Member {
  /** The name of the pod, or the member's address if that belongs to no pod. */
  readonly pod: string;
  readonly isVoter: boolean;
}

/** One way to run a product in a StatefulSet, and a client for it. `n` is the ordinal of a pod. */
export interface Product {
  /** Of the StatefulSet. */
  readonly name: string;
  /** The headless service. */
  readonly service: string;
  /** Of the HTTP API. */
  readonly port: number;
  /** Where the server's container has its volume. */
  readonly mountPath: string;
  /** The options that it takes besides the common ones. */
  readonly options: readonly (keyof WorkloadOptions)[];
  /** The name of the claim template. */
  claim(workload: Workload): string;
  /** Why it cannot be run here; null if it can. */
  missing(): string | null;
  manifests(workload: Workload): Manifest[] | Promise<Manifest[]>;
  /** What an operator does once after the installation. */
  initialize?(workload: Workload): Promise<void>;
  unseal?(workload: Workload, n: number): Promise<void>;
  unsealFlags?(workload: Workload): string[];

  write(workload: Workload, n: number, keys: readonly string[]): Promise<void>;
  count(workload: Workload, n: number): Promise<number>;
  members(workload: Workload, n: number): Promise<Member[]>;
  /** @throws Unless this pod is part of a quorum. */
  checkServes(workload: Workload, n: number): Promise<void>;
}
