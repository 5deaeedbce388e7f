import type { CheckLine } from '../model/check-line.ts';
import type { KubernetesFacts } from '../model/kubernetes.ts';
import type { HostAdvice, ManualStep } from '../model/old-members.ts';
import type { Progress } from '../model/reading.ts';
import type { Keyring } from '../model/keyring.ts';
import type { StateCopy } from '../system/state-copy.ts';
import type { ReplayedLog } from './replay.ts';

export interface TargetServer {
  /** The name of its host. */
  readonly host: string;
  readonly settings: ReadonlyMap<string, string>;
  /** The IPv4 addresses of its host without loopback. Set if its peer address has to be found among them. */
  readonly hostAddresses?: readonly string[];
}

export interface RestoreRequest {
  /** The keys for verifying an encrypted snapshot. The new directory stays encrypted. */
  readonly keys?: Keyring;
  readonly file: string;
  /** What the verification of `file` has kept of its state. */
  readonly stateCopy?: StateCopy | undefined;
  /** Entries for the log of the new member, whose server applies them when it starts. */
  readonly log?: ReplayedLog | undefined;
  /** A directory that does not exist, or is empty. */
  readonly into: string;
  /** etcd: the member's name; default `default`, as etcd's own. */
  readonly name: string | undefined;
  /** Consul, Nomad and Vault: the server's id; native: the member's id. */
  readonly id: string | undefined;
  /** Set if `id` is from the server's settings. A store that never uses an id twice derives the new one from it. */
  readonly isIdConfigured?: boolean;
  /** etcd: its peer URLs; else `host:port`. */
  readonly addresses: readonly string[];
  /** etcd: 0 never raises the revision; null raises it for Kubernetes data, and where a cluster is replaced. */
  readonly bumpRevision: number | null;
  readonly revisions?: {
    /** Whether the clients of the old cluster will use the result. */
    readonly replacesCluster: boolean;
    /** The revisions that a raised one has to exceed. */
    readonly known: readonly number[];
  };
  /** etcd: gives this user this password. */
  readonly newLogin?: { readonly name: string; readonly password: string } | undefined;
  /** The server that will run on the result, if it was found on a host. */
  readonly server?: TargetServer | undefined;
  /** Without `server`, the settings of the servers whose data directory is beside `into`, by their product. */
  readonly besideSettings?: ReadonlyMap<string, TargetServer['settings']> | undefined;
  /** Without either, the settings of the server that a copy stands for. They choose only the format of its files. */
  readonly storeSettings?: TargetServer['settings'] | undefined;
  readonly overrides: readonly string[];
  readonly now: Date;
  readonly act: boolean;
  readonly progress?: Progress | undefined;
}

/** The member of the restored cluster. Ids that the operator did not give are known only after the build. */
export interface RestoredMember {
  id: string | null;
  name: string | null;
  addresses: string[];
  clusterId: string | null;
  /** Set for the embedded engine, after the build. */
  generation?: number;
}

/** How a restored cluster gets its other members back. All of it is guessed from the snapshot. */
export interface Regrowth {
  /** The other members of the cluster that the snapshot was taken from; empty if it does not name them. */
  others: { name: string; address: string | null }[];
  /** Where the restored member probably serves clients; null if that is unknown. */
  endpoint: string | null;
}

/** Further facts about a restore, for stores that have revisions or alarms. */
export interface RestoreFacts {
  /** The ids are random, so those of a preview differ from those of the result. */
  hasRandomIds?: true;
  /** The revision that the store is raised to. */
  bumpedRevision?: number;
  /** Present if the snapshot holds Kubernetes data. */
  kubernetes?: KubernetesFacts;
  /** The alarms that stay raised. */
  alarms?: string[];
}

/** How one kind of snapshot becomes a data directory. */
export interface Recipe<Built = unknown> {
  member: RestoredMember;
  readonly hostAdvice: HostAdvice;
  start: string;
  readonly notes?: string[];
  /** What has to be done after the start before it serves. */
  readonly afterStart?: ManualStep[];
  readonly regrowth?: Regrowth;
  readonly facts?: RestoreFacts;
  build(directory: string): Promise<Built>;
  check(directory: string, built: Built): CheckLine[];
}
