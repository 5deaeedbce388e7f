import type { Evidence } from '../../../model/evidence.ts';
import type { LogIndex, LogPosition, MemberId } from '../../../raft/core/types.ts';

/** What the operator knows and the disks do not; recorded with the answer. Labels are those of the places. */
export interface OperatorFacts {
  clusterId?: string | undefined;
  allowLearner?: boolean;
  /** Lets a member be the source that its cluster had removed: what was written since is not on it. */
  allowRemoved?: boolean;
  /** A revision that a client or a metric saw (etcd). */
  seenRevision?: number | undefined;
  /** A commit index that a metric saw. */
  seenCommit?: LogIndex | undefined;
  /** Positions that a client was told are committed. */
  acked?: readonly LogPosition[];
  /** Labels of old copies: perhaps a source, never a proof. */
  restored?: readonly string[];
  /** Vouches that no membership change was started after the newest visible one. */
  noMembershipChange?: boolean;
  /** Label to server id, for stores that do not keep their own. */
  ids?: Readonly<Record<string, MemberId>>;
  /** Number of voters, where no configuration can be read. */
  voters?: number | undefined;
  /** Names or ids of members that are gone permanently. */
  dead?: readonly string[];
}

const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const HEX = /^(?:0x)?0*([0-9a-f]{1,16})$/i;

/**
 * Ids as the servers themselves spell them, whatever the operator typed. Consul and Nomad lower-case theirs
 * (`setupNodeID` of their agents), whatever stands in `node-id` or in a configuration; etcd's are hex numbers, which
 * its tools print in lower case and its log with zeros or 0x. A word that is the name of a member stays as it is.
 */
export function idSpeller(evidences: readonly Evidence[]): (word: string) => string {
  const reports = evidences.map(({ report }) => report);
  const names = new Set(
    reports.flatMap(({ name, confState }) => [name, ...(confState?.members ?? []).map((member) => member.name)]),
  );
  const isEtcd = reports.some(({ store }) => store === 'etcd');
  const isLowered = reports.some(({ software }) => /^(consul|nomad)$/.test(software?.name ?? ''));
  return (word) => {
    if (names.has(word)) return word;
    if (isLowered && UUID.test(word)) return word.toLowerCase();
    return (isEtcd && HEX.exec(word)?.[1]?.toLowerCase()) || word;
  };
}

/** The same facts with ids as the servers themselves spell them. */
export function asServersSpell(facts: OperatorFacts, evidences: readonly Evidence[]): OperatorFacts {
  const { ids, dead, clusterId } = facts;
  const spell = idSpeller(evidences);
  const isOf = (label: string): Evidence[] => evidences.filter(({ report }) => report.label === label);
  return {
    ...facts,
    ...(ids && {
      ids: Object.fromEntries(Object.entries(ids).map(([label, id]) => [label, idSpeller(isOf(label))(id)])),
    }),
    ...(dead && { dead: dead.map(spell) }),
    ...(clusterId !== undefined && { clusterId: spell(clusterId) }),
  };
}
