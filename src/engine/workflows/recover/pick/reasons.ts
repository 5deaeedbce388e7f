import type { RankedMember } from '../../../model/pick-report.ts';
import { resortWords } from './last-resort.ts';
import { clusterName } from './pick-clusters.ts';
import type { PickOutcome } from './pick-outcome.ts';
import { reasonFor } from './reason.ts';
import type { Survey } from './survey.ts';

/** Candidates in their order, then the disqualified, then members of other clusters. */
export function rankingOf({
  surveys,
  ranking,
  refused,
  pairs,
  clusters,
  isMixed,
  resort,
}: Omit<PickOutcome, 'report'>): RankedMember[] {
  const kin = ranking.order.map((candidate) => surveys.find((survey) => survey.member === candidate.member) as Survey);
  const order = [...kin, ...surveys.filter((survey) => !kin.includes(survey))];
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
      reason:
        disqualified ??
        (resort?.label === member.label && refused === null
          ? resortWords(resort)
          : refused === null
            ? reasonFor(survey, kin, ranking, pairs)
            : `a candidate, ${(isMixed ? clusterName(member.label, clusters) : null) ?? 'but no source can be named'}`),
    };
  });
}
