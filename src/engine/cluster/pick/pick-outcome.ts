import type { Finding } from '../../model/finding.ts';
import type { CommittedHistory, PickReport } from '../../model/pick-report.ts';
import type { PairComparison } from './divergence.ts';
import type { ClusterGroup } from './lineage.ts';
import type { LastResort } from './loss.ts';
import type { ProofReport } from './proof.ts';
import type { Ranking } from './rank.ts';
import type { StateComparison } from './states.ts';
import type { Survey } from './survey.ts';

/** The report together with the intermediate results, which screens and plans use. */
export interface PickOutcome {
  report: PickReport;
  findings: Finding[];
  /** The reason why no source was chosen; null if one was. */
  refused: string | null;
  surveys: Survey[];
  pairs: readonly PairComparison[];
  ranking: Ranking;
  proof: ProofReport;
  clusterId: string | null;
  /** Every cluster that was read. */
  clusters: readonly ClusterGroup[];
  /** Whether it is unknown which of several clusters is meant. */
  isMixed: boolean;
  /** The voters in the source's configuration whose data was not read. */
  unread: { id: string; name: string; dead: boolean }[];
  states: StateComparison;
  /** The two histories if two were committed, and otherwise empty. */
  histories: CommittedHistory[];
  /** Set if the source is a damaged member, of which only a part is kept. */
  resort: LastResort | null;
}

/** The surveyed members of the chosen cluster, in the order of the ranking. */
export function clusterSurveys({ ranking, surveys }: Pick<PickOutcome, 'ranking' | 'surveys'>): Survey[] {
  return ranking.order.flatMap((candidate) => surveys.find((survey) => survey.member === candidate.member) ?? []);
}
