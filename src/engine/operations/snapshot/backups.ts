import path from 'node:path';
import { InspectorError, UnknownStoreError } from '../../errors.ts';
import type { Finding } from '../../model/finding.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { FileSource, isFile } from '../../system/file-source.ts';
import { type SnapshotRow, toRows } from './cadence.ts';
import { noteIncrements, verifySnapshotPath } from './index.ts';
import type { VerifyOptions } from '../../disk/snapshots/reader.ts';
import { readZipDirectory } from '../../formats/archives/zip.ts';
import { unlessThrown } from '../../system/or-else.ts';
import { SnapshotFinder } from './find.ts';
import { unlessRejected } from '../../live/failures.ts';

/**
 * Whether a file is a backup. The `db` or the log of a member is not, and neither is an archive that may contain a
 * whole member.
 */
export async function isBackupFile(file: string): Promise<boolean> {
  if (!isFile(file)) return false;
  const finder = await SnapshotFinder.load();
  try {
    using source = FileSource.open(file);
    const { type, packed } = finder.identify(source);
    if (packed?.packing === 'zip') return !holdsSeveralFiles(source);
    if (packed !== null) return packed.packing !== 'tar' && packed.packing !== 'tar.gz';
    return type?.isBackup(path.basename(file)) ?? false;
  } catch (error) {
    if (error instanceof InspectorError) return false; // the error is reported when the file is opened as a member
    throw error;
  }
}

/** k3s zips a single snapshot. A zip whose directory cannot be read is also listed as a backup, a bad one. */
function holdsSeveralFiles(zip: FileSource): boolean {
  return unlessThrown(InspectorError, () => readZipDirectory(zip), []).filter(({ kind }) => kind === 'file').length > 1;
}

/** Lists the backups at a path that is not a data directory, newest first. Null if there are none. */
export async function listBackups(
  target: string,
  nowMs: number,
  options: VerifyOptions = {},
): Promise<{ rows: SnapshotRow[]; findings: Finding[] } | null> {
  const verification = await unlessRejected(
    UnknownStoreError,
    verifySnapshotPath(target, { ...options, listsIncrements: true }),
  );
  if (verification === null) return null;
  const timeOf = ({ takenAt, fileTime }: SnapshotFileReport): string => takenAt ?? fileTime ?? '';
  // File times only show the order of copying, so the index decides first if any snapshot lacks its own time.
  const isTimed = verification.reports.every(({ takenAt, verdict }) => takenAt !== null || verdict === 'bad');
  const reports = verification.reports.toSorted(
    (a, b) => (isTimed ? 0 : (b.index ?? -1) - (a.index ?? -1)) || timeOf(b).localeCompare(timeOf(a)),
  );
  const named = reports.map((report) => ({
    ...report,
    file: path.relative(target, report.path) || path.basename(report.path),
  }));
  return { rows: toRows(null, named, nowMs), findings: [...verification.findings, ...noteIncrements(reports)] };
}

/**
 * Gives each snapshot of a member the verdict of `snapshot verify`. A snapshot that the member cannot use stays bad.
 */
export async function judgeRows(
  member: MemberReport,
  rows: readonly SnapshotRow[],
  options: VerifyOptions = {},
): Promise<{ rows: SnapshotRow[]; findings: Finding[] }> {
  const judged: SnapshotRow[] = [];
  const findings: Finding[] = [];
  for (const row of rows) {
    const verified = row.verdict === 'bad' || !exists(row.path) ? null : await verifySnapshotPath(row.path, options);
    const verdict = verified?.reports[0]?.verdict ?? row.verdict;
    judged.push({ ...row, verdict });
    if (verdict === 'bad')
      findings.push(...(verified?.findings ?? []).map((finding) => ({ ...finding, member: member.label })));
  }
  return { rows: judged, findings };
}

function exists(file: string): boolean {
  return isFile(file) || isFile(path.join(file, 'meta.json'));
}
