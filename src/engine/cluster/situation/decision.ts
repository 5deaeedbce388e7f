import type { InspectorError } from '../../errors.ts';
import type { HostAction, OldVoters, RunReport, Situation } from '../../model/run-report.ts';

/** A member whose data records a peer address that does not lead to its host. */
export interface Move {
  readonly from: string;
  /** Null if neither the settings nor the host show which address the server will use. */
  readonly to: string | null;
}

/** What happens on a host that can be reached. */
export interface HostDecision {
  readonly host: string;
  readonly action: Exclude<HostAction, 'missing'>;
  /** What was found there, in a few words. */
  readonly found: string;
  readonly move?: Move;
}

/** The way in which a cluster is brought back to full strength. */
export interface Decision {
  readonly situation: Situation;
  readonly summary: string;
  readonly hosts: readonly HostDecision[];
  readonly clusterId: string | null;
  /** Takes the place of the cluster id in `--confirm` if the data records none. */
  readonly memberId: string | null;
  /** The voters that the cluster had, or 0 if nothing shows that. */
  readonly voters: number;
  readonly healthyVoters: number;
  readonly source: string | null;
  /** The hosts whose disks were compared, if no cluster serves and the course was chosen from them. */
  readonly ranked: readonly string[] | null;
  /** With `restore`, the host whose recovery it was preferred to. */
  readonly rival: string | null;
  /** With a rebuild, the voters of the old cluster that the run neither stops nor keeps. */
  readonly oldVoters: OldVoters | null;
  readonly loss: RunReport['loss'];
  /** With `recover`, the part of `loss` that comes from the hosts' history, and that no ranking of disks shows. */
  readonly doubts: RunReport['loss'];
  readonly risks: readonly string[];
  /** With `conflict`, what a person has to decide. */
  readonly conflict: InspectorError | null;
}

export const NO_LOSS: RunReport['loss'] = { verdict: 'none', lines: [] };

export function withDoubts(loss: RunReport['loss'], doubts: Decision['doubts']): RunReport['loss'] {
  return { verdict: loss.verdict === 'none' ? doubts.verdict : loss.verdict, lines: [...loss.lines, ...doubts.lines] };
}

/** A decision that changes nothing, with fields to be filled in. */
export const NO_CHANGE = {
  clusterId: null,
  memberId: null,
  voters: 0,
  healthyVoters: 0,
  source: null,
  ranked: null,
  rival: null,
  oldVoters: null,
  loss: NO_LOSS,
  doubts: NO_LOSS,
  risks: [],
  conflict: null,
} as const satisfies Partial<Decision>;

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
