import { quorumOf, type LogIndex, type MemberId, type Term } from '../raft/core/types.ts';
import type { UnreadEndpoint } from './unread-endpoints.ts';
import { helpText } from '../model/command.ts';

/** One member of a running cluster. */
export interface LiveMember {
  readonly id: MemberId;
  readonly name: string;
  readonly addresses: readonly string[];
  readonly role: 'voter' | 'learner';
  readonly isLeader: boolean;
  /** Highest entry that the leader knows to be on its disk; null where no leader could be asked. */
  readonly matchIndex: LogIndex | null;
  /** Entries behind the commit index; null where unknown. */
  readonly lag: number | null;
  readonly version: string | null;
  /** Answers its leader, or this tool where there is none, and is fit to be counted. */
  readonly healthy: boolean;
  /** When the leader heard of it last, in milliseconds; null where unknown, 0 for the leader itself. */
  readonly lastContactMs: number | null;
  /** Why it is not healthy, in words; null when it is. */
  readonly problem: string | null;
  /** Embedded engine: the state machine that it runs, only where that is not the cluster's. */
  readonly otherMachine?: string;
  /** Where it takes clients; left out where the cluster does not tell. */
  readonly clientUrls?: readonly string[];
  /** False: it was added and has never run. Left out where that cannot be known. */
  readonly hasStarted?: boolean;
  /** When its certificate expires, ISO 8601. Left out where the member does not say. */
  readonly certificateEnds?: string;
}

/** What a running cluster says of itself (`member list`). */
export interface MemberList {
  readonly clusterId: string;
  readonly leader: MemberId | null;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly members: readonly LiveMember[];
  /** A membership change that is appended and not committed yet: where its entry is. */
  readonly pendingChange: { readonly index: LogIndex } | null;
  /** Index of the entry that holds the configuration in force. */
  readonly configurationIndex: LogIndex;
  /** Ids that were removed: never to be used again. Empty where the cluster does not tell. */
  readonly removedIds: readonly MemberId[];
  /** How often the cluster was made anew by a recovery, for members of the embedded engine. */
  readonly generation?: number;
  /** Embedded engine: the recovery or restore that it descends from, where that has an id. */
  readonly lineageId?: string;
  /** Embedded engine: a sentence for each setting that should be equal on all members and is not. */
  readonly unequalSettings?: readonly string[];
  /** Embedded engine: its state machine, where that is not `kv`. */
  readonly machine?: string;
  /** Embedded engine: set where a member encrypts its data at rest. */
  readonly encrypted?: true;
  /** What the members raise an alarm about, for which they may take no writes. Left out: nothing. */
  readonly alarms?: readonly string[];
  /** The kind of each of the `alarms`, in the same order. */
  readonly alarmKinds?: readonly AlarmKind[];
  /** Endpoints that the operator named and that could not be read. Left out: there are none. */
  readonly unreadEndpoints?: readonly UnreadEndpoint[];
  readonly quorum: number;
  /** Voters that may still fail, those that are down already counted. */
  readonly failuresTolerated: number;
}

export interface LeaderView {
  readonly leader: MemberId | null;
  /** What operators call it; left out where that is its id. */
  readonly name?: string;
  readonly term: Term;
  /** Since when it leads, ISO 8601 by the wall clock of the member that was asked; null where that is unknown. */
  readonly since: string | null;
}

/** What helps a member with `otherMachine`. */
export const OTHER_MACHINE_FIX = `Stop it, and replace it by a new member with the right machine: ${helpText('member replace')}`;
export const UNEQUAL_SETTINGS_FIX = 'Give all members the same setting, and restart them one at a time';

const CERTIFICATE_WARNING_MS = 30 * 86_400_000;

/** Null while the certificate of a member has 30 days or more left. */
export function certificateWarning({ certificateEnds }: LiveMember, nowMs = Date.now()): string | null {
  if (certificateEnds === undefined) return null;
  const leftMs = Date.parse(certificateEnds) - nowMs;
  if (leftMs >= CERTIFICATE_WARNING_MS) return null;
  return `its certificate ${leftMs < 0 ? 'expired' : 'expires'} on ${certificateEnds.slice(0, 16).replace('T', ' at ')} UTC`;
}

/** Voters of a set of members, a quorum of them, and how many may still fail. */
export function toleranceOf(members: readonly Pick<LiveMember, 'role' | 'healthy'>[]): {
  voters: number;
  quorum: number;
  failuresTolerated: number;
} {
  const voters = members.filter((member) => member.role === 'voter');
  const quorum = quorumOf(voters.length);
  return {
    voters: voters.length,
    quorum,
    failuresTolerated: Math.max(0, voters.filter((voter) => voter.healthy).length - quorum),
  };
}

/**
 * The member that a word names where ids are given by the cluster: its id, or its name or address when only one has it.
 */
export function memberNamed(list: Pick<MemberList, 'members'>, word: string): LiveMember | undefined {
  const named = list.members.filter(({ name, addresses }) => name === word || addresses.includes(word));
  return memberOf(list, word) ?? (named.length === 1 ? named[0] : undefined);
}

/** What operators call a member: its name, where no other has the same, else its id. */
export function nameOf(
  { members }: { readonly members: readonly Pick<LiveMember, 'id' | 'name'>[] },
  id: MemberId,
): string {
  const name = members.find((member) => member.id === id)?.name ?? '';
  return name !== '' && members.filter((member) => member.name === name).length === 1 ? name : id;
}

export function memberOf(list: Pick<MemberList, 'members'>, id: MemberId): LiveMember | undefined {
  return list.members.find((member) => member.id === id);
}

/** A leader with what operators call it, where that is not its id. */
export function withName(view: LeaderView, members: readonly Pick<LiveMember, 'id' | 'name'>[]): LeaderView {
  const name = view.leader === null ? null : nameOf({ members }, view.leader);
  return name === null || name === view.leader ? view : { ...view, name };
}

export type AlarmKind = 'no-space' | 'corrupt' | 'other';
