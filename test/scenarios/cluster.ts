import type { ClusterCertificates } from '../helpers/cluster-certificates.ts';

/** What the operator is about to do. Each task has credentials of its own, with no more rights than it needs. */
export type Task = 'look' | 'backup' | 'change';

/** `older` is a release from which the `current` one can be reached in one upgrade. */
export type Build = 'older' | 'current';

/** Three real servers on loopback that require client certificates and credentials. Members are numbered from 0. */
export interface ScenarioCluster {
  readonly endpoints: readonly string[];
  /** As `member list` should show them. */
  readonly names: readonly string[];
  /** The version of the current build. */
  readonly version: string;
  /** The server program of the current build. Null if the tool is the server. */
  readonly program: string | null;
  /** The variable from which the product's own client takes a token or password. */
  readonly variable: string;
  /** Whether the servers list their members only for a valid token. */
  readonly guardsMemberList: boolean;
  /** Whether a removed server joins again by itself while it runs. */
  readonly rejoins: boolean;
  /** The rule by which endpoints of another cluster are refused. */
  readonly strangerRule: 'mixed-clusters' | 'wrong-lineage';
  /** The value of `variable`, or null if the task needs no more than the certificate. */
  secret(task: Task): string | null;
  directory(at: number): string;
  /** Asks the servers, and not the tool. */
  leader(): Promise<number | null>;
  isRunning(at: number): boolean;
  pid(at: number): number | undefined;
  kill(at: number): Promise<void>;
  /** Starts the current build on the member's data, after stopping what runs there. A sealed member is unsealed. */
  restart(at: number): Promise<void>;
  /** Switches on what had to wait until every member runs the current build. */
  afterUpgrade?(): Promise<void>;
  /** Starts a member that was removed. It may end at once, or never serve. */
  startRemoved(at: number): Promise<void>;
  /** Resolves once the server says that it is sealed. Null if the product has no seal. */
  readonly seal: ((at: number) => Promise<void>) | null;
  /** Makes a running member show a certificate that has expired. */
  expire(at: number): Promise<void>;
  renew(at: number): Promise<void>;
  /** Starts another cluster that accepts the same client certificate. */
  startStranger(): Promise<{ endpoint: string; end: () => Promise<void> }>;
  end(): Promise<void>;
}

export interface ClusterMaker {
  /** Why the servers cannot be had here, or null. */
  missing(build: Build): string | null;
  start(build: Build, certificates: ClusterCertificates): Promise<ScenarioCluster>;
}

/** The validity of a certificate that ended nine days ago. */
export function expiredValidity(): { days: number; nowMs: number } {
  return { days: 1, nowMs: Date.now() - 10 * 86_400_000 };
}
