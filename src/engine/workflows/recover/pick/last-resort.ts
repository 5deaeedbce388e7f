import { comparePositions, type LogIndex, type LogPosition } from '../../../raft/core/types.ts';
import { type SalvageReport, salvageWords } from '../../../model/member-report.ts';
import type { LossReport } from '../../../model/pick-report.ts';
import type { PairComparison } from './divergence.ts';
import type { OperatorFacts } from './facts.ts';
import { assessLoss, type LossQuestion, lostWords, reachOf } from './loss.ts';
import type { Floor, Ranking } from './rank.ts';
import type { Survey } from './survey.ts';
import { termAt } from './surveyed-member.ts';

/** A disk that cannot be started, and of which a part is sound: what lies behind that part is given up. */
export interface LastResort {
  label: string;
  /** The last entry that can be kept. */
  last: LogPosition;
  /** Why it cannot be started. */
  why: string;
  /** Of the embedded engine. Null: a log of hashicorp/raft, which is cut at its snapshot. */
  salvage: SalvageReport | null;
}

/** The disk to go on from where none qualifies, or where it holds committed entries that every whole one lacks. */
export function lastResortOf(
  kin: readonly Survey[],
  ranking: Ranking,
  pairs: readonly PairComparison[],
  facts: OperatorFacts,
): LastResort | null {
  if (ranking.floorConflict) return null;
  const found = kin.flatMap((survey) => {
    const alone = resortOf(survey, facts);
    if (alone === null || !beatsOthers(alone, kin, ranking)) return [];
    const resort = cutAt(alone, survey, firstRefuted(survey, kin, pairs));
    return { resort, held: committedIn(survey, resort, ranking.floor) };
  });
  return found.sort((a, b) => b.held - a.held || comparePositions(b.resort.last, a.resort.last))[0]?.resort ?? null;
}

/** A disk that can be started is passed over only for one that provably holds more. */
function beatsOthers({ salvage }: LastResort, kin: readonly Survey[], { source, floor }: Ranking): boolean {
  const others = kin.filter(({ member }) => member.barred === null);
  if (others.length === 0) return true;
  if (salvage === null || others.some(({ evidence }) => evidence.report.running !== null)) return false;
  return (
    (source === null && salvage.committed >= floor.index) || others.every((other) => reachOf(other) < salvage.committed)
  );
}

/** The first entry of a disk in whose place another disk holds a committed one. */
function firstRefuted({ member }: Survey, kin: readonly Survey[], pairs: readonly PairComparison[]): LogIndex {
  const refuted = pairs.flatMap(({ a, b, divergesAt, aTerm, bTerm }) => {
    if (a !== member.label && b !== member.label) return [];
    const [label, ownTerm, otherTerm] = a === member.label ? [b, aTerm, bTerm] : [a, bTerm, aTerm];
    const other = kin.find((survey) => survey.member.label === label);
    if (other === undefined || divergesAt === null) return [];
    // Beyond its sound part a damaged disk may itself hold entries that were replaced, as a rule by a later term.
    const isLater = (otherTerm ?? 0) > (ownTerm ?? 0);
    const committed = isLater ? other.member.floor : (other.evidence.report.salvage?.committed ?? 0);
    return divergesAt <= committed ? divergesAt : [];
  });
  return Math.min(...refuted);
}

function cutAt(resort: LastResort, { member }: Survey, refuted: LogIndex): LastResort {
  const { salvage, last } = resort;
  if (salvage === null || refuted > last.index || refuted <= salvage.committed) return resort;
  const lastEntry = { index: refuted - 1, term: termAt(member, refuted - 1) ?? last.term };
  return { ...resort, last: lastEntry, salvage: { ...salvage, lastEntry } };
}

function resortOf({ member, evidence: { report } }: Survey, facts: OperatorFacts): LastResort | null {
  if (report.startable.ok) return null;
  if (member.role === 'learner' && facts.allowLearner !== true) return null;
  if (member.role === 'none' && facts.allowRemoved !== true) return null;
  const [{ label }, { salvage }, why] = [member, report, report.startable.reason];
  if (salvage !== undefined) return { label, last: salvage.lastEntry, why, salvage };
  if (!report.store.startsWith('raft-')) return null;
  const newest = report.snapshots.find(({ status }) => status !== 'bad');
  // A state file that stands in for the snapshot has no checksum. It counts when all of its keys were read.
  const isCheckedState = report.state?.keys != null && report.appliedIndex === newest?.index;
  if (newest === undefined || (newest.status !== 'verified' && !isCheckedState)) return null;
  return { label, last: { term: newest.term, index: newest.index }, why, salvage: null };
}

/** How much of what is known committed it would keep: as the floor gate, this counts before the last term. */
function committedIn({ member }: Survey, { last, salvage }: LastResort, floor: Floor): LogIndex {
  const committed = salvage?.committed ?? last.index;
  const term = termAt(member, floor.index);
  const isOther = term !== null && floor.term !== null && term !== floor.term;
  return Math.min(isOther ? committed : last.index, floor.index);
}

/** The ranking with that disk as its only candidate. */
export function rankResort(ranking: Ranking, { label, salvage }: LastResort): Ranking {
  const lacks = `lacks entry ${salvage?.committed}, which is committed and can be kept of ${label}`;
  const isIt = ({ member }: Ranking['order'][number]): boolean => member.label === label;
  const order = [
    ...ranking.order.filter(isIt).map((candidate) => ({ ...candidate, disqualified: null })),
    ...ranking.order
      .filter((candidate) => !isIt(candidate))
      .map((candidate) => ({ ...candidate, disqualified: candidate.disqualified ?? lacks })),
  ];
  return { ...ranking, order, source: order[0]?.member ?? null, decidedBy: 'only-candidate' };
}

/** Its line in the ranking. */
export function resortWords({ last, salvage }: LastResort): string {
  return salvage === null
    ? `the last resort: its log cannot be used, its snapshot at ${last.index} can`
    : `the last resort: it is damaged, and can be rebuilt from ${salvageWords(salvage)}`;
}

export function lossOfResort(resort: LastResort, question: LossQuestion): LossReport {
  return resort.salvage === null ? lossOfCut(resort, question) : lossOfSalvage(resort, resort.salvage, question);
}

/** That of a disk which holds the sound part alone. Damage may hide a change of the voters, so nothing is proven. */
function lossOfSalvage({ label, last, why }: LastResort, salvage: SalvageReport, question: LossQuestion): LossReport {
  const { member } = question.source;
  const kept = { ...member, last: member.last.index > last.index ? last : member.last, heldTo: last };
  const loss = assessLoss({
    ...question,
    source: { ...question.source, member: { ...kept, appliedIndex: null } },
    proof: { ...question.proof, proof: 'best-effort' },
    safeTo: salvage.committed,
  });
  return { ...loss, why: `${label} holds most, and is damaged: ${why}` };
}

/** Everything behind the snapshot is given up, readable or not: that is never less than certain. */
function lossOfCut({ label, last: from, why }: LastResort, { source, ranking: { floor } }: LossQuestion): LossReport {
  const { member } = source;
  const first = from.index + 1;
  const last = Math.max(member.last.index, member.end.index, floor.index);
  const isKnown = last >= first;
  const voters = member.configurations.at(-1)?.voters ?? [];
  const other = voters.length === 1 && voters[0] === member.serverId ? 'A copy of its data' : 'Another disk';
  const reason = `${label} continues from its snapshot at ${from.index}`;
  return {
    verdict: 'certain',
    proof: 'certain-loss',
    statement: isKnown
      ? lostWords('Entry', first, last, other)(reason)
      : `Everything written after entry ${from.index} is lost: ${reason}. ${other} may still hold it.`,
    why: `no disk can be started with its log, and this snapshot is the newest that is whole. ${label}: ${why}`,
    floor: floor.index,
    safeTo: from.index,
    inDoubt: null,
    // Where the log ended, one that cannot be read does not tell.
    missing: { from: first, to: isKnown ? last : null },
  };
}
