import { finding, type Finding } from '../../model/finding.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { withCheck } from '../../disk/snapshots/check-list.ts';
import { commandText } from '../../model/command.ts';

/** How far the clock of a server may be ahead of the local one. */
const CLOCKS_APART_MS = 60_000;
const TOO_OLD = 'snapshot-too-old';

export interface JudgedAge {
  readonly reports: SnapshotFileReport[];
  readonly findings: Finding[];
  readonly isTooOld: boolean;
}

/** The age of a snapshot. Null if it does not record its time, or if that time is in the future. */
export function snapshotAge({ takenAt }: Pick<SnapshotFileReport, 'takenAt'>, nowMs: number): number | null {
  const ageMs = nowMs - Date.parse(takenAt ?? '');
  return ageMs >= -CLOCKS_APART_MS ? Math.max(0, ageMs) : null;
}

/** A snapshot is at least as old as its file. */
export function minimumAge({ fileTime }: Pick<SnapshotFileReport, 'fileTime'>, nowMs: number): number {
  return fileTime === undefined ? 0 : Math.max(0, nowMs - Date.parse(fileTime));
}

/**
 * Checks whether one of the usable snapshots at a path is recent enough. The time of a file can prove that a snapshot
 * is too old, but never that it is recent, so a snapshot without its own time becomes unverifiable.
 */
export function judgeAge(reports: SnapshotFileReport[], target: string, maxAgeMs: number, nowMs: number): JudgedAge {
  const usable = reports.filter(({ verdict }) => verdict !== 'bad');
  if (usable.some((report) => (snapshotAge(report, nowMs) ?? Infinity) <= maxAgeMs))
    return { reports, findings: [], isTooOld: false };
  const doubtful = usable.filter(
    (report) => snapshotAge(report, nowMs) === null && minimumAge(report, nowMs) <= maxAgeMs,
  );
  if (doubtful.length > 0)
    return {
      reports: reports.map((report) =>
        doubtful.includes(report) ? withCheck(report, { name: 'age', ok: null, detail: whyUnknown(report) }) : report,
      ),
      findings: doubtful.map((report) =>
        finding('snapshot-age-unknown', 'warn', `${report.path}: the age is ${whyUnknown(report)}`, {
          file: report.path,
          namesPlace: true,
          fix:
            report.takenAt === null
              ? `Take snapshots with ${commandText('snapshot save')}, or name each with its time in UTC, as in 2026-12-26T055125Z.snap`
              : 'Check the clocks of this host and of the one that took the snapshot',
        }),
      ),
      isTooOld: false,
    };
  const ages = usable.map((report) => snapshotAge(report, nowMs) ?? minimumAge(report, nowMs));
  const newest = usable[ages.indexOf(Math.min(...ages))];
  const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;
  const message =
    newest === undefined
      ? `${target}: no usable snapshot to measure`
      : `${target}: the newest usable snapshot is ${snapshotAge(newest, nowMs) === null ? 'at least ' : ''}` +
        `${seconds(Math.min(...ages))} old, limit ${seconds(maxAgeMs)}`;
  const fix = 'Take a new snapshot, and find out why the scheduled one did not run';
  return { reports, findings: [finding(TOO_OLD, 'warn', message, { fix })], isTooOld: true };
}

function whyUnknown({ takenAt }: SnapshotFileReport): string {
  return takenAt === null
    ? 'not known, because the snapshot does not say when it was taken and the file may be a copy'
    : `not known, because the snapshot says that it was taken at ${takenAt}, which is in the future`;
}
