import type { Finding } from '../../../model/finding.ts';
import type { CommittedHistory, PickReport } from '../../../model/pick-report.ts';
import type { PairComparison } from './divergence.ts';
import type { ClusterGroup } from './lineage.ts';
import type { LastResort } from './last-resort.ts';
import type { ProofReport } from './proof.ts';
import type { Ranking } from './rank.ts';
import type { StateComparison } from './states.ts';
import type { Survey } from './survey.ts';

/** The answer with everything a screen wants to know of how it was found. */
export interface PickOutcome {
  report: PickReport;
  findings: Finding[];
  /** Why no source is named, as a sentence; null when one is. */
  refused: string | null;
  surveys: Survey[];
  pairs: readonly PairComparison[];
  ranking: Ranking;
  proof: ProofReport;
  clusterId: string | null;
  /** Every cluster that was read. */
  clusters: readonly ClusterGroup[];
  /** It is unknown which cluster is meant: nothing of one says anything of another. */
  isMixed: boolean;
  /** Voters of the source's configuration that no surveyed disk belongs to. */
  unread: { id: string; name: string; dead: boolean }[];
  states: StateComparison;
  /** Two, where two were committed; else none. */
  histories: CommittedHistory[];
  /** Set where no disk qualifies and the source goes on from its snapshot alone. */
  resort: LastResort | null;
}
