import type { BlockedVoter } from '../../../model/block.ts';
import type { InstallerProcedure } from '../../../model/cluster-installer.ts';
import type { Replay } from '../../../operations/replay/plan.ts';
import type { RunBackup } from './options.ts';
import type { Decision, HostDecision } from '../../../cluster/situation/decision.ts';
import type { SurveyedHost } from './survey.ts';

export { hostsWith, names } from '../../../cluster/situation/decision.ts';

export interface HostCourse extends Omit<HostDecision, 'host'> {
  readonly host: SurveyedHost;
}

export interface BlockPlan {
  /** The old voters that a rebuild adds to the block of its source. */
  readonly added: readonly BlockedVoter[];
  /** All that the members are certain to block or remember afterwards. */
  readonly kept: readonly BlockedVoter[];
  /** The hosts of members whose block differs from what the cluster should have. */
  readonly uneven: readonly string[];
}

export const NO_BLOCKS: BlockPlan = { added: [], kept: [], uneven: [] };

/** A decision, together with what is needed to carry it out. */
export interface Course extends Omit<Decision, 'hosts'> {
  readonly hosts: readonly HostCourse[];
  /** With `restore`, the log that is applied to the snapshot. A continued run has its result in the case. */
  readonly replay?: Replay | undefined;
  /** What was given to `--snapshot`, or downloaded. */
  readonly backup?: RunBackup;
  /** The revisions at which earlier runs have continued this cluster. */
  readonly recordedRevisions?: readonly number[];
  readonly blocks?: BlockPlan;
  /** Set if an installer owns the cluster. The operator then carries the course out. */
  readonly procedure?: InstallerProcedure;
}
