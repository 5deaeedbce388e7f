import path from 'node:path';
import { InspectorError } from '../../errors.ts';
import { HostError } from '../../sites/host.ts';
import { withLocalCopies } from '../../sites/paths/remote-files.ts';
import { assessMember } from '../../cluster/disks/verdict.ts';
import { finding, type Finding } from '../../model/finding.ts';
import type { MemberReading } from '../../model/reading.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import { checkAgainst, type ComparedMember, entriesPast } from './against.ts';
import { type AgeLimits, judgeAge } from './age.ts';
import { withCheck } from '../../disk/snapshots/check-list.ts';
import { noteIncrements, verifySnapshotPath, type Verification } from './index.ts';
import type { SnapshotOrigin } from '../../disk/snapshots/origin.ts';
import { commandText } from '../../model/command.ts';
import { loadReaders, SNAPSHOT_FORMATS } from '../../products/index.ts';
import type { VerifyOptions } from '../../disk/snapshots/reader.ts';

export const UNREACHED = 'place-unreachable';
export const MEMBER_NOT_WHOLE = 'snapshot-member-not-whole';

export interface VerifyAllOptions extends VerifyOptions, AgeLimits {
  /** A member whose log the snapshots are compared with. */
  against?: ComparedMember;
  nowMs?: number;
}

export interface VerificationOfAll extends Verification {
  /** Whether a path had no usable snapshot that was recent enough. */
  tooOld: boolean;
  /** Whether the age at a path rests on the time of a file, or on a snapshot that no majority has confirmed. */
  isAgeUnproven: boolean;
}

/** Verifies the snapshots at each path. If a log is given or found next to one, counts the entries after it. */
export async function verifyAll(paths: readonly string[], options: VerifyAllOptions = {}): Promise<VerificationOfAll> {
  const all: VerificationOfAll = { reports: [], findings: [], tooOld: false, isAgeUnproven: false };
  for (const target of paths) {
    const { reports: placed, findings } = await withLocalCopies([target], ([local]) => verifyOne(local, options)).catch(
      (error: unknown): Verification => {
        // With several paths, an unreadable one becomes a finding, so that it does not hide the others.
        if (paths.length === 1 || !(error instanceof InspectorError)) throw error;
        const isUnreached = error instanceof HostError;
        const where = { file: target, namesPlace: !isUnreached, fix: error.hint };
        const rule = isUnreached ? UNREACHED : 'snapshot-unreadable';
        return { reports: [], findings: [finding(rule, 'error', error.message, where)] };
      },
    );
    // A recent file that is not a snapshot must not hide that the backups have stopped.
    const known = placed.filter(({ format, increment }) => format !== 'unknown' && increment === undefined);
    const aged = judgeAge(known, target, options, options.nowMs ?? Date.now());
    all.reports.push(...placed);
    all.findings.push(...findings, ...aged.findings);
    all.tooOld ||= aged.isTooOld;
    all.isAgeUnproven ||= aged.isUnproven;
  }
  all.findings.push(...noteIncrements(all.reports));
  return all;
}

async function verifyOne(target: string, options: VerifyAllOptions): Promise<Verification> {
  const { against } = options;
  const { reports, findings, origins } = await verifySnapshotPath(target, {
    ...options,
    readsOrigin: against !== undefined,
    listsIncrements: true,
  });
  const placed =
    against === undefined
      ? await compareWithEnclosingMember(reports, target, findings)
      : reports.map((report) =>
          report.increment ? report : compareWithMember(report, origins?.get(report.path) ?? {}, against, findings),
        );
  return { reports: placed, findings };
}

async function compareWithEnclosingMember(
  reports: SnapshotFileReport[],
  target: string,
  findings: Finding[],
): Promise<SnapshotFileReport[]> {
  const member = reports.some((report) => SNAPSHOT_FORMATS.get(report.format)?.isKeptByServer)
    ? await readEnclosingMember(target)
    : null;
  if (member === null) return reports;
  if (path.resolve(member.report.path) === path.resolve(target)) findings.push(...notWhole(member));
  return reports.map((report) => {
    const judged = applyMemberVerdict(report, member, findings);
    // The files of a running server are not copies.
    const takenAt = judged.takenAt ?? (member.report.running === null ? null : (judged.fileTime ?? null));
    return { ...judged, takenAt, entriesPast: entriesPast(report.index, member.report) };
  });
}

/** An operator who names a whole data directory also wants to know if the member itself is damaged. */
function notWhole({ report, findings }: MemberReading): Finding[] {
  const { isWhole, whyNotWhole } = assessMember(report, findings);
  if (isWhole) return [];
  const message = `these are the snapshots only, and the member is not whole: ${whyNotWhole}`;
  const fix = `All that is wrong with it: ${commandText('inspect member', [report.path])}`;
  return [finding(MEMBER_NOT_WHOLE, 'warn', message, { member: report.label, fix })];
}

/** An intact snapshot may still be unusable for its member, as the log shows. `snapshot list` reports the same. */
function applyMemberVerdict(
  report: SnapshotFileReport,
  { report: member, findings: known }: MemberReading,
  findings: Finding[],
): SnapshotFileReport {
  const own = member.snapshots.find(
    (snapshot) => path.resolve(member.path, snapshot.file) === path.resolve(report.path),
  );
  if (own?.status !== 'bad' || report.verdict === 'bad') return report;
  const reported = known.find((finding) => finding.severity === 'error' && finding.file?.startsWith(own.file));
  const detail = reported?.message ?? 'the member it lies in cannot use it';
  findings.push(
    reported ?? finding('snapshot-member', 'error', `${own.file}: ${detail}`, { file: own.file, namesPlace: true }),
  );
  return withCheck(report, { name: 'member', ok: false, detail });
}

function compareWithMember(
  report: SnapshotFileReport,
  origin: SnapshotOrigin,
  against: ComparedMember,
  findings: Finding[],
): SnapshotFileReport {
  const member = against.reading.report;
  const check = checkAgainst(report, origin, against);
  if (check.ok === false) {
    findings.push(
      finding('snapshot-against', 'error', `${report.path}: ${check.detail}`, {
        member: member.label,
        fix: 'Do not give this snapshot to that member: take one from a member with the same history',
      }),
    );
  }
  return { ...withCheck(report, check), entriesPast: entriesPast(report.index, member) };
}

/** How far above a snapshot its data directory can be, as in `<data>/raft/snapshots/<id>`. */
const LEVELS = 4;

/** Reads the log of the member whose directory contains a snapshot. Null if there is none, or it cannot be read. */
async function readEnclosingMember(target: string): Promise<MemberReading | null> {
  const { detectReader } = await loadReaders();
  let directory = path.resolve(target);
  for (
    let level = 0;
    level <= LEVELS && path.dirname(directory) !== directory;
    level++, directory = path.dirname(directory)
  ) {
    try {
      const reader = detectReader(directory);
      if (reader !== null && path.basename(directory) !== 'snapshots') return reader.read(directory, { depth: 'log' });
    } catch (error) {
      if (!(error instanceof InspectorError)) throw error;
      return null; // the snapshot is then verified on its own
    }
  }
  return null;
}
