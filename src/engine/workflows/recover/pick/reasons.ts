import type { RankedMember } from '../../../model/pick-report.ts';
import { describeResort } from './last-resort.ts';
import { candidateCondition } from './lineage.ts';
import type { PickOutcome } from './pick-outcome.ts';
import { type Survey, labels } from './survey.ts';
import { comparePositions } from '../../../raft/core/types.ts';
import { counted } from '../../../report/words.ts';
import { findPair, type PairComparison } from './divergence.ts';
import type { Ranking } from './rank.ts';

/**
 * Returns the rows of the ranking: the candidates in order, then the disqualified members, then those of other
 * clusters.
 */
export function rankingRows(outcome: Omit<PickOutcome, 'report'>): RankedMember[] {
  const { surveys, ranking, refused, pairs, clusters, isMixed, resort } = outcome;
  const inCluster = ranking.order.map(
    (candidate) => surveys.find((survey) => survey.member === candidate.member) as Survey,
  );
  const order = [...inCluster, ...surveys.filter((survey) => !inCluster.includes(survey))];
  const explain = (survey: Survey): string => {
    const { label } = survey.member;
    if (refused !== null)
      return `a candidate, ${(isMixed ? candidateCondition(label, clusters) : null) ?? 'but no source can be named'}`;
    return resort?.label === label ? describeResort(resort) : reasonFor(survey, inCluster, ranking, pairs);
  };
  return order.map((survey, at) => {
    const { member, evidence } = survey;
    const candidate = ranking.order.find((candidate) => candidate.member === member);
    const disqualified = candidate ? candidate.disqualified : member.barred;
    return {
      rank: at + 1,
      label: member.label,
      path: evidence.report.path,
      role: member.role,
      lastEntry: member.last,
      currentTerm: evidence.report.hardState.currentTerm,
      commitFloor: member.floor,
      health: evidence.report.health,
      disqualified,
      reason: disqualified ?? explain(survey),
    };
  });
}

/**
 * Explains a candidate's rank. It points out the usual mistakes: neither a longer log nor a higher current term counts.
 */
function reasonFor(
  survey: Survey,
  inCluster: readonly Survey[],
  ranking: Ranking,
  pairs: readonly PairComparison[],
): string {
  const source = inCluster.find((survey) => survey.member === ranking.source);
  if (!source) return 'a candidate, but no source can be named';
  return survey === source ? reasonToWin(survey, inCluster, ranking) : reasonToLose(survey, source, pairs);
}

function reasonToWin(source: Survey, inCluster: readonly Survey[], ranking: Ranking): string {
  const rivals = ranking.order.filter(
    (candidate) => candidate.disqualified === null && candidate.member !== source.member,
  );
  switch (ranking.decidedBy) {
    case 'only-candidate':
      return inCluster.length === 1 ? 'the only disk that was read' : 'the only disk that qualifies';
    case 'floor-gate':
      return `newest last entry among those that hold ${ranking.floor.index}, known committed`;
    case 'tie': {
      const equal = labels(rivals.filter((rival) => comparePositions(rival.member.last, source.member.last) === 0));
      return `newest last entry, as has ${equal.join(', ')}: ${tieBreak(source, inCluster, equal)}`;
    }
    default:
      return 'newest last entry';
  }
}

function tieBreak(source: Survey, inCluster: readonly Survey[], equal: readonly string[]): string {
  const rival = inCluster.find((survey) => survey.member.label === equal[0]);
  if (!rival) return 'equally good';
  if (rival.member.findings !== source.member.findings) return 'fewer findings';
  if ((rival.member.appliedIndex ?? 0) !== (source.member.appliedIndex ?? 0))
    return 'its state machine has applied more';
  if (rival.member.role !== source.member.role) return 'a voter';
  return 'equally good';
}

function reasonToLose(survey: Survey, source: Survey, pairs: readonly PairComparison[]): string {
  const order = comparePositions(survey.member.last, source.member.last);
  if (order === 0) return `same last entry as ${source.member.label}: equally good`;
  const longer = survey.member.last.index > source.member.last.index;
  const terms = survey.evidence.report.hardState.currentTerm;
  const higherTerm = terms > source.evidence.report.hardState.currentTerm;
  if (longer && higherTerm) return 'longer, higher term: neither counts';
  if (longer) return `longer, but its last entry is of the older term ${survey.member.last.term}`;
  const pair = findPair(pairs, survey.member.label, source.member.label);
  const parted =
    pair?.divergesAt != null && pair.reordered.length === 0 ? `, diverges from it at ${pair.divergesAt}` : '';
  const behind = source.member.last.index - survey.member.last.index;
  const ends =
    behind > 0 ? `ends ${counted(behind, 'entry', 'entries')} earlier` : 'its last entry is of an older term';
  return `${ends}${parted}${higherTerm ? `; current term ${terms} does not count` : ''}`;
}
