import type { DrillRecord } from './drill-record.ts';
import type { RepositoryPlace } from './proof.ts';
import type { KeyFact, ReportTile, TrendPoint } from './report-page.ts';

/** The times from `fromMs` up to, and not including, `toMs`. Both begin a day in UTC. */
export interface Period {
  /** As it is shown: `2027`, `2027 Q1`, `2026-05-01 to 2027-04-30`. */
  readonly name: string;
  readonly fromMs: number;
  readonly toMs: number;
}

type Verdict = DrillRecord['verdict'];

/** How many runs have ended with each verdict. */
export type Tally = Readonly<Record<Verdict, number>>;

/** A whole quarter, also if the period has only a part of it. */
export interface HistoryQuarter {
  readonly name: string;
  readonly hasEnded: boolean;
  /** False if it ends before the first drill is due. */
  readonly isOwed: boolean;
  readonly isGap: boolean;
  readonly drills: Tally;
  readonly rehearsals: Tally;
}

export type Stamp = 'COMPLETE' | 'ON TRACK' | 'INCOMPLETE' | 'FAILING' | 'GAPS';

export interface HistoryDuty {
  /** When the last pass that still counts began. */
  readonly passedAt: string | null;
  /** An RFC 3339 date, or null if it is due at once. */
  readonly dueOn: string | null;
  readonly isDue: boolean;
}

/** A repository, or the files of one cluster, as its own evidence shows it. */
export interface HistoryBackup {
  readonly name: string;
  readonly repository: RepositoryPlace | null;
  readonly product: string;
  readonly clusterId: string | null;
  readonly firstBackupAt: string;
  /** Any restore of the newest state meets it. */
  readonly rehearsal: HistoryDuty;
  readonly drill: HistoryDuty;
  /** These three are of the period. */
  readonly stamp: Stamp;
  readonly quarters: readonly HistoryQuarter[];
  readonly longestGapMs: number | null;
}

export interface HistoryDrill {
  readonly id: string;
  readonly startedAt: string;
  readonly scenario: string;
  readonly where: string;
  /** The repository or file that a restore drill has restored, and the digest of its snapshot. */
  readonly source: string | null;
  readonly sha256: string | null;
  readonly operator: string | null;
  readonly rto: HistoryMeasure;
  readonly rpo: HistoryMeasure;
  readonly verdict: Verdict;
}

export interface HistoryMeasure {
  readonly measured: string | null;
  readonly limit: string | null;
  readonly isMissed: boolean;
}

/** One run that did not pass, or several in a row with the same reason. */
export interface HistoryFailure {
  readonly id: string;
  readonly name: string;
  readonly firstAt: string;
  readonly lastAt: string;
  readonly count: number;
  readonly verdict: Verdict;
  /** What it says about the backup or the cluster until a later run passes. */
  readonly weight: 'failure' | 'doubt' | 'none';
  readonly reason: string;
  /** When the same kind of run next passed, also after the period. Null if it has not. */
  readonly passedAt: string | null;
}

export interface HistoryMonth {
  /** `2027-01`. */
  readonly name: string;
  /** The days that have begun and belong to the period. `runs` describes each rehearsal of that day. */
  readonly days: readonly { readonly day: number; readonly tally: Tally; readonly runs: readonly string[] }[];
  readonly scheduled: Tally;
  readonly manual: Tally;
  readonly verifications: Tally;
  readonly medianRestoreMs: number | null;
}

export interface HistoryTrend {
  readonly name: string;
  readonly points: readonly (TrendPoint & { readonly atMs: number; readonly rtoMs: number })[];
}

/** The content of the page that `drill history` writes. */
export interface HistoryPage {
  readonly stamp: Stamp;
  readonly period: Period;
  readonly facts: { name: string; value: string }[];
  readonly tiles: ReportTile[];
  readonly keyFacts: KeyFact[];
  readonly backups: readonly HistoryBackup[];
  /** Those of the drills that restore no backup. */
  readonly otherQuarters: readonly HistoryQuarter[];
  readonly drills: readonly HistoryDrill[];
  readonly failures: readonly HistoryFailure[];
  /** Empty if the period has no rehearsal and no verification. */
  readonly months: readonly HistoryMonth[];
  readonly trends: readonly HistoryTrend[];
  /** What could not be read, or is not finished. */
  readonly warnings: readonly string[];
}
