// When a backup was last proven, and when its next rehearsal and its next restore drill are due. It reads nothing.
import { showTime } from '../../../model/measure-words.ts';
import { type Basis, FAILURES } from '../../../model/proof.ts';
import { type Catalog, isFuture } from '../history/types.ts';
import { timeInName } from '../record.ts';
import type { AttemptName } from './attempt.ts';
import { findChange, isSameCluster } from './basis.ts';

/** A drill at this interval misses no quarter. */
export const USUAL_PERIOD_MS = 90 * 86_400_000;

export interface Proof extends Pick<AttemptName, 'kind' | 'mode' | 'outcome'> {
  readonly atMs: number;
  readonly basis?: Basis | undefined;
}

/** What is known of one repository. */
export interface BackupEvidence {
  /** Its own attempts and no others, the oldest first. */
  readonly proofs: readonly Proof[];
  readonly firstBackupMs: number;
  /** That of its present backup. Null if it has none, and undefined if it was not read. */
  readonly basis: Basis | null | undefined;
}

export interface Duty {
  /** When the last pass that still counts began. */
  readonly passedMs: number | null;
  /** Null if it is due at once, and not because of its age. */
  readonly dueMs: number | null;
  readonly isDue: boolean;
  /** Says why the last pass does not count, if it does not. */
  readonly lapse: string | null;
}

export interface Duties {
  /** Any restore of the newest state meets it, so `passedMs` is the last proven restore, as `doctor` gives it. */
  readonly rehearsal: Duty;
  /** A restore drill practises the procedure, with whatever point. */
  readonly drill: Duty;
}

/** A backup that has never been restored is due for a rehearsal at once, and for a drill one period after it began. */
export function judgeDuties(
  { proofs, firstBackupMs, basis }: BackupEvidence,
  nowMs: number,
  { rehearsalMs = USUAL_PERIOD_MS, drillMs = USUAL_PERIOD_MS }: Partial<Record<'rehearsalMs' | 'drillMs', number>> = {},
): Duties {
  const decided = proofs.filter(
    ({ atMs, outcome }) => !isFuture(atMs, nowMs) && (outcome === 'passed' || FAILURES.includes(outcome)),
  );
  const judge = (runs: Proof[], periodMs: number, firstDueMs: number | null, explain: typeof findChange): Duty => {
    const passed = runs.findLast(({ outcome }) => outcome === 'passed');
    const change = passed === undefined || basis === undefined ? null : explain(passed.basis, basis);
    const passedMs = passed === undefined || change !== null ? null : passed.atMs;
    const dueMs = runs.at(-1) !== passed ? null : passedMs === null ? firstDueMs : passedMs + periodMs;
    const lapse =
      change && `the ${passed?.kind} that began at ${showTime(passed?.atMs ?? 0)} does not count, because ${change}`;
    return { passedMs, dueMs, isDue: dueMs === null || nowMs > dueMs, lapse };
  };
  // A drill of an earlier cluster's timeline must not hide the last one of the present cluster.
  const isAside = (proof: Proof): boolean =>
    proof.mode === 'point' && proof.basis !== undefined && basis != null && !isSameCluster(proof.basis, basis);
  const drills = decided.filter((proof) => proof.kind === 'drill' && !isAside(proof));
  return {
    rehearsal: judge(decided.filter(judgesNewestState), rehearsalMs, null, findChange),
    drill: judge(drills, drillMs, firstBackupMs + drillMs, findOtherCluster),
  };
}

/** A drill can also fail on its spares, so only a pass and damage are its verdicts on the backup. */
export function judgesNewestState({ kind, mode, outcome }: Omit<Proof, 'atMs'>): boolean {
  if (kind === 'verification' || mode === 'point') return false;
  return kind !== 'drill' || outcome === 'passed' || outcome === 'damaged';
}

/** New keys call for a rehearsal, and leave a drill as it is. */
function findOtherCluster(proven: Basis | undefined, present: Basis | null): string | null {
  return proven !== undefined && present !== null && isSameCluster(proven, present)
    ? null
    : findChange(proven, present);
}

/** A prune removes the first snapshots, and leaves the name of their log and the attempts. */
export function findFirstBackupMs(
  { backups, timelines, nowMs }: Catalog,
  proofs: readonly Pick<Proof, 'atMs'>[],
): number {
  return [
    ...backups.map(({ fromMs }) => fromMs),
    ...timelines.flatMap(({ histories }) => histories.map(({ history }) => timeInName(history))),
    ...proofs.map(({ atMs }) => atMs),
  ].reduce((first, atMs) => (atMs < first ? atMs : first), nowMs);
}
