import type { LogIndex, LogPosition, MemberId, Term } from '../../../raft/core/types.ts';
import type { Standing } from '../../../model/assessment.ts';
import type { TermRun } from '../../../model/member-report.ts';

/** A configuration in a member's log or snapshot. `outgoing` is the old half of a joint configuration. */
export interface ConfigurationView {
  index: LogIndex;
  voters: readonly MemberId[];
  outgoing?: readonly MemberId[];
}

/**
 * Everything that the ranking and the proof know about a stopped member. It is kept small so that the same code can be
 * tested against millions of generated cases.
 */
export interface SurveyedMember {
  label: string;
  /** Its id in configurations. If this is unknown, the member never counts for the proof. */
  serverId: MemberId | null;
  /** The position by which it is ranked: its last entry, or else its newest usable snapshot. */
  last: LogPosition;
  /** Where its log is known to have ended, including unreadable parts. Equals `last` if everything is readable. */
  end: LogPosition;
  /** The highest index that its data proves committed. It is above `last` if the end of the log was lost. */
  floor: LogIndex;
  /** Null if it has no readable state machine. */
  appliedIndex: LogIndex | null;
  /** The last entry that the state machine and the log hold between them; set only if the log is damaged before it. */
  heldTo?: LogPosition;
  /** Set if its state has to be rebuilt from the log. Such a member loses a tie to one that still has its state. */
  isStateLost?: boolean;
  runs: readonly TermRun[];
  /** The newest usable snapshot. */
  snapshot: LogPosition | null;
  /**
   * The index of the snapshot that a recovery wrote, if any. It proves nothing about what the old cluster committed.
   */
  recoveredAt?: LogIndex | null;
  /** Oldest first. */
  configurations: readonly ConfigurationView[];
  standing: Standing;
  role: 'voter' | 'learner' | 'none' | 'unknown';
  /** Why it can never be the source (another cluster, not startable, a learner); null for a candidate. */
  barred: string | null;
  findings: number;
}

export function newestVoters({ configurations }: SurveyedMember): readonly MemberId[] {
  return configurations.at(-1)?.voters ?? [];
}

export function isSoleVoter(member: SurveyedMember): boolean {
  const voters = newestVoters(member);
  return voters.length === 1 && voters[0] === member.serverId;
}

/** The last entry that a recovery from this member keeps. */
export function lastHeld({ heldTo, last }: SurveyedMember): LogPosition {
  return heldTo ?? last;
}

/**
 * Returns the term of the entry at `index`, or null if the member's data does not show it. The snapshot takes priority,
 * because a leader's snapshot can be installed over a log from another branch. If the two disagree at the snapshot's
 * index, the log's earlier entries say nothing about the entries that the snapshot covers.
 */
export function termAt(member: SurveyedMember, index: LogIndex): Term | null {
  const { snapshot } = member;
  if (snapshot?.index === index) return snapshot.term;
  if (snapshot && index < snapshot.index && termInLog(member, snapshot.index) !== snapshot.term) return null;
  return termInLog(member, index) ?? (member.last.index === index ? member.last.term : null);
}

function termInLog(member: SurveyedMember, index: LogIndex): Term | null {
  for (let i = member.runs.length - 1; i >= 0; i--) {
    const run = member.runs[i] as TermRun;
    if (index > run.last) break;
    if (index >= run.first) return run.term;
  }
  return null;
}
