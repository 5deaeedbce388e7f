// Decides which of the open conditions is the cause, and which are its symptoms.
import {
  CLOCK_SKEW,
  CUT_OFF,
  MAJORITY_LOST,
  MEMBER_REMOVED,
  QUOTA_FULL,
  SLOW_DISK,
  UNREACHABLE,
} from '../../../model/causes.ts';
import { UNEXPLAINED_END } from '../../../model/system-messages.ts';
import type { Cause, KnownMessage } from '../../../model/troubles.ts';
import { compareMoments } from './records.ts';
import { type Condition, hasSurvived, isAboutTls, isFailedCall, isLeaderless, type MemberState } from './timeline.ts';
import { isFallback } from './vocabulary.ts';
import { CANNOT_CATCH_UP } from '../../../model/log-causes.ts';

/** The most telling comes first. */
const RANKS = [
  'reason for an end',
  'fault',
  'certificate of a peer',
  'step that has failed',
  'unexplained end',
  'sealed',
  'not a member',
  'never unsealed',
  'slow disk that causes elections',
  'no leader',
  'quota',
  'failed unit',
  'peer down',
  'error that was survived',
  'fault of a client',
  'slow',
  'symptom of a client',
  'last line of a client',
  'over',
] as const;
type Rank = (typeof RANKS)[number];

/** Longer than an election takes. */
const OUTLASTS_MS = 30_000;

/** The first address in a record about a refused connection. A loopback address does not tell a peer from a client. */
const CALLER = /\b(?!127\.)(\d+\.\d+\.\d+\.\d+:)\d/;

/** What is open on any member. */
interface Context {
  readonly hasNoLeader: boolean;
  /** The records about peers to which no connection could be made. */
  readonly failedCalls: readonly string[];
}

export interface RankedCondition extends Condition {
  /** Those of its message, without any that the rest of the log rules out. */
  readonly causes: KnownMessage['causes'];
}

/** All conditions, open or not, the most telling first. */
export function rankConditions(members: readonly MemberState[], table: readonly KnownMessage[]): RankedCondition[] {
  const all = members.flatMap(({ conditions }) => [...conditions.values()]).filter((each) => !isOfFailedStart(each));
  const open = all.filter(({ isOpen }) => isOpen);
  const context: Context = {
    hasNoLeader: open.some(({ message }) => isLeaderless(message)),
    failedCalls: open.filter(isFailedCall).map(({ series }) => series.last.text),
  };
  const place = new Map(table.map((message, at) => [message, at]));
  const ranked = all.map((condition) => {
    const rank = rankOf(condition, context);
    // Of two ends, the later belongs to the last start. Other messages repeat, so the order of the tables decides.
    const tie = rank === 'reason for an end' || rank === 'over' ? 0 : (place.get(condition.message) ?? 0);
    return { ...condition, causes: narrowCauses(condition, members), rank: RANKS.indexOf(rank), tie };
  });
  return ranked.sort((a, b) => a.rank - b.rank || a.tie - b.tie || compareMoments(b.latest, a.latest));
}

/** A server that has ended with an error is not waiting to be unsealed. */
function isOfFailedStart({ message, member }: Condition): boolean {
  const isStartLine = message.topic === 'seal' && message.precedence === 'general';
  return isStartLine && member.open.some(({ series, run }) => series.isFatal && run === member.run);
}

function rankOf(condition: Condition, context: Context): Rank {
  const { isOpen, message, series } = condition;
  if (!isOpen) return 'over';
  const { topic, weight, precedence, causes } = message;
  const isGeneral = precedence === 'general';
  // A client sums up its earlier errors in its last line.
  if (message === UNEXPLAINED_END && /^Error\b/.test(series.last.text)) return 'last line of a client';
  if (isFallback(message)) return isGeneral ? 'failed unit' : 'unexplained end';
  if (weight === 'fatal' && hasSurvived(condition)) return 'error that was survived';
  if (weight === 'fatal') return isGeneral ? 'step that has failed' : 'reason for an end';
  if (weight === 'symptom') return rankSymptom(condition, context);
  if (causes[0] === QUOTA_FULL) return 'quota';
  if (topic === 'client' || series.isOfClient) return 'fault of a client';
  if (!isAboutTls(causes[0])) return isGeneral ? 'step that has failed' : 'fault';
  return mayBeOfClient(condition, context) ? 'fault of a client' : 'certificate of a peer';
}

/** Peers that accept no connection have not been refused for their certificates, unless the caller is one of them. */
function mayBeOfClient({ series }: Condition, { hasNoLeader, failedCalls }: Context): boolean {
  if (!hasNoLeader || failedCalls.length === 0 || series.peer !== null || series.isFatal) return false;
  const caller = CALLER.exec(series.last.text)?.[1];
  return caller === undefined || !failedCalls.some((text) => text.includes(caller));
}

// oxlint-disable-next-line complexity -- a flat list of rules, of which the first match decides
function rankSymptom({ message, member }: Condition, { failedCalls }: Context): Rank {
  const { topic, causes } = message;
  const isGeneral = message.precedence === 'general';
  if (topic === 'seal') return isGeneral ? 'never unsealed' : 'sealed';
  // A server that campaigns is a member, and fails to join the others only because they are down.
  if (topic === 'join')
    return isGeneral && member.open.some((other) => other.message.topic === 'election') ? 'peer down' : 'not a member';
  if (isLeaderless(message)) return 'no leader';
  // The others say why they refuse a server that finds no leader.
  if (topic === 'peer' && message.precedence === 'decisive') return 'not a member';
  // Only a leader sends a snapshot, so a member that does not campaign waits for the transfer, and not for a majority.
  if (
    topic === 'peer' &&
    causes[0] === CANNOT_CATCH_UP &&
    !member.open.some((other) => other.message.topic === 'election')
  )
    return 'not a member';
  // Raft needs no common time, so a clock does not explain why a peer takes no connection.
  if (causes[0] === CLOCK_SKEW && failedCalls.length > 0) return 'slow';
  // A removal explains a missing leader, unless voters are down.
  if (topic === 'peer' && causes[0] === MEMBER_REMOVED && failedCalls.length === 0) return 'not a member';
  if (topic === 'peer') return isGeneral ? 'symptom of a client' : 'peer down';
  if (topic === 'client') return 'symptom of a client';
  const hasLostPeer =
    failedCalls.length > 0 || member.open.some((other) => other.message.topic === 'peer' && other.message.isOnce);
  if (hasLostPeer) return causes[0] === MAJORITY_LOST && !member.hasLeader ? 'no leader' : 'slow';
  return causes.length === 1 && causes[0] === SLOW_DISK ? 'slow disk that causes elections' : 'slow';
}

function narrowCauses({ message, member, since }: Condition, members: readonly MemberState[]): KnownMessage['causes'] {
  const { causes } = message;
  if (causes[0] !== MAJORITY_LOST) return causes;
  const others = (first: Cause): Cause[] => causes.filter((cause) => cause !== MAJORITY_LOST && cause !== first);
  if (message.topic === 'speed' && member.hasLeader) return [SLOW_DISK, ...others(SLOW_DISK)];
  // A program that waits for a server learns nothing about a majority if no server takes its connections.
  const isRefused = (other: Condition): boolean => other.message.causes.every((cause) => cause === UNREACHABLE);
  if (causes.includes(UNREACHABLE) && member.open.some(isRefused)) return [UNREACHABLE, ...others(UNREACHABLE)];
  // A member that still has its leader shows that there is a majority.
  const isAlone = members.some(
    (other) => other !== member && other.hasLeader && other.last.ms - since.ms > OUTLASTS_MS,
  );
  return isAlone && isLeaderless(message) ? [CUT_OFF, ...others(CUT_OFF)] : causes;
}
