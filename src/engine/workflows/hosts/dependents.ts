import type { HostServer } from './find-server.ts';

/** Programs on a host that cache the cluster's data, and must be restarted after that data has gone back in time. */
export interface Dependents {
  /** Such as `kube-apiserver`. Empty if the host has none that can be restarted from here. */
  readonly names: readonly string[];
  /** Resolves once new processes run. An interrupted call can be repeated, and never leaves them stopped then. */
  restart(): Promise<void>;
}

export declare function findDependents(server: HostServer): Promise<Dependents>;
