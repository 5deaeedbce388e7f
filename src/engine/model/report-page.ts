import type { CheckLine } from './check-line.ts';
import type {
  DrillObjective,
  DrillRecord,
  DrillStep,
  DrillTimeline,
  FollowUp,
  ReportEvent,
  ReportHost,
} from './drill-record.ts';

export type Tone = 'good' | 'bad' | 'caution';

/** A line on the first screen of a report about a backup. */
export interface KeyFact {
  name: string;
  /** The word with which it begins, if it is good or bad news. */
  verdict?: { text: string; tone: Tone };
  value: string;
  sha256?: string;
}

/** One of the four figures that a manager reads first. */
export interface ReportTile {
  name: string;
  /** With its unit: `3.8 s`, `0`. */
  measured: string;
  limit: string | null;
  /** Set if the operator did not set the limit. */
  isDefault?: true;
  /** Part of the limit that was used, 0 and up; null without a limit. */
  ratio: number | null;
  ok: boolean | null;
  /** Since the last run: `-0.6 s`; null without one. */
  change: string | null;
  /** What the figure counts, in a few words. */
  note?: string;
}

/** A past run of the same scenario. */
export interface TrendPoint {
  id: string;
  /** RFC 3339 full-date. */
  date: string;
  rtoMs: number | null;
  limitMs: number | null;
  isDefault?: true;
  verdict: 'pass' | 'fail' | 'could-not-run';
}

/** The verdict on a recovery whose result this tool cannot query, and that no check of the operator's has proven. */
export const APPLIED = 'APPLIED, not verified by this tool';

/** The content of a drill or recovery report. HTML, Markdown, JUnit and terminal output are all rendered from it. */
export interface ReportPage {
  kind: 'drill' | 'recovery';
  verdict: 'PASS' | 'FAIL' | 'COULD NOT RUN' | 'RECOVERED' | 'PARTLY RECOVERED' | 'NOT RECOVERED' | typeof APPLIED;
  title: string;
  id: string;
  /** With zone, for people. */
  date: string;
  /** Service, environment, cluster and the like. */
  facts: { name: string; value: string }[];
  /** For FAIL: what failed, and the step it belongs to. */
  failure: { text: string; step: number | null } | null;
  tiles: ReportTile[];
  keyFacts?: KeyFact[];
  /** Whether the steps and the checks that have passed are folded away on a screen. */
  isFolded?: true;
  statement: string[];
  /** The recovery time and the data loss, as sentences. */
  measures?: { name: string; value: string }[];
  hosts?: ReportHost[];
  events?: ReportEvent[];
  timeline: DrillTimeline | null;
  objectives: DrillObjective[];
  leaderLoss?: DrillRecord['leaderLoss'];
  decision: string[];
  steps: DrillStep[];
  checks: CheckLine[];
  followUps: (FollowUp & { ageDays: number; fate: string | null })[];
  trend: {
    points: TrendPoint[];
    scenarios: string[];
    quarters: string[];
    cells: { scenario: string; quarter: string; verdict: TrendPoint['verdict'] }[];
  } | null;
  provenance: { name: string; value: string }[];
  artefacts: { name: string; sha256: string }[];
  /** The drill file or the plan, in full. */
  source: { name: string; text: string } | null;
  controls: string[];
}
