import type { LossReport } from '../../model/pick-report.ts';
import type { LogIndex } from '../../model/raft.ts';
import { describeSalvageLoss, type Salvage } from '../../model/salvage.ts';
import { assessResortLoss, type LastResort, type LossQuestion } from './loss.ts';
import type { Ranking } from './rank.ts';
import { isSoleVoter, type Survey } from './survey.ts';

interface SalvageOf {
  readonly label: string;
  readonly salvage: Salvage;
}

/** Ranks a member whose database is salvaged like one whose log is intact up to the end of that salvage. */
export function toLastResort({ member, assessment }: Survey, { lastEntry }: Salvage): LastResort {
  const committed = Math.min(member.floor, lastEntry.index);
  return {
    label: member.label,
    last: lastEntry,
    why: assessment.whyNotWhole ?? 'it is damaged',
    salvage: { from: 'state', baseIndex: committed, lastEntry, committed },
  };
}

/** The entries before the end of a salvage whose writes it may lack, such as those in a hole of its log. */
export function listSkipped({ ranges, lastEntry }: Salvage): { from: LogIndex; to: LogIndex }[] {
  return ranges.flatMap((range) =>
    range.by === 'entry' && range.from <= lastEntry.index
      ? [{ from: range.from, to: Math.min(range.to ?? Infinity, lastEntry.index) }]
      : [],
  );
}

/** Whether the ranking bars a member for committed entries that another disk holds, and its salvage lacks them too. */
export function lacksHeldEntries({ order }: Ranking, { label, salvage }: SalvageOf): boolean {
  const gate = order.find(({ member }) => member.label === label)?.lacks ?? null;
  if (gate === null) return false;
  const { index, term } = salvage.lastEntry;
  return index < gate.index || term < (gate.term ?? 0) || listSkipped(salvage).some(({ from }) => from <= gate.index);
}

/** The ranking judges a member by the log that its server can read, and a salvage may hold more. */
export function withSalvagedEntries(ranking: Ranking, salvaged: SalvageOf): Ranking {
  if (lacksHeldEntries(ranking, salvaged)) return ranking;
  const order = ranking.order.map((each) => (each.member.label === salvaged.label ? { ...each, lacks: null } : each));
  return { ...ranking, order };
}

/** A salvaged member cannot prove that nothing was lost, so the loss is never `none`. */
export function assessSalvagedLoss(resort: LastResort, salvage: Salvage, question: LossQuestion): LossReport {
  const ofLog = assessResortLoss(resort, question);
  const isWholeLog = ofLog.verdict !== 'certain' && isSoleVoter(question.source.member);
  const { label } = resort;
  if (salvage.result === 'exact') {
    const statement = `No acknowledged write is missing from ${label}, provided that its damage is all where it was found.`;
    return isWholeLog ? { ...ofLog, verdict: 'possible', proof: 'conditional', statement, missing: null } : ofLog;
  }
  const sentences = [`The salvage of ${label} is not exact.`, ...describeSalvageLoss(salvage)];
  const others =
    ofLog.verdict === 'certain'
      ? ofLog.statement
      : `Whether entries after ${resort.last.index} were committed without it is unknown.`;
  const statement = [...sentences, ...(isWholeLog ? [] : [others])].join(' ');
  const missing = isWholeLog ? null : ofLog.missing;
  return salvage.ranges.length > 0 || ofLog.verdict === 'certain'
    ? { ...ofLog, verdict: 'certain', proof: 'certain-loss', statement, missing }
    : { ...ofLog, verdict: 'possible', proof: 'best-effort', statement, missing };
}
