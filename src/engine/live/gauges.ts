// The metrics of a cluster, for every command that exports them.
import type { MemberSpace } from './cluster.ts';
import { type LiveMember, type MemberList, memberOf } from './member-list.ts';

type Labels = Readonly<Record<string, string>>;
/** A value that is not known is null, and has no sample. */
type Value = number | boolean | null;
export type Sample = readonly [labels: Labels, value: Value];

export interface ClusterGauge {
  readonly name: string;
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** What is known about a running cluster. */
export interface ClusterHealth {
  readonly kind: string;
  /** Null if no server has listed the members. */
  readonly list: MemberList | null;
  /** What the named servers say about themselves, which needs no rights. It is exported only without a list. */
  readonly servers?: readonly { readonly name: string; readonly isServing: boolean | null }[];
  /** Empty if the product does not report the sizes of its databases. */
  readonly space: readonly MemberSpace[];
  /** When the first of the certificates that were seen expires, or null if none was. */
  readonly certificateEndsMs: number | null;
}

function gauge(name: string, help: string, samples: readonly Sample[]): ClusterGauge {
  return { name: `raft_inspector_${name}`, help, samples };
}

function labelsOf({ id, name, role }: LiveMember, cluster: Labels): Labels {
  return { ...cluster, member: id, name, role };
}

/** A member that nobody could ask is neither up nor down, and the margin is then not known either. */
export function listGauges({ members, ...list }: MemberList, kind: string): ClusterGauge[] {
  const cluster = { cluster: list.clusterId, kind };
  const voters = members.filter(({ role }) => role === 'voter');
  const ifKnown = (count: number): Value => (areVotersKnown(members) ? count : null);
  const one = (name: string, help: string, value: Value) => gauge(name, help, [[cluster, value]]);
  const each = (name: string, help: string, read: (member: LiveMember) => Value) =>
    gauge(
      name,
      help,
      members.map((member) => [labelsOf(member, cluster), read(member)]),
    );
  return [
    one('has_leader', 'Whether the cluster has a leader.', list.leader !== null),
    one('term', 'Current term.', list.term),
    one('commit_index', 'Highest entry that is known to be committed.', list.commitIndex),
    one('voters', 'Voting members.', voters.length),
    one('healthy_voters', 'Voting members that answer.', ifKnown(voters.filter(({ healthy }) => healthy).length)),
    one('quorum', 'Voters that make a majority.', list.quorum),
    one('failures_tolerated', 'Voters that may still fail.', ifKnown(list.failuresTolerated)),
    one('change_pending', 'Whether a membership change is not committed yet.', list.pendingChange !== null),
    each('member_up', 'Whether the member answers.', (member) => (member.isUnknown ? null : member.healthy)),
    each('member_is_leader', 'Whether the member leads.', (member) => member.isLeader),
    each('member_match_index', 'Highest entry known to be on its disk.', (member) => member.matchIndex),
    each('member_lag_entries', 'Entries behind the commit index.', (member) => member.lag),
    each('member_last_contact_seconds', 'Time since the leader last heard from the member.', ({ lastContactMs }) =>
      inSeconds(lastContactMs),
    ),
  ];
}

/** @param health Null if nothing is known. */
export function healthGauges(health: ClusterHealth | null): ClusterGauge[] {
  const isKnown = health?.list != null && areVotersKnown(health.list.members);
  const known = gauge('health_known', 'Whether the state of every voter is known.', [[{}, isKnown]]);
  if (health === null) return [known];
  const { list, kind, space } = health;
  // An expired certificate may be the reason why there is no list.
  const expiry = gauge('certificate_expiry_timestamp_seconds', 'When the first certificate expires.', [
    [{}, inSeconds(health.certificateEndsMs)],
  ]);
  if (list === null) {
    const servers = (health.servers ?? []).map(({ name, isServing }): Sample => [{ server: name, kind }, isServing]);
    return [known, expiry, gauge('server_up', 'Whether the server says that it serves.', servers)];
  }
  const sizes = (name: string, help: string, read: (own: MemberSpace) => Value) => {
    const samples = space.flatMap((own): Sample[] => {
      const member = memberOf(list, own.member);
      return member === undefined ? [] : [[labelsOf(member, { cluster: list.clusterId, kind }), read(own)]];
    });
    return gauge(name, help, samples);
  };
  return [
    known,
    expiry,
    ...listGauges(list, kind),
    sizes('member_database_bytes', 'Size of the file of its database.', ({ fileBytes }) => fileBytes),
    sizes('member_database_quota_bytes', 'Size at which its database refuses writes.', ({ quotaBytes }) =>
      quotaBytes !== null && quotaBytes > 0 ? quotaBytes : null,
    ),
  ];
}

function areVotersKnown(members: readonly LiveMember[]): boolean {
  return !members.some(({ role, isUnknown }) => role === 'voter' && isUnknown === true);
}

function inSeconds(ms: number | null): number | null {
  return ms === null ? null : ms / 1000;
}
