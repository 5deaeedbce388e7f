import type { MemberId } from '../../../raft/core/types.ts';
import { RefusedError } from '../../../errors.ts';
import type { MemberProgress, NodeStatus } from '../../../raft/ports/node-api.ts';
import { type LiveMember, type MemberList, toleranceOf, withName, type LeaderView } from '../../../live/member-list.ts';

/** A member that its leader has not heard of for longer is down: three heartbeats of the slower of the two timings. */
const DOWN_AFTER_MS = 1500;

/** The leader by what was answered, and its own words where it was among those who did. */
interface Leadership {
  readonly id: MemberId | null;
  readonly term: number;
  readonly status: NodeStatus | null;
}

/**
 * Who leads, by the highest term that any member reported: a leader of an older term is one that does not know yet. A
 * follower's word is believed where the leader itself could not be asked; it forgets a leader that it no longer hears.
 */
export function leadershipOf(statuses: readonly NodeStatus[]): Leadership {
  const present = statuses.filter((status) => !status.isRemoved);
  const term = Math.max(0, ...present.map((status) => status.term));
  const status = present.find((status) => status.role === 'leader' && status.term === term) ?? null;
  const named = present.find((status) => status.term === term && status.leader !== null)?.leader ?? null;
  // A leader that answered, and says it is none, is none, whatever its followers still believe.
  const denies = named !== null && status === null && present.some((status) => status.memberId === named);
  return { id: status?.memberId ?? (denies ? null : named), term, status };
}

export function leaderView(statuses: readonly NodeStatus[]): LeaderView {
  const { id, term, status } = leadershipOf(statuses);
  const sinceMs =
    status?.leaderSinceMs ??
    statuses.find((status) => status.leader === id && status.term === term)?.leaderSinceMs ??
    null;
  const since = id === null || sinceMs === null ? null : new Date(sinceMs).toISOString();
  return withName({ leader: id, term, since }, newestConfiguration(statuses)?.members ?? []);
}

/** What the members say of themselves and of each other, as one list. @throws {RefusedError} `mixed-clusters`. */
export function mergeStatuses(statuses: readonly NodeStatus[]): MemberList {
  const clusters = [...new Set(statuses.map((status) => status.clusterId))];
  if (clusters.length > 1)
    throw new RefusedError(
      'mixed-clusters',
      `the endpoints belong to different clusters: ${clusters.join(', ')}`,
      'Name endpoints of one cluster',
    );
  const { id: leader, term, status } = leadershipOf(statuses);
  const source = status ?? newestConfiguration(statuses);
  const commitIndex = status?.commitIndex ?? Math.max(0, ...statuses.map((status) => status.commitIndex));
  const machine = machineOf(statuses, source);
  const lineageId = statuses.find((status) => status.lineageId !== undefined)?.lineageId;
  const unequalSettings = unequalSettingsOf(statuses);
  const members = (source?.members ?? []).map((member) =>
    toLiveMember(member, {
      leader,
      machine,
      commitIndex,
      hasLeaderStatus: status !== null,
      own: statuses.find((other) => other.memberId === member.id) ?? null,
    }),
  );
  const { quorum, failuresTolerated } = toleranceOf(members);
  return {
    clusterId: clusters[0] ?? '',
    leader,
    term,
    commitIndex,
    members,
    pendingChange: source?.isChangePending === true ? { index: source.configurationIndex } : null,
    configurationIndex: source?.configurationIndex ?? 0,
    removedIds: source?.removedIds ?? [],
    generation: Math.max(0, ...statuses.map((status) => status.generation)),
    ...(lineageId !== undefined && { lineageId }),
    ...(unequalSettings.length > 0 && { unequalSettings }),
    ...(machine !== 'kv' && { machine }),
    ...(statuses.some((status) => status.isEncrypted === true) && { encrypted: true }),
    quorum,
    failuresTolerated,
  };
}

/**
 * Without a leader's word the newest configuration that any member holds: it is in force where it is, committed or not.
 */
function newestConfiguration(statuses: readonly NodeStatus[]): NodeStatus | null {
  return (
    [...statuses]
      .filter((status) => !status.isRemoved)
      .sort((a, b) => b.configurationIndex - a.configurationIndex)[0] ??
    statuses[0] ??
    null
  );
}

/** The machine that most voters run. Among members of older versions, even the leader may run another one. */
function machineOf(statuses: readonly NodeStatus[], source: NodeStatus | null): string {
  const voters = statuses.filter(({ memberId }) =>
    source?.members.some(({ id, role }) => id === memberId && role === 'voter'),
  );
  const votes = (name: string): number => voters.filter(({ machine }) => machine === name).length;
  return voters.reduce((best, { machine }) => (votes(machine) > votes(best) ? machine : best), source?.machine ?? 'kv');
}

function unequalSettingsOf(statuses: readonly NodeStatus[]): string[] {
  const settings = new Map<string, Map<string, Set<MemberId>>>();
  for (const { memberId, sharedSettings = {} } of statuses.filter(({ isRemoved }) => !isRemoved))
    for (const [name, value] of Object.entries(sharedSettings)) {
      const values = settings.get(name) ?? new Map<string, Set<MemberId>>();
      settings.set(name, values.set(value, (values.get(value) ?? new Set<MemberId>()).add(memberId)));
    }
  return [...settings].flatMap(([name, values]) => {
    const sides = [...values].map(([value, ids]) => `${value} on ${[...ids].join(', ')}`);
    return sides.length > 1 ? [`${name} differs: ${sides.join('; ')}`] : [];
  });
}

interface Known {
  /** The cluster's. */
  readonly machine: string;
  readonly leader: MemberId | null;
  readonly commitIndex: number;
  readonly hasLeaderStatus: boolean;
  /** What the member says of itself; null: it did not answer. */
  readonly own: NodeStatus | null;
}

function toLiveMember(member: MemberProgress, known: Known): LiveMember {
  const isLeader = member.id === known.leader;
  // Of a member it has not heard yet a new leader knows nothing: its 0 is no place.
  const matchIndex = known.hasLeaderStatus && (isLeader || member.lastContactMs !== null) ? member.matchIndex : null;
  const problem = problemOf(member, known);
  const endsMs = known.own?.certificateEndsMs;
  return {
    id: member.id,
    name: member.name,
    addresses: [member.address],
    role: member.role,
    isLeader,
    matchIndex,
    lag: matchIndex === null ? null : Math.max(0, known.commitIndex - matchIndex),
    version: known.own?.version ?? member.version,
    healthy: problem === null,
    lastContactMs: isLeader ? 0 : known.hasLeaderStatus ? member.lastContactMs : null,
    problem,
    ...(known.own !== null && known.own.machine !== known.machine && { otherMachine: known.own.machine }),
    ...(endsMs === undefined ? {} : { certificateEnds: new Date(endsMs).toISOString() }),
  };
}

function problemOf(member: MemberProgress, { leader, machine, hasLeaderStatus, own }: Known): string | null {
  if (own !== null && own.machine !== machine)
    return `it runs the state machine ${own.machine}, and the cluster runs ${machine}`;
  if (member.hasAmnesia) return 'its log ends below what it had acknowledged (amnesia): replace it under a new id';
  if (member.id === leader) return null;
  if (!hasLeaderStatus) return own === null ? 'it does not answer' : null;
  if (member.lastContactMs === null)
    return own !== null && own.leader === leader ? null : 'its leader has never heard of it';
  if (member.lastContactMs <= DOWN_AFTER_MS) return null;
  const silence = `its leader has not heard of it for ${(member.lastContactMs / 1000).toFixed(1)} s`;
  return own === null ? silence : `${silence}, though it answers here`;
}
