import { type MemberList, memberOf, nameOf, toleranceOf } from '../../live/member-list.ts';
import type { ForecastReport } from '../../operations/steps/forecasts.ts';
import type { StoppedServer } from '../../operations/restart/stopped-servers.ts';
import { listAbsent } from './absent-members.ts';
import { isAllWell } from './waits.ts';
import {
  attemptOf,
  findFault,
  isUnfinished,
  isUpgraded,
  listRemaining,
  restartRecord,
  snapshotOf,
  type UpgradeEvent,
} from './upgrade-journal.ts';
import { asPlannedMembers, type UpgradePlan, type UpgradeSnapshot } from './upgrade-plan.ts';
import { judgeWayBack } from './version-rules.ts';

export interface UpgradedMember {
  readonly name: string;
  /** The member's version when the upgrade was planned, and the target version. */
  readonly from: string | null;
  readonly to: string;
  /** The member's current version, or null if it does not answer. */
  readonly version: string | null;
  /** The longest time that the cluster did not answer during its restart, or null if that was not measured. */
  readonly gapMs: number | null;
  readonly isDone: boolean;
  /** Set if it is done, but nothing showed that its process is a new one. */
  readonly isUnverified?: true;
  /** Set if it has gone wrong after its restart, and is restarted again before any other member. */
  readonly fault?: NonNullable<UpgradeEvent['cause']>;
  /** Set if it is down, and a rollback goes on without it. */
  readonly isLeftOut?: true;
  /** Whether it is restarted next. */
  readonly isNext: boolean;
  /** False if it left the cluster or was removed after the plan was made. */
  readonly isMember: boolean;
}

/** The state of an upgrade. It is read from the cluster, and the journal only adds what the cluster cannot show. */
export interface UpgradeReport {
  /** `unverified`: no member is left to do, but a restart was not observed, or something does not answer. */
  readonly state: 'preview' | 'done' | 'unverified' | 'partial' | 'aborted' | 'running';
  /** Whether this command changed anything. It is set with `--execute`. */
  readonly changed?: boolean;
  readonly members: readonly UpgradedMember[];
  readonly longestGapMs: number | null;
  /** When the last member was done. Absent while one is left, and if that is not recorded. */
  readonly finishedAt?: string;
  /** The snapshot from before the upgrade, if one was given or taken. */
  readonly snapshot?: UpgradeSnapshot;
  readonly wayBack: string;
  /** A sentence that says whether the upgrade can be paused now. */
  readonly safeToStop: string;
  readonly isSafeToStop: boolean;
  /** What `upgrade run` found before it stopped a member, or in its preview. */
  readonly forecast?: ForecastReport;
  /** After a run has failed, the members that were not seen to run, and whether the same command starts them. */
  readonly stopped?: readonly (StoppedServer & { readonly isStartedByRun: boolean })[];
}

export function upgradeReport(
  plan: UpgradePlan,
  listed: MemberList,
  events: readonly UpgradeEvent[],
  state?: UpgradeReport['state'],
): UpgradeReport {
  const list = asPlannedMembers(plan, listed);
  const [next] = listRemaining(plan, list, events);
  const hasVersion = (id: string): boolean =>
    list.members.some((each) => each.id === id && isUpgraded(plan, each, events));
  // Its soak and its checks may be still to come.
  const isInTurn = (id: string): boolean =>
    isUnfinished({ id }, events) && attemptOf(id, events).some(({ event }) => event === 'restart');
  const members = plan.members.map((planned): UpgradedMember => {
    const member = list.members.find(({ id }) => id === planned.id);
    const ended = restartRecord(planned.id, events);
    const fault = findFault(planned.id, events)?.cause;
    const absence = listAbsent(plan, list).find(({ id }) => id === planned.id)?.reason;
    return {
      name: member === undefined ? planned.name : nameOf(list, member.id),
      from: planned.version,
      to: plan.to,
      version: member?.version ?? null,
      gapMs: ended?.gapMs ?? null,
      isDone: absence === undefined ? hasVersion(planned.id) && !isInTurn(planned.id) : absence !== 'due',
      ...(absence !== undefined && { isLeftOut: true }),
      ...(fault !== undefined && { fault }),
      ...(ended !== undefined && ended.isObserved !== true && { isUnverified: true }),
      isNext: planned.id === next?.id,
      isMember: member !== undefined,
    };
  });
  const done = members.filter(({ isDone }) => isDone).length;
  const switched = plan.members.filter(({ id }) => hasVersion(id)).length;
  const gaps = members.flatMap(({ gapMs }) => gapMs ?? []);
  const isBegun = events.some(({ event }) => event === 'restart');
  const isAborted = events.findLast(({ event }) => event === 'aborted' || event === 'run')?.event === 'aborted';
  const isVerified = members.every(({ isUnverified }) => isUnverified !== true) && isAllWell(list, plan);
  const end = isVerified ? 'done' : 'unverified';
  const finishedAt = done === members.length ? events.findLast(({ event }) => event === 'upgraded')?.at : undefined;
  const snapshot = snapshotOf(plan, events);
  return {
    state:
      state ??
      (isAborted
        ? 'aborted'
        : done === members.length
          ? end
          : (done === 0 || plan.only !== undefined) && !isBegun
            ? 'preview'
            : 'partial'),
    members,
    longestGapMs: gaps.length === 0 ? null : Math.max(...gaps),
    ...(finishedAt !== undefined && { finishedAt }),
    ...(snapshot !== null && { snapshot }),
    wayBack: judgeWayBack(plan.kind, plan.from, plan.to, switched, members.length).explanation,
    ...judgeStopping(list, plan),
  };
}

export function isOver({ state }: UpgradeReport): boolean {
  return state === 'done' || state === 'unverified';
}

function judgeStopping(list: MemberList, { members }: UpgradePlan): Pick<UpgradeReport, 'safeToStop' | 'isSafeToStop'> {
  const unsafe = (why: string) => ({ safeToStop: `no: ${why}`, isSafeToStop: false });
  const gone = members.find(({ id }) => memberOf(list, id) === undefined);
  if (gone !== undefined) return unsafe(`${gone.name} is not a member now`);
  const down = list.members.filter(({ healthy }) => !healthy).map(({ id }) => nameOf(list, id));
  if (down.length > 0) return unsafe(`${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} down`);
  const { failuresTolerated } = toleranceOf(list.members);
  const margin = failuresTolerated === 0 ? 'no member may fail' : `${failuresTolerated} may fail`;
  const safeToStop =
    new Set(list.members.flatMap(({ version }) => version ?? [])).size < 2
      ? `safe, ${margin}`
      : `safe for some hours, ${margin}; mixed versions are only meant for the duration of an upgrade`;
  return { safeToStop, isSafeToStop: true };
}
