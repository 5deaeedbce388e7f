import type { BlockedVoter } from './block.ts';
import type { CheckLine } from './check-line.ts';
import type { InstallerProcedure } from './cluster-installer.ts';
import type { DraftedEdit } from './forecast.ts';
import type { ProfileLine } from './profile-line.ts';
import type { Salvage } from './salvage.ts';
import type { SourceCheck } from './source-check.ts';
import type { StateAsOf } from './state-as-of.ts';

/** What `recover run` does, from the least to the most invasive. With `conflict`, a person has to decide. */
export type Situation = 'healthy' | 'start' | 'replace' | 'recover' | 'restore' | 'conflict';

/** What happens on one host. */
export type HostAction = 'keep' | 'start' | 'recover' | 'restore' | 'rejoin' | 'join' | 'missing';

export interface HostRow {
  readonly host: string;
  /** The name of its member, if it has one. */
  readonly member: string | null;
  readonly endpoint: string | null;
  /** Where its server expects the other members. Absent if that is not known. */
  readonly peerAddress?: string | undefined;
  readonly dataDir: string | null;
  readonly version: string | null;
  /** What was found there, in a few words. */
  readonly found: string;
  readonly action: HostAction;
}

export type RunStep =
  | 'fence'
  | 'stop'
  | 'backup'
  | 'plan'
  | 'rehearse'
  | 'apply'
  | 'restore'
  | 'block'
  | 'step-down'
  | 'start'
  | 'verify'
  | 'restart-clients'
  | 'set-aside'
  | 'remove'
  | 'join'
  | 'check'
  | 'compare'
  | 'take-back';

/** One step on one host. A step that was repeated after an interruption appears once for each attempt. */
export interface RunEvent {
  readonly step: RunStep;
  readonly host: string | null;
  readonly startedAt: string;
  /** Null if it was interrupted. */
  readonly endedAt: string | null;
  readonly status: 'done' | 'skipped' | 'failed' | 'interrupted';
  readonly detail: string;
}

export interface ServerNow {
  readonly host: string;
  readonly isRunning: boolean | null;
  /** The units that were stopped together with the server, and have not been started again. */
  readonly stoppedUnits: readonly string[];
}

export interface OldVoter {
  readonly id: string;
  readonly name: string | null;
  /** Its peer addresses. Empty if the data does not record them. */
  readonly addresses: readonly string[];
}

/** The voters of the old cluster that a rebuild neither stops nor keeps. */
export interface OldVoters {
  readonly rebuild: 'recover' | 'restore';
  /** The number of all voters of the old cluster. */
  readonly formerCount: number;
  readonly voters: readonly OldVoter[];
}

/** A pod whose node is lost, or whose volume no node can reach. */
export interface MissingPod {
  readonly pod: string;
  readonly node: string | null;
  /** What Kubernetes says about it. */
  readonly reason: string;
  /** The commands that give it a new, empty volume on another node, and keep the old volume. */
  readonly commands: readonly string[];
}

/** Writes on a host that the cluster does not get, or is not proven to have. */
export interface GivenUpWrites {
  readonly host: string;
  /** Null if the histories could not be compared. `count` is null if some of the entries are no longer in the log. */
  readonly entries: {
    readonly from: number;
    readonly to: number;
    readonly count: number | null;
    readonly isCommitted: boolean;
  } | null;
  /** Whether they have been copied or set aside yet. */
  readonly isKept: boolean;
  /** Where they are now, as `inspect` and `kv restore` take it. */
  readonly place: string;
  readonly listCommand: string | null;
}

/** What the operator has asked of a repository, by the names of the flags. */
export interface RestoreTarget {
  readonly before?: string;
  readonly until?: number;
  readonly timeline?: number;
}

/** A snapshot as it is stored, which may be encrypted. */
export interface StoredBackup {
  readonly path: string;
  readonly bytes: number;
  readonly sha256: string;
  readonly takenAt: string | null;
}

export interface RestoredBackup extends StoredBackup {
  readonly asOf: StateAsOf;
  /** How many entries of the log were replayed on the snapshot. */
  readonly replayed: number;
  /** Null if the product does not tell it. */
  readonly keys: number | null;
}

/** The answer of `recover run`. After a change, the case keeps it in `run.json`. All times are ISO 8601. */
export interface RunReport {
  /** `partial` means that the cluster does not have all its voters yet, or that `sourceCheck` is set. */
  readonly state: 'preview' | 'done' | 'partial' | 'undone';
  /** Whether this command has changed anything. It is set with `--execute`. */
  readonly changed?: boolean;
  /** Set if the cluster is now on other hosts than its profile names. */
  readonly profile?: ProfileLine;
  readonly situation: Situation;
  /** The reason for the situation, as one sentence. */
  readonly summary: string;
  /** The word for `--confirm`. */
  readonly confirm: string;
  readonly product: string;
  /** Set if the servers run a fork of the product, such as `openbao`. */
  readonly fork?: string | undefined;
  readonly clusterId: string | null;
  /** The host or the snapshot whose data is kept, in the situations `recover` and `restore`. */
  readonly source: string | null;
  /** With `--before` or `--until`, the state that the cluster goes back to. */
  readonly rewind?: StateAsOf;
  /** In the situation `restore`, once the new data is built: what it holds, and the checks of that. */
  readonly restored?: RestoredBackup & { readonly checks: readonly CheckLine[] };
  /** What may be lost, as sentences. `verdict` is `none` only if that is proven. */
  readonly loss: { readonly verdict: 'none' | 'possible' | 'certain'; readonly lines: readonly string[] };
  /** Set if the data of the source is damaged, with what is saved of it. */
  readonly salvage?: Salvage;
  /** Set if the cluster serves values that differ from the source's log, or that could not be compared with it. */
  readonly sourceCheck?: SourceCheck;
  /** In a preview, a sentence that says why an unfinished run still has to compare the source's values. */
  readonly owedCheck?: string | undefined;
  /** Set if the run removes the cut and the record of an unfinished restore drill. */
  readonly clearsDrill?: true;
  /** Set if `--salvage` would allow a result that may lack records. */
  readonly offersSalvage?: true;
  readonly givenUp?: readonly GivenUpWrites[];
  /** What else the operator should know before confirming, as sentences. */
  readonly risks: readonly string[];
  /** `warning` is the part of `risks` that is about them. The reports of older releases lack the optional fields. */
  readonly oldVoters?: (OldVoters & { readonly warning: readonly string[]; readonly mayBePods?: true }) | null;
  /** The old voters that this run adds to those which the members block or remember. */
  readonly blocks?: readonly BlockedVoter[];
  /** The hosts of members on which the run corrects the block of old voters. Absent if there are none. */
  readonly unevenBlocks?: readonly string[];
  /** The part of `risks` that the operator has to do after the run. */
  readonly followUps?: readonly string[] | undefined;
  /** Set if the only member that is down has no host, and can be removed instead of replaced. */
  readonly extraMember?: string | undefined;
  /** Set if pods cannot be reached. */
  readonly missingPods?: readonly MissingPod[] | undefined;
  /** What has to be corrected before anything is changed. */
  readonly obstacles?: readonly { readonly message: string; readonly hint: string }[];
  /** The settings files that the run is going to change. */
  readonly edits?: readonly DraftedEdit[];
  /** Set if an installer owns the cluster, with the steps that the operator takes instead of this tool. */
  readonly installer?: InstallerProcedure;
  /** Set if the case on this machine holds stored values of the cluster. */
  readonly storedValues?: { readonly sentence: string; readonly removeCommand: string } | null;
  /** After a step has failed, whether each server runs. Null if its host did not say. */
  readonly serversNow?: readonly ServerNow[] | undefined;
  readonly hosts: readonly HostRow[];
  readonly caseDir: string;
  /** The plan in the case, in the situation `recover`. */
  readonly planFile: string | null;
  /** Who confirmed it. Empty in a preview. */
  readonly operators: readonly string[];
  readonly events: readonly RunEvent[];
  /** When the first run of this incident began. */
  readonly startedAt: string;
  /** When the cluster was first seen to serve again. */
  readonly servingAt: string | null;
  readonly fullStrengthAt: string | null;
  readonly voters: { readonly healthy: number; readonly wanted: number };
}
