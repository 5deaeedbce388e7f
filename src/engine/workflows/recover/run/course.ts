import type { InspectorError } from '../../../errors.ts';
import type { HostAction, RunReport, Situation } from '../../../model/run-report.ts';
import type { Replay } from '../../replay/plan.ts';
import type { HostDisk } from './disks.ts';
import type { SurveyedHost } from './survey.ts';

/** What happens on a host that can be reached. */
export interface HostCourse {
  readonly host: SurveyedHost;
  readonly action: Exclude<HostAction, 'missing'>;
  /** What was found there, in a few words. */
  readonly found: string;
}

/** The way in which a cluster is brought back to full strength. */
export interface Course {
  readonly situation: Situation;
  readonly summary: string;
  readonly hosts: readonly HostCourse[];
  readonly clusterId: string | null;
  /** The voters that the cluster had, or 0 if nothing shows that. */
  readonly voters: number;
  readonly healthyVoters: number;
  readonly source: string | null;
  /** With `restore`, the log that is applied to the snapshot. A continued run has its result in the case. */
  readonly replay?: Replay | undefined;
  readonly loss: RunReport['loss'];
  readonly risks: readonly string[];
  /** With `conflict`, what a person has to decide. */
  readonly conflict: InspectorError | null;
}

export const NO_LOSS: RunReport['loss'] = { verdict: 'none', lines: [] };

/** A course that changes nothing, with fields to be filled in. */
export const NO_COURSE = {
  clusterId: null,
  voters: 0,
  healthyVoters: 0,
  source: null,
  loss: NO_LOSS,
  risks: [],
  conflict: null,
} as const satisfies Partial<Course>;

export function hostsWith(course: Pick<Course, 'hosts'>, ...actions: readonly HostAction[]): SurveyedHost[] {
  return course.hosts.filter(({ action }) => actions.includes(action)).map(({ host }) => host);
}

export function names(hosts: readonly SurveyedHost[]): string[] {
  return hosts.map(({ name }) => name);
}

/** The host enters the cluster as a new member, after its files have been set aside. */
export function joining(host: SurveyedHost, found: string): HostCourse {
  return { host, action: host.hasFiles ? 'rejoin' : 'join', found };
}

/** Describes a host by the state of its server and, if it was read, by its disk. */
export function describeHost(host: SurveyedHost, disk?: HostDisk): string {
  const state = describeServer(host);
  if (!host.hasFiles) return `${state}, no data`;
  if (disk === undefined) return state;
  return `${state}, ${disk.fault === null ? `log to ${disk.evidence.report.lastEntry.index}` : 'data damaged'}`;
}

function describeServer({ state, view }: SurveyedHost): string {
  if (state === null) return 'stopped';
  if (view !== null) return state.isLeader ? 'leader' : 'serving';
  if (state.state === 'sealed' || state.state === 'removed') return state.state;
  if (state.state === 'empty') return 'not a member';
  return state.state === 'closed' || state.state === 'silent' ? 'not answering' : 'no leader';
}
