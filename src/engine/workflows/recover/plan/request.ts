import { type FileProgress } from '../../../system/tree.ts';
import type { PickReport } from '../../../model/pick-report.ts';
import { type RecoveryPlan } from '../../../model/plan.ts';
import type { OperatorFacts } from '../pick/facts.ts';
import type { SurveyedDisk } from '../pick/open-survey.ts';
import type { RecoveryTarget, SourceDirectory } from '../../../disk/recovery-target.ts';

/** What a plan is made of: what was surveyed, what was picked, what the operator decided. */
export interface PlanRequest {
  disks: SurveyedDisk[];
  report: PickReport;
  facts: OperatorFacts;
  /** The same as words, for the record. */
  factWords: string[];
  /** Label; default the pick's. */
  source?: string;
  inDoubt: 'keep' | 'drop';
  newClusterId: 'auto' | 'keep' | 'new';
  /** 0: never raise the revision. Null: raise it if this is Kubernetes data and it may go back. */
  bumpRevision: number | null;
  selfAddress: string | null;
  /** Address of each voter by id, name or label of its disk; null: the source becomes a cluster of one. */
  newAddresses?: Readonly<Record<string, string>> | null;
  /** See `Decision.raftProtocol`. */
  raftProtocol?: 2 | 3 | null;
  targetMembers: 3 | 5;
  /** Rules the operator lifted. */
  overrides: string[];
  /** Version of the tool. */
  tool: string;
  /** Names or ids of the members said to be gone permanently; empty: nothing was said. */
  dead: string[];
  connection: RecoveryPlan['connection'];
  quotaBytes?: number | null;
  now?: Date;
  randomHex?: (chars: number) => string;
  /** `user@host`. */
  by?: string;
  progress?: FileProgress;
  /** Which target takes a source; default the registry. */
  targets?: (source: SourceDirectory) => RecoveryTarget;
}
