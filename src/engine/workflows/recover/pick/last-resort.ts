import { comparePositions, type LogIndex, type LogPosition } from '../../../raft/core/types.ts';
import { type SalvageReport, salvageWords } from '../../../model/member-report.ts';
import type { LossReport } from '../../../model/pick-report.ts';
import { storeNamed } from '../../../products/index.ts';
import type { PairComparison } from './divergence.ts';
import type { OperatorFacts } from './facts.ts';
import { assessLoss, type LossQuestion, describeLost, highestHeldIndex } from './loss.ts';
import type { Floor, Ranking } from './rank.ts';
import { isRunning, type Survey } from './survey.ts';
import { isSoleVoter, termAt } from './surveyed-member.ts';

/** A member that cannot be started but is partly intact. Everything after the intact part is given up. */
export interface LastResort {
  label: string;
  /** The last entry that can be kept. */
  last: LogPosition;
  /** Why it cannot be started. */
  why: string;
  /** The part that the reader can rebuild. If null, the log is dropped and the member continues from its snapshot. */
  salvage: SalvageReport | null;
}

/** Chooses a damaged member as the source if none qualifies, or if it holds committed entries that all others lack. */
export function chooseLastResort(
  inCluster: readonly Survey[],
  ranking: Ranking,
  pairs: readonly PairComparison[],
  facts: OperatorFacts,
): LastResort | null {
  if (ranking.floorConflict) return null;
  const found = inCluster.flatMap((survey) => {
    const alone = asLastResort(survey, facts);
    if (alone === null || !beatsOthers(alone, inCluster, ranking)) return [];
    const resort = cutAt(alone, survey, firstSuperseded(survey, inCluster, pairs));
    return { resort, held: committedIn(survey, resort, ranking.floor) };
  });
  return found.sort((a, b) => b.held - a.held || comparePositions(b.resort.last, a.resort.last))[0]?.resort ?? null;
}

/** A member that can be started is passed over only for one that provably holds more. */
function beatsOthers({ salvage }: LastResort, inCluster: readonly Survey[], { source, floor }: Ranking): boolean {
  const others = inCluster.filter(({ member }) => member.barred === null);
  if (others.length === 0) return true;
  if (salvage === null || others.some(isRunning)) return false;
  return (
    (source === null && salvage.committed >= floor.index) ||
    others.every((other) => highestHeldIndex(other) < salvage.committed)
  );
}

/** Returns the first index at which another member holds a different entry that is committed. */
function firstSuperseded({ member }: Survey, inCluster: readonly Survey[], pairs: readonly PairComparison[]): LogIndex {
  const superseded = pairs.flatMap(({ a, b, divergesAt, aTerm, bTerm }) => {
    if (a !== member.label && b !== member.label) return [];
    const [label, ownTerm, otherTerm] = a === member.label ? [b, aTerm, bTerm] : [a, bTerm, aTerm];
    const other = inCluster.find((survey) => survey.member.label === label);
    if (other === undefined || divergesAt === null) return [];
    // After its intact part, the other member may itself hold entries that were replaced, usually by a later term.
    const isLater = (otherTerm ?? 0) > (ownTerm ?? 0);
    const committed = isLater ? other.member.floor : (other.evidence.report.salvage?.committed ?? 0);
    return divergesAt <= committed ? divergesAt : [];
  });
  return Math.min(...superseded);
}

function cutAt(resort: LastResort, { member }: Survey, superseded: LogIndex): LastResort {
  const { salvage, last } = resort;
  if (salvage === null || superseded > last.index || superseded <= salvage.committed) return resort;
  const lastEntry = { index: superseded - 1, term: termAt(member, superseded - 1) ?? last.term };
  return { ...resort, last: lastEntry, salvage: { ...salvage, lastEntry } };
}

function asLastResort({ member, evidence: { report } }: Survey, facts: OperatorFacts): LastResort | null {
  if (report.startable.ok) return null;
  if (member.role === 'learner' && facts.allowLearner !== true) return null;
  if (member.role === 'none' && facts.allowRemoved !== true) return null;
  const [{ label }, { salvage }, why] = [member, report, report.startable.reason];
  if (salvage !== undefined) return { label, last: salvage.lastEntry, why, salvage };
  if (storeNamed(report.store).traits.lastResort !== 'snapshot-as-source') return null;
  const newest = report.snapshots.find(({ status }) => status !== 'bad');
  // A state file that serves as the snapshot has no checksum, so it counts only if all of its keys were read.
  const isCheckedState = report.state?.keys != null && report.appliedIndex === newest?.index;
  if (newest === undefined || (newest.status !== 'verified' && !isCheckedState)) return null;
  return { label, last: { term: newest.term, index: newest.index }, why, salvage: null };
}

/**
 * Returns how many of the committed entries this choice would keep. Like the floor gate, this outranks the last term.
 */
function committedIn({ member }: Survey, { last, salvage }: LastResort, floor: Floor): LogIndex {
  const committed = salvage?.committed ?? last.index;
  const term = termAt(member, floor.index);
  const isOther = term !== null && floor.term !== null && term !== floor.term;
  return Math.min(isOther ? committed : last.index, floor.index);
}

/** Returns the ranking with the last resort as the only candidate. */
export function rankResort(ranking: Ranking, { label, salvage }: LastResort): Ranking {
  const lacks = `lacks entry ${salvage?.committed}, which is committed and can be recovered from ${label}`;
  const isResort = ({ member }: Ranking['order'][number]): boolean => member.label === label;
  const order = [
    ...ranking.order.filter(isResort).map((candidate) => ({ ...candidate, disqualified: null })),
    ...ranking.order
      .filter((candidate) => !isResort(candidate))
      .map((candidate) => ({ ...candidate, disqualified: candidate.disqualified ?? lacks })),
  ];
  return { ...ranking, order, source: order[0]?.member ?? null, decidedBy: 'only-candidate' };
}

/** Returns the reason that the ranking shows for the last resort. */
export function describeResort({ last, salvage }: LastResort): string {
  return salvage === null
    ? `the last resort: its log cannot be used, its snapshot at ${last.index} can`
    : `the last resort: it is damaged, and can be rebuilt from ${salvageWords(salvage)}`;
}

export function assessResortLoss(resort: LastResort, question: LossQuestion): LossReport {
  return resort.salvage === null
    ? assessSnapshotOnlyLoss(resort, question)
    : assessSalvageLoss(resort, resort.salvage, question);
}

/**
 * Assesses the loss as if the member held only its intact part. The damage may hide a membership change, so nothing is
 * proven.
 */
function assessSalvageLoss(
  { label, last, why }: LastResort,
  salvage: SalvageReport,
  question: LossQuestion,
): LossReport {
  const { member } = question.source;
  const kept = { ...member, last: member.last.index > last.index ? last : member.last, heldTo: last };
  const loss = assessLoss({
    ...question,
    source: { ...question.source, member: { ...kept, appliedIndex: null } },
    proof: { ...question.proof, proof: 'best-effort' },
    safeTo: salvage.committed,
  });
  return { ...loss, why: `${label} holds the most data, but is damaged: ${why}` };
}

/** Everything after the snapshot is given up, whether or not it is readable, so the loss is always certain. */
function assessSnapshotOnlyLoss(
  { label, last: from, why }: LastResort,
  { source, ranking: { floor } }: LossQuestion,
): LossReport {
  const { member } = source;
  const first = from.index + 1;
  const last = Math.max(member.last.index, member.end.index, floor.index);
  const isKnown = last >= first;
  const other = isSoleVoter(member) ? 'A copy of its data' : 'Another disk';
  const reason = `${label} continues from its snapshot at ${from.index}`;
  return {
    verdict: 'certain',
    proof: 'certain-loss',
    statement: isKnown
      ? describeLost('Entry', first, last, other)(reason)
      : `Everything written after entry ${from.index} is lost: ${reason}. ${other} may still hold it.`,
    why: `no disk can be started with its log, and this snapshot is the newest that is intact. ${label}: ${why}`,
    floor: floor.index,
    safeTo: from.index,
    inDoubt: null,
    // An unreadable log does not show where it ended.
    missing: { from: first, to: isKnown ? last : null },
  };
}
