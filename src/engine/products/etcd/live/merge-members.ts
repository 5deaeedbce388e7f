import type { Member, StatusResponse } from '../generated/raft_inspector/etcd/v3/etcd.ts';
import {
  type LiveMember,
  type MemberList,
  nameOf,
  toleranceOf,
  type LeaderView,
  type AlarmKind,
} from '../../../live/member-list.ts';
import { toHexId } from './methods.ts';

/** The status that one member reported. */
export type EtcdStatus = Readonly<ReturnType<typeof toEtcdStatus>>;

/** A member as the cluster lists it. */
export interface EtcdMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export function toEtcdMember({ id, name, peerUrls, clientUrls, isLearner }: Member): EtcdMember {
  return { id: toHexId(id), name, peerUrls, clientUrls, isLearner };
}

export function toEtcdStatus(response: StatusResponse, endpoint: string) {
  return {
    memberId: toHexId(response.header?.memberId ?? '0'),
    clusterId: toHexId(response.header?.clusterId ?? '0'),
    endpoint,
    leader: response.leader === '0' ? null : toHexId(response.leader),
    term: Math.max(response.raftTerm, response.header?.raftTerm ?? 0),
    commitIndex: response.raftIndex,
    /** Null before 3.4, which does not report it. */
    appliedIndex: response.raftAppliedIndex === 0 ? null : response.raftAppliedIndex,
    version: response.version,
    revision: response.header?.revision ?? 0,
    isLearner: response.isLearner,
    errors: response.errors,
    quotaBytes: response.dbSizeQuota === 0 ? null : response.dbSizeQuota,
    dbBytes: response.dbSize,
    usedBytes: response.dbSizeInUse,
  };
}

/**
 * Finds the leader of the highest term that any member reported. A member's own word on whether it leads outweighs that
 * of the others.
 */
export function findLeader(statuses: readonly EtcdStatus[]): LeaderView {
  const term = Math.max(0, ...statuses.map((status) => status.term));
  const present = statuses.filter((status) => status.term === term);
  const named =
    present.find((status) => status.leader === status.memberId)?.leader ??
    present.find((status) => status.leader !== null)?.leader ??
    null;
  const denies = named !== null && present.some((status) => status.memberId === named && status.leader !== named);
  return { leader: denies ? null : named, term, since: null };
}

/**
 * Combines the member list with the status of each member. etcd does not report match indexes, so the applied index of
 * each member is used instead.
 */
export function mergeMembers(members: readonly EtcdMember[], statuses: readonly EtcdStatus[]): MemberList {
  const { leader, term } = findLeader(statuses);
  const commitIndex =
    statuses.find((status) => status.memberId === leader)?.commitIndex ??
    Math.max(0, ...statuses.map((status) => status.commitIndex));
  const displayName = (id: string): string => nameOf({ members }, id);
  const live = members.map((member) => {
    const own = statuses.find((status) => status.memberId === member.id) ?? null;
    return toLiveMember(member, own, leader, commitIndex, displayName);
  });
  const { quorum, failuresTolerated } = toleranceOf(live);
  const alarms = parseAlarms(statuses, displayName);
  return {
    ...(alarms.size === 0 ? {} : { alarms: [...alarms.keys()], alarmKinds: [...alarms.values()] }),
    clusterId: statuses[0]?.clusterId ?? '',
    leader,
    term,
    commitIndex,
    members: live,
    pendingChange: null,
    configurationIndex: 0,
    removedIds: [],
    quorum,
    failuresTolerated,
  };
}

const ALARMS: Readonly<Record<string, { kind: AlarmKind; words: string }>> = {
  NOSPACE: { kind: 'no-space', words: 'no space left' },
  CORRUPT: { kind: 'corrupt', words: 'corrupt data' },
};

/**
 * Every member's status lists the alarms, as in `memberID:10276657743932975437 alarm:NOSPACE `. An alarm without a
 * member, such as `alarm:CORRUPT `, comes from the comparison of all members' data.
 */
function parseAlarms(statuses: readonly EtcdStatus[], displayName: (id: string) => string): Map<string, AlarmKind> {
  const raised = statuses.flatMap(({ errors }) => errors.flatMap((text) => [...text.matchAll(ALARM)]));
  return new Map(
    raised.map(([, id, alarm = '']) => {
      const { kind, words } = ALARMS[alarm] ?? { kind: 'other', words: alarm };
      return [id === undefined ? words : `${words}, raised by ${displayName(toHexId(id))}`, kind];
    }),
  );
}

const ALARM = /(?:memberID:(\d+)\s+)?alarm:([A-Z]+)/g;

function toLiveMember(
  member: EtcdMember,
  own: EtcdStatus | null,
  leader: string | null,
  commitIndex: number,
  displayName: (id: string) => string,
): LiveMember {
  const isLeader = member.id === leader;
  const matchIndex = own === null ? null : isLeader ? commitIndex : (own.appliedIndex ?? own.commitIndex);
  const isNew = own === null && member.name === '' && member.clientUrls.length === 0;
  const problem = isNew
    ? 'it was added and has not been started yet'
    : describeProblem(member, own, leader, displayName);
  return {
    id: member.id,
    name: member.name === '' ? member.id : member.name,
    addresses: member.peerUrls,
    role: member.isLearner ? 'learner' : 'voter',
    isLeader,
    matchIndex,
    lag: matchIndex === null ? null : Math.max(0, commitIndex - matchIndex),
    version: own?.version ?? null,
    healthy: problem === null,
    lastContactMs: isLeader ? 0 : null,
    problem,
    ...(member.clientUrls.length === 0 ? {} : { clientUrls: member.clientUrls }),
    ...(isNew ? { hasStarted: false } : {}),
  };
}

function describeProblem(
  member: EtcdMember,
  own: EtcdStatus | null,
  leader: string | null,
  displayName: (id: string) => string,
): string | null {
  if (own === null) return `it does not answer at ${member.clientUrls.join(', ')}`;
  if (leader === null || own.leader === leader) return null;
  if (own.leader === null) return 'it sees no leader, though others do';
  return `it follows ${displayName(own.leader)}, not ${displayName(leader)}`;
}
