import { finding, type Finding } from '../../../model/finding.ts';
import type { MemberReport } from '../../../model/member-report.ts';
import type { DataDir } from './data-dir.ts';
import type { MemberParts } from './member-parts.ts';

/**
 * Snapshots that are bad, missing, or not named by the log. They hold the members and no keys: where etcd comes up from
 * an older one and the log behind it, nothing is lost with them.
 */
export function snapshotFindings(
  { snaps, usable, log }: MemberParts,
  missing: string | null,
  starts: boolean | null,
): Finding[] {
  const severity = starts === true ? 'warn' : 'error';
  const fix =
    'etcd falls back to an older snapshot that the log names; make a copy of the directory ' +
    'before it starts, it renames bad files';
  const findings = snaps
    .filter(({ problem }) => problem !== null)
    .map(({ file, problem }) => finding('snap-bad', severity, `snapshot ${problem}`, { file, byteOffset: 0, fix }));
  if (missing !== null)
    findings.push(
      finding('snap-missing', severity, 'the newest snapshot that the log names is missing', { file: missing, fix }),
    );
  if (log.survey.isFatallyDamaged || log.inodes.length === 0) return findings;
  const newest = usable[0]?.position.index ?? 0;
  const [orphan, ...more] = snaps.filter(({ position, problem }) => problem === null && position.index > newest);
  if (orphan) {
    const { file, position } = orphan;
    const others = more.length === 0 ? '' : `, nor ${more.length} older ${more.length === 1 ? 'one' : 'ones'}`;
    const message =
      'the log does not name this snapshot ' +
      `(${position.term}/${position.index}) as committed${others}: etcd would not load it`;
    findings.push(finding('snap-orphan', 'warn', message, { file, fix: 'Nothing to do: an older one is taken' }));
  }
  return findings;
}

/** A directory without its log is damaged; a db alone is what was asked for, but says nothing of what came after it. */
export function missingParts({ shape, segments, snapPrefix, db }: DataDir): Finding[] {
  if (shape === 'db') {
    const fix = 'Name the data directory to have its log read as well';
    return [
      finding('db-only', 'info', 'only the db was given: writes that it has not applied are in the log', {
        file: db?.name ?? null,
        fix,
      }),
    ];
  }
  if (segments.length > 0) return [];
  const fix =
    'If the log is elsewhere, name its directory with --wal-dir. Otherwise take another member ' +
    'as the source, or rebuild around the db';
  return [
    finding('wal-missing', 'error', 'the write-ahead log is missing: what was written after the db is lost here', {
      file: snapPrefix.replace(/snap\/$/, 'wal'),
      fix,
    }),
  ];
}

/** etcd begins the next segment before it acknowledges what filled the last one (Save and cut, wal.go). */
export function missingNext({ directory, log }: MemberParts): Finding[] {
  const newest = directory.segments.at(-1);
  if (!newest || !log.lacksNext) return [];
  const message =
    `the newest segment is full and closed (${log.ends[newest.ordinal]} bytes), and the ` +
    `next one, ${newest.seq + 1}, is missing: etcd continues in that one`;
  const fix =
    'Look for the file. Without it this member does not count for the proof: what it acknowledged last may ' +
    'be missing (a crash in the moment between two segments looks the same, and loses nothing)';
  return [finding('wal-end-missing', 'warn', message, { file: newest.name, fix })];
}

/** Parts that cannot be of one moment. */
export function fitFindings(
  { appliedIndex, hardState, lastEntry, running }: MemberReport,
  { backend, directory, log }: MemberParts,
): Finding[] {
  if (log.survey.isFatallyDamaged || directory.segments.length === 0 || running) return [];
  const findings: Finding[] = [];
  if ((appliedIndex ?? 0) > lastEntry.index) {
    const message =
      `the db has applied entry ${appliedIndex}, the log ends at ` +
      `${lastEntry.index}: they were copied at different times, or the end of the log is lost`;
    const fix = 'A start as it is would lose writes silently; the recovery plan rebuilds the log around the db';
    findings.push(finding('db-ahead-of-log', 'error', message, { file: backend.name, fix }));
  }
  if ((hardState.commitIndex ?? 0) > lastEntry.index) {
    const message =
      `entry ${hardState.commitIndex} is committed, but the log ends at ` + `${lastEntry.index}: its end is lost`;
    findings.push(
      finding('commit-beyond-log', 'error', message, {
        file: directory.segments.at(-1)?.name ?? null,
        fix: 'etcd panics on it: take the source from another member',
      }),
    );
  }
  return findings;
}
