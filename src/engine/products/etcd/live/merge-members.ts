import type { Member, StatusResponse } from '../../../raft/adapters/generated/raft_inspector/etcd/v3/etcd.ts';
import {
  type LiveMember,
  type MemberList,
  nameOf,
  toleranceOf,
  type LeaderView,
  type AlarmKind,
} from '../../../live/member-list.ts';
import { toHexId } from './methods.ts';

/** What one member said of itself. */
export interface EtcdStatus {
  readonly memberId: string;
  readonly clusterId: string;
  /** Where it answered. */
  readonly endpoint: string;
  readonly leader: string | null;
  readonly term: number;
  readonly commitIndex: number;
  /** Null before 3.4, which does not tell. */
  readonly appliedIndex: number | null;
  readonly version: string;
  readonly revision: number;
  readonly isLearner: boolean;
  readonly errors: readonly string[];
  readonly quotaBytes: number | null;
  readonly dbBytes: number;
  readonly usedBytes: number;
}

/** A member as the cluster lists it. */
export interface EtcdMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export function toEtcdMember(member: Member): EtcdMember {
  return {
    id: toHexId(member.id),
    name: member.name,
    peerUrls: member.peerUrls,
    clientUrls: member.clientUrls,
    isLearner: member.isLearner,
  };
}

export function toEtcdStatus(said: StatusResponse, endpoint: string): EtcdStatus {
  return {
    memberId: toHexId(said.header?.memberId ?? '0'),
    clusterId: toHexId(said.header?.clusterId ?? '0'),
    endpoint,
    leader: said.leader === '0' ? null : toHexId(said.leader),
    term: Math.max(said.raftTerm, said.header?.raftTerm ?? 0),
    commitIndex: said.raftIndex,
    appliedIndex: said.raftAppliedIndex === 0 ? null : said.raftAppliedIndex,
    version: said.version,
    revision: said.header?.revision ?? 0,
    isLearner: said.isLearner,
    errors: said.errors,
    quotaBytes: said.dbSizeQuota === 0 ? null : said.dbSizeQuota,
    dbBytes: said.dbSize,
    usedBytes: said.dbSizeInUse,
  };
}

/**
 * Who leads, by the highest term that any member reported. A member that names itself is believed; one that denies it
 * is none.
 */
export function leaderOf(statuses: readonly EtcdStatus[]): LeaderView {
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
 * The members as the cluster lists them and as each says of itself, as one list. etcd does not tell how far a leader
 * knows its followers to be: what a member has applied stands for it.
 */
export function mergeMembers(members: readonly EtcdMember[], statuses: readonly EtcdStatus[]): MemberList {
  const { leader, term } = leaderOf(statuses);
  const commitIndex =
    statuses.find((status) => status.memberId === leader)?.commitIndex ??
    Math.max(0, ...statuses.map((status) => status.commitIndex));
  const live = members.map((member) =>
    toLiveMember(member, statuses.find((other) => other.memberId === member.id) ?? null, leader, commitIndex, (id) =>
      nameOf({ members }, id),
    ),
  );
  const { quorum, failuresTolerated } = toleranceOf(live);
  const alarms = alarmsIn(statuses, (id) => nameOf({ members }, id));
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
 * etcd writes them into the answer of every member: `memberID:10276657743932975437 alarm:NOSPACE `. Without a member
 * it was the comparison of all that found different data: `alarm:CORRUPT `.
 */
function alarmsIn(statuses: readonly EtcdStatus[], calledBy: (id: string) => string): Map<string, AlarmKind> {
  const raised = statuses.flatMap(({ errors }) => errors.flatMap((text) => [...text.matchAll(ALARM)]));
  return new Map(
    raised.map(([, id, alarm = '']) => {
      const { kind, words } = ALARMS[alarm] ?? { kind: 'other', words: alarm };
      return [id === undefined ? words : `${words}, raised by ${calledBy(toHexId(id))}`, kind];
    }),
  );
}

const ALARM = /(?:memberID:(\d+)\s+)?alarm:([A-Z]+)/g;

function toLiveMember(
  member: EtcdMember,
  own: EtcdStatus | null,
  leader: string | null,
  commitIndex: number,
  calledBy: (id: string) => string,
): LiveMember {
  const isLeader = member.id === leader;
  const matchIndex = own === null ? null : isLeader ? commitIndex : (own.appliedIndex ?? own.commitIndex);
  const isNew = own === null && member.name === '' && member.clientUrls.length === 0;
  const problem = isNew ? 'it was added and has not been started yet' : problemOf(member, own, leader, calledBy);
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

function problemOf(
  member: EtcdMember,
  own: EtcdStatus | null,
  leader: string | null,
  calledBy: (id: string) => string,
): string | null {
  if (own === null) return `it does not answer at ${member.clientUrls.join(', ')}`;
  if (leader === null || own.leader === leader) return null;
  if (own.leader === null) return 'it sees no leader, though others do';
  return `it follows ${calledBy(own.leader)}, not ${calledBy(leader)}`;
}
