import type { LogIndex, LogPosition, MemberId, Term } from '../raft/core/types.ts';
import { canonicalDigest, type DoubtSummary } from './evidence.ts';
import { isRecord } from './is-record.ts';
import type { KubernetesFacts } from './kubernetes.ts';
import { nameOf, type StoreName } from './member-report.ts';
import type { LossReport, RankedMember } from './pick-report.ts';

export const PLAN_FORMAT = 'raft-inspector/plan';
export const PLAN_VERSION = 1;

/**
 * How a cluster of one is made of a directory: `native` writes a new lineage; `etcd-append` adds configuration changes
 * to the WAL, `etcd-rebuild` makes WAL and snapshot anew around the database; `peers-json` leaves it to the server's
 * own recovery file; `raft-append` writes a configuration entry, `raft-snapshot` a snapshot with the new configuration
 * (hashicorp/raft without peers.json). `raft-addresses` makes no cluster of one: all voters stay, and their addresses
 * change.
 */
export type TargetKind =
  | 'native'
  | 'etcd-append'
  | 'etcd-rebuild'
  | 'peers-json'
  | 'raft-append'
  | 'raft-snapshot'
  | 'raft-addresses';

/** A member as configurations name it. */
export interface PlannedMember {
  id: MemberId;
  name: string | null;
  addresses: string[];
  role: 'voter' | 'learner';
}

/** A file of the source as the plan saw it. `path` lies below the data directory, with `/`. */
export interface FileFingerprint {
  path: string;
  bytes: number;
  sha256: string;
}

/** What a change does to one file, in lines for people: `+` added, `-` gone, `~` changed, blank for the rest. */
export interface FileChange {
  path: string;
  kind: 'create' | 'replace' | 'remove';
  /** Sizes in bytes; null where there is no file, or where it is known only when built. */
  bytesBefore: number | null;
  bytesAfter: number | null;
  lines: string[];
}

/**
 * How the result takes the place of the original. `files`: the changed files are renamed over, in the order of
 * `changes`; after each rename the directory is one a server may start from. `directory`: the files of that
 * directory only work together, so the server is kept from starting until all of them are swapped.
 */
export type Swap =
  | { kind: 'files' }
  | { kind: 'directory'; /** Below the data directory; empty for the data directory itself. */ path: string };

/**
 * A step as the contract lists it. `before` and `after` hold what the kind of step has to say, for people and for diff.
 */
export interface PlanStep {
  id: string;
  kind: 'backup' | 'build' | 'check' | 'swap';
  target: string;
  before: Record<string, unknown> | null;
  after: Record<string, unknown> | null;
}

/** Something outside this directory that has to be kept from coming back. */
export interface Fence {
  member: string;
  id: MemberId | null;
  addresses: string[];
  /** What to do, one sentence. */
  action: string;
}

/** How the cluster grows back: what a joining member is started with. */
export interface Join {
  member: string;
  /** By which the others reach it. Absent: not known, or the plan is of an earlier version. */
  address?: string;
  /** Settings, one a line, as the server's own configuration or command line spells them. */
  settings: string[];
}

/** A rule the operator lifted. */
export interface OverrideRecord {
  rule: string;
  at: string;
  by: string;
}

/** What verify expects of the running result. */
export interface PlannedOutcome {
  clusterId: string | null;
  memberId: MemberId | null;
  generation: number | null;
  voters: MemberId[];
  /** Last entry the plan writes or keeps, and the commit index it leaves. */
  lastEntry: LogPosition;
  commitIndex: LogIndex | null;
  /** Terms of the running result are above this one. */
  termAbove: Term;
  revision: number | null;
  stateHash: number | string | null;
  /**
   * How far history was removed when `stateHash` was taken, -1 for not at all: a hash leaves out what is removed.
   * Absent: not known.
   */
  compactRevision?: number;
}

/**
 * The same change for the disk of another voter, where every voter keeps its data: a plan of one disk but for what it
 * shares with the others. `planForCopy` makes that plan of it.
 */
export interface PlannedCopy {
  /** Label of the disk. */
  label: string;
  serverId: MemberId;
  /** As in the plan. */
  dataDir: string | null;
  target: TargetKind;
  keepTo: LogIndex;
  files: FileFingerprint[];
  scope?: string[];
  steps: PlanStep[];
  changes: FileChange[];
  swap: Swap;
  parameters: Record<string, unknown>;
  outcome: PlannedOutcome;
}

/** A recovery, decided: a file a person can review, bound by its digest. */
export interface RecoveryPlan {
  format: typeof PLAN_FORMAT;
  version: typeof PLAN_VERSION;
  /** UUID; its first six characters name it on screens. */
  planId: string;
  /** RFC 3339, UTC. */
  createdAt: string;
  /** Version of the tool that wrote it. */
  tool: string;
  /** Who made it, and with that accepted what it says of loss: `user@host`. */
  madeBy?: string;
  cluster: { clusterId: string | null; members: PlannedMember[] };
  store: StoreName;
  /** What runs on the store, as far as its layout tells: `etcd`, `consul`, `nomad`, `vault`, `rqlite`, ... */
  product: string | null;
  target: TargetKind;
  evidence: { label: string; digest: string }[];
  /** Label of the source. */
  source: string;
  /** Absolute. An archive or evidence has none: then the plan is applied with `--data` or `--into`. */
  dataDir: string | null;
  files: FileFingerprint[];
  /**
   * What the plan is about where the directory holds more than the member: files and directories below `dataDir`. The
   * rest is neither compared nor backed up nor exchanged. Absent: all of it.
   */
  scope?: string[];
  why: {
    loss: LossReport;
    ranking: RankedMember[];
    quorum: { voters: number; quorum: number; surveyed: number; needed: number };
  };
  /** What the operator stated, as recorded: the flags, repeated as words. */
  facts: string[];
  inDoubt: 'keep' | 'drop';
  doubt: DoubtSummary | null;
  keepTo: LogIndex;
  /**
   * Null: the cluster keeps its id. Native clusters keep theirs and get a new generation unless a new one is asked for.
   */
  newClusterId: string | null;
  /** Names or ids of the members that do not come back. */
  dead: string[];
  targetMembers: number;
  steps: PlanStep[];
  changes: FileChange[];
  swap: Swap;
  /** The further disks that are changed as the source is; absent where the source becomes a cluster of one. */
  copies?: PlannedCopy[];
  /**
   * All that building needs besides the source's files: with it a build is repeatable. Read by the target that wrote
   * it.
   */
  parameters: Record<string, unknown>;
  outcome: PlannedOutcome;
  fences: Fence[];
  joins: Join[];
  /** Commands of the operator's own that verify runs. */
  checks: string[];
  rollback: { command: string; until: string };
  overrides: OverrideRecord[];
  /** What else a reviewer should know, one sentence each. */
  notes: string[];
  /** Present if the store holds Kubernetes data. */
  kubernetes?: KubernetesFacts;
  /** The alarms that stay raised in the result (etcd); absent if there are none. */
  alarms?: string[];
  /** How to reach the running result; paths only, never a secret. */
  connection: { endpoints: string[]; cacert: string | null; cert: string | null; key: string | null } | null;
  /** How large the server's database may become, where its own configuration was named and says so (etcd). */
  quotaBytes?: number;
  /** SHA-256 over the canonical form of everything else. */
  digest: string;
}

/** The short name of a plan on screens and in paths. */
export function shortPlanId(plan: { readonly planId: string }): string {
  return plan.planId.slice(0, 6);
}

/** How the server is started on the result: the first line says how, the others why and what else. */
export function startHints({ steps }: Pick<RecoveryPlan, 'steps'>): string[] {
  const start = steps.find((step) => step.kind === 'swap')?.after?.['start'];
  return Array.isArray(start) ? start.filter((hint) => typeof hint === 'string') : [];
}

/** The revision that the plan raises the store to; null if it does not raise it. */
export function bumpedRevision({ parameters }: Pick<RecoveryPlan, 'parameters'>): number | null {
  const bump = parameters['bump'];
  return isRecord(bump) && typeof bump['revision'] === 'number' ? bump['revision'] : null;
}

/** What operators call a member that a plan names by its name or id. */
export function calledIn({ cluster }: Pick<RecoveryPlan, 'cluster'>): (member: string) => string {
  return (member) => nameOf(member, cluster.members);
}

/** Whether every voter stays, and only its address changes: no member becomes a cluster of one. */
export function keepsVoters({ target }: Pick<RecoveryPlan, 'target'>): boolean {
  return target === 'raft-addresses';
}

/** Where a server of a product with an HTTP API takes its operators, on its own host, as it is installed. */
const OWN_API: Readonly<Record<string, string>> = {
  consul: 'http://127.0.0.1:8500',
  nomad: 'http://127.0.0.1:4646',
  vault: 'https://127.0.0.1:8200',
};

/** The kind of cluster that such a plan makes, as `--cluster-kind` has it; null where this tool cannot query it. */
export function liveKind({ store, product }: Pick<RecoveryPlan, 'store' | 'product'>) {
  if (store === 'native' || store === 'etcd') return store;
  return product === 'consul' || product === 'nomad' || product === 'vault' ? product : null;
}

/** Why no rehearsal of this plan starts a server, on any host; null: it does where the program is there. */
export function whyRehearsedOffline(plan: RecoveryPlan): string | null {
  const { length } = plan.outcome.voters;
  if (keepsVoters(plan) && length > 1)
    return `a single copy cannot elect a leader, and the plan keeps all ${length} voters`;
  if (plan.store === 'native' || plan.store === 'etcd' || plan.product === 'consul') return null;
  return `a rehearsal with a server is not supported for ${plan.product ?? plan.store} yet`;
}

/** Whether this tool can query the running cluster of such a plan. */
export function canBeAsked(plan: Pick<RecoveryPlan, 'store' | 'product'>): boolean {
  return liveKind(plan) !== null;
}

/** Where the recovered server is asked when nothing says otherwise: on the host that holds its data. */
export function ownApi({ product }: Pick<RecoveryPlan, 'product'>): string | null {
  return OWN_API[product ?? ''] ?? null;
}

/** What shows the members of a running cluster that this tool cannot query. */
export function ownTools({ product }: Pick<RecoveryPlan, 'product'>): string {
  return `the tools of ${product ?? 'the program'}`;
}

/** Seals a plan with its digest. */
export function sealPlan(body: Omit<RecoveryPlan, 'digest'>): RecoveryPlan {
  return { ...body, digest: canonicalDigest(body) };
}
