import type { InspectorError } from '../../errors.ts';
import type { HostAction, OldVoters, RunReport, Situation } from '../../model/run-report.ts';
import type { Salvage } from '../../model/salvage.ts';
import type { Health, Loss, WritesAtRisk } from '../verdicts.ts';
import type { LostMember } from './lost-members.ts';

/** A member whose data records a peer address that does not lead to its host. */
export interface Move {
  readonly from: string;
  /** Null if neither the settings nor the host show which address the server will use. */
  readonly to: string | null;
}

/** What happens on a host that can be reached. */
export interface HostDecision {
  readonly host: string;
  readonly action: Exclude<HostAction, 'missing' | 'wait'>;
  /** What was found there, in a few words. */
  readonly found: string;
  readonly move?: Move;
  /** Set if a cluster serves without this host, and its disk was read. */
  readonly relation?: DiskRelation;
  /** Set if it is started only once the others have a leader. */
  readonly startsLast?: true;
  /** Set with `start` if its server runs and answers, so that it is only waited for. */
  readonly isRunning?: true;
  /** Set if its server is stopped at once, instead of when its turn to join comes. */
  readonly stopsFirst?: true;
}

/**
 * How a disk relates to the cluster that serves. Only a `member` can be started on it.
 * - `copy`: the member that it belongs to is on another host.
 * - `forked`: it has left the history of the cluster.
 * - `foreign`: it is of another cluster.
 */
export type DiskRelation = 'member' | 'blank' | 'damaged' | 'removed' | 'copy' | 'forked' | 'foreign';

/** What a conflict is about, and the hosts that it concerns. */
export interface Dispute {
  readonly about: 'clusters' | 'histories' | 'states' | 'election' | 'loss' | 'scale' | 'nodes';
  readonly hosts: readonly string[];
}

/** The way in which a cluster is brought back to full strength, before the writes on each host are accounted for. */
export interface Draft {
  readonly situation: Situation;
  readonly summary: string;
  readonly hosts: readonly HostDecision[];
  readonly clusterId: string | null;
  /** Takes the place of the cluster id in `--confirm` if the data records none. */
  readonly memberId: string | null;
  /** The voters that the cluster had, or 0 if nothing shows that. */
  readonly voters: number;
  /** Null unless a cluster serves and is kept. */
  readonly health: Health | null;
  readonly source: string | null;
  /** The hosts whose disks were compared, if no cluster serves and the course was chosen from them. */
  readonly ranked: readonly string[] | null;
  /** With `restore`, the host whose recovery it was preferred to. */
  readonly rival: string | null;
  /** With a rebuild, the voters of the old cluster that the run neither stops nor keeps. */
  readonly oldVoters: OldVoters | null;
  /** The hosts whose history may be the one that survives, the most likely first. Empty if a backup is restored. */
  readonly survivors: readonly string[];
  /** With `recover`, set if the source gets a new log that begins with a snapshot of its database. */
  readonly renewsLog: boolean;
  /** Set if the source is a learner or a removed member, because no voter's data is left. */
  readonly admitsNonVoters?: true;
  /** With `recover`, set if the data of the source is damaged. */
  readonly salvage?: Salvage;
  /** Set if `--salvage` would allow a partial result. */
  readonly offersSalvage?: true;
  /** The members that are down and have no host, if there is nothing else to do. */
  readonly lostMembers?: readonly LostMember[];
  /** Those of them that are better removed than kept. */
  readonly extraMembers?: readonly string[];
  /** What a rebuild may lose. */
  readonly rebuildLoss: RunReport['loss'] | null;
  /** With `recover`, the parts of the loss that no ranking of disks shows. */
  readonly doubts: readonly RunReport['loss'][];
  readonly risks: readonly string[];
  /** With `conflict`, what a person has to decide. */
  readonly conflict: InspectorError | null;
  /** Set if the conflict is in the cluster, and not in the operator's flags. */
  readonly dispute: Dispute | null;
}

export interface Decision extends Draft {
  readonly loss: Loss;
  readonly atRisk: readonly WritesAtRisk[];
}

/** A decision that changes nothing, with fields to be filled in. */
export const NO_CHANGE = {
  clusterId: null,
  memberId: null,
  voters: 0,
  health: null,
  source: null,
  ranked: null,
  rival: null,
  oldVoters: null,
  survivors: [],
  renewsLog: false,
  rebuildLoss: null,
  doubts: [],
  dispute: null,
  risks: [],
  conflict: null,
} as const satisfies Partial<Draft>;

export function names(hosts: readonly { readonly name: string }[]): string[] {
  return hosts.map(({ name }) => name);
}

/** The hosts on which one of these actions is taken. */
export function hostsWith<Host>(
  course: { readonly hosts: readonly { readonly host: Host; readonly action: HostAction }[] },
  ...actions: readonly HostAction[]
): Host[] {
  return course.hosts.filter(({ action }) => actions.includes(action)).map(({ host }) => host);
}
