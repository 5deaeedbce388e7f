import type { LaneState, ReportEvent, ReportHost } from '../../../model/drill-record.ts';
import type { LossVerdict } from '../../../model/pick-report.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { RunReport } from '../../../model/run-report.ts';
import type { TranscriptLine } from '../../../operations/install/case/case-files.ts';
import type { PlanFiles } from './read-case.ts';

/**
 * The record of one incident, from which its timeline and its page are made. `from-run.ts` fills it from the answer of
 * `recover run`, and `from-commands.ts` from what single commands such as `recover apply` have left in a case.
 * All times are in milliseconds since the epoch.
 */
export interface Incident {
  /** A run watches the cluster until it ends. Single commands see it only when the operator types one. */
  readonly recordedBy: 'run' | 'commands';
  /** A recovery is `begun` from its first recorded step on, and stays so when it is complete. */
  readonly state: 'previewed' | 'begun' | 'undone';
  readonly heading: Pick<ReportPage, 'verdict' | 'title' | 'id' | 'date' | 'facts' | 'failure'>;
  readonly summary: Summary;

  /** Whether the cluster did not serve when the recovery began. */
  readonly wasOutage: boolean;
  /** The start of the recovery. The start of the outage is not recorded. */
  readonly beganMs: number;
  readonly servingMs: number | null;
  readonly fullStrengthMs: number | null;
  /** The last event of the recovery. Null if there is none. */
  readonly endMs: number | null;

  /** After an undo, the sentences say what became of the data, and the verdict no longer applies. */
  readonly loss: { readonly verdict: LossVerdict; readonly sentences: readonly string[] };
  /** Set if a backup was restored, and that was not undone. */
  readonly restored?: RunReport['restored'];
  /** Null if they were not counted. */
  readonly voters: { readonly healthy: number; readonly wanted: number } | null;
  readonly hosts: ReportHost[];

  readonly phases: readonly Phase[];
  /** The first change of each member is its state at `beganMs`. */
  readonly members: readonly { readonly name: string; readonly changes: readonly StateChange[] }[];
  /** What the operator typed, if the recovery was made of single commands. */
  readonly commands: readonly TranscriptLine[];
  /** What a run did on each host. */
  readonly events?: ReportEvent[];
  readonly tasks: readonly Task[];

  /** Null if the recovery needed no plan, or its plan cannot be read. */
  readonly planFiles: PlanFiles | null;
  readonly provenance: ReportPage['provenance'];
  readonly artefacts: ReportPage['artefacts'];
  /** One sentence for each thing that could not be read. */
  readonly problems: readonly string[];
}

/** The five paragraphs with which a report opens. */
export interface Summary {
  readonly broke: string;
  readonly done: string;
  readonly proven: string;
  readonly notTested: string;
  readonly remains: string;
}

export interface Phase {
  name: string;
  fromMs: number;
  toMs: number;
  ok: boolean;
}

export interface StateChange {
  readonly state: LaneState;
  readonly atMs: number;
}

/** Something that a plan leaves to people. */
export interface Task {
  readonly id: string;
  readonly text: string;
  /** Null if the case does not show that it was done. */
  readonly seenDoneMs: number | null;
}
