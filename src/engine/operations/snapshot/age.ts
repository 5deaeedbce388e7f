import path from 'node:path';
import { RefusedError } from '../../errors.ts';
import { finding, type Finding } from '../../model/finding.ts';
import { showDuration } from '../../model/measure-words.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { commandText } from '../../model/command.ts';

/** How far the clock of a server may be ahead of the local one. */
const CLOCKS_APART_MS = 60_000;
export const TOO_OLD = 'snapshot-too-old';
export const AGE_UNKNOWN = 'snapshot-age-unknown';

type Times = Pick<SnapshotFileReport, 'takenAt' | 'fileTime'>;
type Dated = Times & Pick<SnapshotFileReport, 'path' | 'verdict' | 'isUnconfirmed'>;

export interface AgeLimits {
  /** The maximum age of the newest usable snapshot. */
  readonly maxAgeMs?: number | undefined;
  /** Whether the time of a file proves nothing. That is the default with `maxAgeMs`. */
  readonly requiresRecordedAge?: boolean | undefined;
}

/** The age that a snapshot records. Null if it does not record its time, or if that time is in the future. */
export function recordedAge({ takenAt }: Pick<Times, 'takenAt'>, nowMs: number): number | null {
  const ageMs = nowMs - Date.parse(takenAt ?? '');
  return ageMs >= -CLOCKS_APART_MS ? Math.max(0, ageMs) : null;
}

/** The recorded age, or else that of the file, which is too low for a copy. Null if there is no time at all. */
export function snapshotAge(times: Times, nowMs: number): number | null {
  const at = times.fileTime ?? times.takenAt;
  return recordedAge(times, nowMs) ?? (at === null ? null : Math.max(0, nowMs - Date.parse(at)));
}

/**
 * A snapshot as the JSON of a command shows it, where the time of the file stands in for a missing `takenAt`. Never
 * pass the result to a workflow, because workflows take `takenAt` to be exact.
 */
export function withShownTime<Snapshot extends Times>(snapshot: Snapshot): Snapshot {
  return { ...snapshot, takenAt: snapshot.takenAt ?? snapshot.fileTime ?? null };
}

/** Reports the usable snapshots whose age is that of their file, in one finding for each cause. */
export function ageFindings(snapshots: readonly Dated[], nowMs: number): Finding[] {
  const guessed = snapshots.filter(
    (each) => each.verdict !== 'bad' && recordedAge(each, nowMs) === null && snapshotAge(each, nowMs) !== null,
  );
  const report = (group: readonly Dated[], cause: string, fix: string): Finding[] => {
    const [first] = group;
    if (first === undefined) return [];
    const names = path.basename(first.path) + (group.length === 1 ? '' : ` and ${group.length - 1} more`);
    const message = `${names}: ${cause}, so its age is taken from the time of the file, which may be a later copy`;
    return [finding(AGE_UNKNOWN, 'warn', message, { file: first.path, namesPlace: true, fix })];
  };
  return [
    ...report(
      guessed.filter(({ takenAt }) => takenAt === null),
      'the snapshot does not say when it was taken',
      `Take backups with ${commandText('snapshot save')}, or name each backup with its time in UTC, ` +
        'as in 2026-12-26T055125Z.snap',
    ),
    ...report(
      guessed.filter(({ takenAt }) => takenAt !== null),
      'the snapshot says that it was taken in the future',
      'Check the clocks of this host and of the one that took the snapshot',
    ),
  ];
}

/**
 * Judges the ages of the snapshots at one path. With `maxAgeMs`, one of the usable ones has to be recent enough.
 * `isUnproven` is set if only the time of a file says so, or if no majority has confirmed the newest one.
 */
export function judgeAge(
  reports: readonly Dated[],
  target: string,
  { maxAgeMs, requiresRecordedAge = maxAgeMs !== undefined }: AgeLimits,
  nowMs: number,
): { findings: Finding[]; isTooOld: boolean; isUnproven: boolean } {
  const guessed = ageFindings(reports, nowMs);
  const intact = reports.filter(({ verdict }) => verdict !== 'bad');
  const confirmed = intact.filter(({ isUnconfirmed }) => isUnconfirmed !== true);
  const agesOf = (group: readonly Dated[]): number[] => group.map((each) => snapshotAge(each, nowMs) ?? Infinity);
  const isUnconfirmed = Math.min(...agesOf(intact)) < Math.min(...agesOf(confirmed));
  if (maxAgeMs === undefined)
    return {
      findings: guessed,
      isTooOld: false,
      isUnproven: isUnconfirmed || (requiresRecordedAge && guessed.length > 0),
    };
  const usable = confirmed.length > 0 ? confirmed : intact;
  const ages = agesOf(usable);
  const leastMs = Math.min(...ages);
  if (leastMs <= maxAgeMs) {
    const isRecorded = usable.some((report) => (recordedAge(report, nowMs) ?? Infinity) <= maxAgeMs);
    return { findings: guessed, isTooOld: false, isUnproven: isUnconfirmed || (requiresRecordedAge && !isRecorded) };
  }
  // A snapshot is at least as old as its file, so the time of a file does prove that it is too old.
  const newest = Number.isFinite(leastMs) ? usable[ages.indexOf(leastMs)] : undefined;
  const message =
    newest === undefined
      ? `${target}: no usable snapshot to measure`
      : `${target}: the newest usable snapshot is ${recordedAge(newest, nowMs) === null ? 'at least ' : ''}` +
        `${showDuration(leastMs)} old, which is over the limit of ${showDuration(maxAgeMs)}`;
  const fix = 'Take a new snapshot, and find out why the scheduled one did not run';
  return { findings: [finding(TOO_OLD, 'warn', message, { fix }), ...guessed], isTooOld: true, isUnproven: false };
}

/** For the commands that act on one snapshot. @throws {RefusedError} `snapshot-age-unknown`. */
export function requireRecordedAge(snapshot: Dated, nowMs: number): void {
  const [unknown] = ageFindings([snapshot], nowMs);
  if (unknown !== undefined)
    throw new RefusedError(
      AGE_UNKNOWN,
      unknown.message,
      'To use this snapshot anyway, leave out --require-recorded-age',
    );
}
