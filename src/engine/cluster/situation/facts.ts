import type { InspectorError, RefusedError } from '../../errors.ts';
import type { MissingCredentials } from '../../live/client-conventions.ts';
import type { MemberList } from '../../live/member-list.ts';
import type { MembershipRules } from '../../live/membership-rules.ts';
import type { Evidence } from '../../model/evidence.ts';
import type { Forecast } from '../../model/forecast.ts';
import type { TermRun } from '../../model/member-report.ts';
import type { VoterAnswer } from '../../model/other-voters.ts';
import type { IndexRange } from '../../model/pick-report.ts';
import type { RestoredBackup, OldVoter, OldVoters, RunReport } from '../../model/run-report.ts';
import type { Salvage } from '../../model/salvage.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { WorkloadState } from '../../model/workload.ts';
import type { Fact } from '../fact.ts';
import type { HistoryComparison } from '../history.ts';
import type { PickOutcome } from '../pick/pick-outcome.ts';
import type { StateDifference } from '../verdicts.ts';
import type { HostFacts } from '../view.ts';
import type { Decision } from './decision.ts';

/** The decision to make a cluster of one on a host, from its own data or from a snapshot. */
export interface Rebuild {
  readonly host: string;
  readonly changeId: string;
  /** The name of the plan, or of the restored directory, in the case, and the revision at which it continues. */
  readonly from:
    | { readonly plan: string; readonly revision?: number | null }
    | { readonly restored: string; readonly revision: number | null };
  /** The id that the member has in the new data, if it is known. */
  readonly memberId: string | null;
  /** The members of the old cluster, and the last of its entries that is kept. */
  readonly former: {
    readonly ids: readonly string[];
    readonly lastIndex: number;
    readonly lastTerm?: number | undefined;
    /** The last terms of the log that is kept. The journal of an older release lacks them. */
    readonly terms?: readonly TermRun[];
  };
  /** The members that the hosts held before, and how far they had committed. The journal of an older release lacks it. */
  readonly replaced?: {
    readonly ids: readonly string[];
    readonly index: number;
    /** Set unless they are known to have held all that a restore has put in their place, and to be of that cluster. */
    readonly isForeign?: true;
    /** The timeline that was read from a repository, and where it ended. */
    readonly backups?: { readonly timeline: number; readonly index: number; readonly isNewest: boolean };
  };
  readonly isKubernetes: boolean;
  /** Set for a restore, except in the journal of an older release. */
  readonly backup?: RestoredBackup;
  /** What the operator has to know about the new data, for the report. */
  readonly notes?: readonly string[];
}

/** How far an attempt to bring a host into the cluster has got. */
export type RejoinStage = 'setting-aside' | 'joining' | 'ended';

/** What the journal says about a host. */
export interface HostHistory {
  /** How far the last attempt to add it has got. */
  readonly rejoin: RejoinStage | null;
  /** Whether it has not been added since the rebuild. */
  readonly mayHoldOldData: boolean;
  /** Whether the preview that led to the rebuild could not look at it, so that its loss does not cover this host. */
  readonly wasUnseen?: boolean;
  /** Whether the run has rebuilt it or added it. */
  readonly isRenewed: boolean;
  /** Whether the operator has confirmed a preview that gave up its committed writes, and its data is still in place. */
  readonly isGivenUp: boolean;
  /** Why its last start failed, unless the run has done something else there since. */
  readonly failedStart: string | null;
  readonly hasFailedStepDown?: true;
}

/** What the journal says about the incident. */
export interface RunFacts {
  readonly caseDir: string;
  readonly rebuild:
    | (Rebuild &
        Pick<RunReport, 'source' | 'loss'> & {
          readonly stage: 'decided' | 'rebuilt' | 'verified';
          /** Set if the source shows that it has the new data, although the stage is `decided`. */
          readonly isSwapped?: boolean;
        })
    | null;
  /** The old voters that were unaccounted for when the rebuild was confirmed. */
  readonly oldVoters: OldVoters | null;
  /** The source of the rebuild and the hosts that have joined it, by the names of those hosts. */
  readonly renewed?: readonly OldVoter[];
  /** The hosts that the rebuild has found with old data, and that cannot be reached any more. */
  readonly lostSince?: readonly string[];
  /** The words of `--replace` that an earlier command was given too. */
  readonly repeated: readonly string[];
  readonly hosts: ReadonlyMap<string, HostHistory>;
}

export const NO_RUN: RunFacts = { caseDir: '', rebuild: null, oldVoters: null, repeated: [], hosts: new Map() };

export interface BackupFacts {
  readonly snapshot: SnapshotFileReport;
  readonly flag: '--snapshot' | '--repo' | 'profile';
  /** Set if the operator has named a point to go back to. It completes "its state ". */
  readonly point?: string | undefined;
  /** The members of all clusters that the repository holds, or that were restored from those. */
  readonly kin?: readonly string[];
  /** The last entry that the log of the repository proves committed, or 0. */
  readonly shippedTo: number;
  /** Absent if the snapshot does not say when it was taken. */
  readonly ageMs?: number | undefined;
  /** Null if the format does not show it. */
  readonly product: { readonly name: string; readonly title: string } | null;
}

/** Everything that is known before the first question. */
export interface CourseFacts {
  readonly product: Pick<MembershipRules, 'rejoinsWithOldId' | 'learnsNewAddresses'> & {
    readonly name: string;
    readonly title: string;
    /** Whether a disk can show that a cluster holds only what the programs beside it create in any empty one. */
    readonly recognisesDefaults: boolean;
    /** Whether the question `unwritten` can be answered. */
    readonly recognisesOwnCommands: boolean;
    /** Whether the question `aheadOfLog` can have the answer yes. */
    readonly forcingCutsLog: boolean;
    /** Whether `kv restore` works for it. */
    readonly restoresKeys: boolean;
  };
  /** The title of the installer that owns the cluster. Its own commands then carry the course out. */
  readonly installer?: string | undefined;
  readonly hosts: readonly HostFacts[];
  /** The hosts that do not answer at all. */
  readonly missing: readonly (InspectorError & { readonly host: string })[];
  readonly workload?: WorkloadState | undefined;
  /** Set if the servers are containers of one machine, so that no network can hide one of them. */
  readonly areContained?: true;
  readonly backup: BackupFacts | null;
  readonly run: RunFacts;
  readonly flags: {
    readonly keep: string | null;
    readonly replace: readonly string[];
    readonly selfAddress: string | null;
    readonly overrides: readonly string[];
    /** Set if the new cluster is cut off from all other machines, as in a drill. */
    readonly isCutOff?: true;
    /** The least that a salvage has to give to be used. If it is absent, none is looked for. */
    readonly salvage?: Salvage['result'];
  };
}

export interface DiskFacts {
  readonly evidence: Evidence;
  /** Why a server could not start on it, or null if one could. */
  readonly fault: string | null;
  /** Whether it is a cluster of one that holds only what the programs beside it create in any empty cluster. */
  readonly hasOnlyDefaults: boolean;
  /** Set if none of its files is a log, a snapshot or a database. */
  readonly holdsNoStore?: boolean;
}

export interface RankingFacts {
  readonly outcome: PickOutcome;
  /** What a recovery from the best of these disks may lose. */
  readonly loss: RunReport['loss'];
}

export interface SalvageFacts {
  readonly best: (RankingFacts & { readonly label: string; readonly salvage: Salvage }) | null;
  /** Why nothing can be saved of the other damaged disks, as sentences. */
  readonly hopeless: readonly string[];
}

/** What restoring the backup would do, with the logs of some hosts. */
export interface RestoreFacts extends Pick<RunReport, 'loss' | 'risks'> {
  /** Completes "…, so ". */
  readonly effect: string;
  /** Whether a log is replayed on the snapshot. With a rival, that means that the result holds more than the rival. */
  readonly isReplayed: boolean;
  /** Set if going on without the replay would give up writes. */
  readonly refusal: RefusedError | null;
  /** Set if the log could not be examined, so that this is not known. */
  readonly doubt: string | null;
}

export interface NetworkFacts {
  /** The IP addresses of the host, without loopback and link-local ones. */
  readonly own: readonly string[];
  /** The IP addresses of each name that was asked for, as the host resolves it. Empty if it does not. */
  readonly resolved: Readonly<Record<string, readonly string[]>>;
}

/** The facts that take time or bandwidth to get. The decision asks for those that it needs. */
export interface Questions {
  disk: { about: { host: string }; answer: DiskFacts };
  /** How far the cluster that serves on a host has got by now. */
  position: { about: { host: string }; answer: Fact<Pick<MemberList, 'commitIndex' | 'term'>> };
  /** How the disk of a host relates to the log of another, whose history survives. */
  history: { about: { host: string; survivor: string }; answer: HistoryComparison };
  /** Whether the database of a host may hold writes that new members would not get from its log. */
  aheadOfLog: { about: { host: string }; answer: Fact<boolean> };
  /** The commands that a forced start has cut from the log of a host, or null if what was read of it shows none. */
  cutCommands: { about: { host: string }; answer: IndexRange | null };
  /** Whether the members of the cluster that serves on these hosts hold different data. */
  states: { about: { hosts: readonly string[] }; answer: StateDifference };
  /** Whether one of these running servers gets a leader, and keeps it, within the time that elections take. */
  leader: { about: { hosts: readonly string[] }; answer: boolean };
  /** Whether the leader goes on calling the member on a host unhealthy, for longer than a start takes to settle. */
  stalled: { about: { host: string }; answer: boolean };
  ranking: { about: { hosts: readonly string[]; admitsNonVoters?: true }; answer: RankingFacts };
  /** The best that can be saved of the damaged disks among these, with the ranking that has it as its source. */
  salvage: { about: { hosts: readonly string[] }; answer: SalvageFacts };
  /** The writes on a disk of the old cluster that the rebuild did not keep. */
  laterWrites: { about: { host: string }; answer: HistoryComparison['unshared'] };
  /** Whether voters on other machines run, as the host reaches them. */
  otherVoters: { about: { host: string; voters: readonly OldVoter[] }; answer: readonly VoterAnswer[] };
  /** `rival` is the host that is recovered unless the restore keeps more. */
  restore: { about: { hosts: readonly string[]; rival: string | null }; answer: RestoreFacts };
  /** Whether a host has its whole log, and no client has written any of it. */
  unwritten: { about: { host: string }; answer: boolean };
  network: { about: { host: string; names: readonly string[] }; answer: NetworkFacts };
  /**
   * What stands in the way of stopping, configuring and starting the server on a host. `joins` is a host of the cluster
   * that the server is going to join, if that cluster serves already.
   */
  server: {
    about: { host: string; change: 'restart' | 'first' | 'join'; joins?: string; isRebuilt?: true };
    answer: Forecast;
  };
  /** Why this machine could not connect to the server of a host once it runs, or null if it could. */
  connection: { about: { host: string }; answer: InspectorError | null };
  /** The credentials that the cluster will ask for and the operator has not given, or null. */
  credentials: {
    about: { host: string; data: 'disk' | 'backup' | 'live'; removesMembers: boolean; rival?: string | null };
    answer: MissingCredentials | null;
  };
  /** What stands in the way of building and installing the new data, or of an election among the old members. */
  rebuild: { about: { decision: Decision }; answer: Forecast };
}

export type QuestionKind = keyof Questions;
export type About<Kind extends QuestionKind> = Questions[Kind]['about'];
export type AnswerTo<Kind extends QuestionKind> = Questions[Kind]['answer'];
export type Question = { [Kind in QuestionKind]: { readonly kind: Kind; readonly about: About<Kind> } }[QuestionKind];

export interface OpenQuestions {
  readonly questions: readonly Question[];
}

/** The answers so far, by `keyOf` their questions. */
export type Answers = ReadonlyMap<string, unknown>;

export function keyOf(question: Question): string {
  return JSON.stringify(question);
}

/** Ends a decision that cannot go on without these answers. It never leaves `Inquiry.attempt`. */
class Unanswered extends Error {
  constructor(readonly questions: readonly Question[]) {
    super('the decision needs more facts');
  }
}

/** Looks up answers. */
export class Inquiry {
  private constructor(private readonly answers: Answers) {}

  /** Returns the result of a decision, or the questions that it has run into. */
  static attempt<T>(answers: Answers, decide: (inquiry: Inquiry) => T): T | OpenQuestions {
    try {
      return decide(new Inquiry(answers));
    } catch (error) {
      if (error instanceof Unanswered) return { questions: error.questions };
      throw error;
    }
  }

  /** @throws {Unanswered} With all of these questions that are open, so that they are asked at the same time. */
  require(questions: readonly Question[]): void {
    const open = questions.filter((question) => !this.answers.has(keyOf(question)));
    if (open.length > 0) throw new Unanswered(open);
  }

  askAll<Kind extends QuestionKind>(kind: Kind, subjects: readonly About<Kind>[]): AnswerTo<Kind>[] {
    const questions = subjects.map((about) => ({ kind, about }) as Question);
    this.require(questions);
    return questions.map((question) => this.answers.get(keyOf(question)) as AnswerTo<Kind>);
  }

  ask<Kind extends QuestionKind>(kind: Kind, about: About<Kind>): AnswerTo<Kind> {
    return this.askAll(kind, [about])[0] as AnswerTo<Kind>;
  }
}
