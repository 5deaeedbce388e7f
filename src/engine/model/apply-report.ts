import type { CheckLine } from './check-line.ts';

/** One of the steps of an apply or undo. */
export interface AppliedStep {
  id: string;
  /** `backup`, `build`, `check`, `swap` of apply; `check`, `restore` of undo. */
  kind: string;
  status: 'not-started' | 'done' | 'already' | 'failed';
  durationMs: number;
  /** A few words on what was found or done. */
  detail: string;
}

/**
 * What the answer about a plan for several disks holds besides the first of them. Absent where one disk is meant.
 * @typeParam T The answer about one.
 */
export interface FurtherDisks<T> {
  /** The others that lie on this host. */
  further?: Omit<T, keyof FurtherDisks<T>>[];
  /** The members on other hosts, each with the command to run there. */
  elsewhere?: { label: string; command: string }[];
}

/** The answer of `recover apply`. */
export interface ApplyReport extends FurtherDisks<ApplyReport> {
  planId: string;
  /** `partial`: it ended before its last step; it comes with an error, and the steps tell how far it came. */
  state: 'preview' | 'applied' | 'already-applied' | 'resumed' | 'partial';
  dataDir: string;
  /** The location of the result: the data directory, or the directory given with `--into`. */
  result: string;
  backup: { id: string; path: string; sha256: string } | null;
  steps: AppliedStep[];
  /** The preflight checks, all of them, with what they found. */
  checks: CheckLine[];
  /** The reasons why the plan cannot be applied, most serious first; empty if it can. `exit` is 4 or 7. */
  refusals: ApplyRefusal[];
  neededBytes: number;
  freeBytes: number | null;
  durationMs: number;
}

/** A rule that stands in the way of an apply or undo. */
export interface ApplyRefusal {
  rule: string;
  exit: number;
  message: string;
  hint: string;
}

/** The answer of `recover undo`. */
export interface UndoReport extends FurtherDisks<UndoReport> {
  planId: string;
  /** `partial`: it ended before its last step, with an error. */
  state: 'preview' | 'undone' | 'already-undone' | 'resumed' | 'partial';
  dataDir: string;
  steps: AppliedStep[];
  checks: CheckLine[];
  refusals: ApplyRefusal[];
  /** The directory to which the undo moved the data that it replaced; null if nothing had to be kept. */
  setAside: string | null;
  durationMs: number;
}

/** The progress of a recovery, according to its journal. */
export interface RecoveryStatus extends FurtherDisks<RecoveryStatus> {
  planId: string;
  dataDir: string;
  state: 'planned' | 'applying' | 'applied' | 'undoing' | 'undone';
  /** When the running result passed `recover verify`; absent where it did not since the plan was applied. */
  verifiedAt?: string;
  /** Last step that is known finished, and what would go on. */
  lastStep: string | null;
  backup: { id: string; path: string; sha256: string } | null;
  events: { at: string; event: string; detail: string }[];
}
