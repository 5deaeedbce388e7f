import { basename } from 'node:path';
import { finding, type Finding } from '../../model/finding.ts';
import type { CheckLine } from '../../model/check-line.ts';
import type { SnapshotFileReport } from '../../model/snapshot-file.ts';
import type { SnapshotOrigin } from './origin.ts';

/** The check that needs the seal of a running Vault. It is listed, but does not change the verdict. */
export const SEALED_CHECK = 'sealed';

const TAKE_ANOTHER = 'Do not restore from it: use another snapshot, or take a new one from a healthy member';

/** Collects the checks of one snapshot. A failed check also becomes a finding with the location of the problem. */
export class CheckList {
  readonly checks: CheckLine[] = [];
  readonly findings: Finding[] = [];

  constructor(private readonly file: string) {}

  pass(name: string, detail: string): void {
    this.checks.push({ name, ok: true, detail });
  }

  /** `where.file` names the affected file if the snapshot is a directory. */
  fail(name: string, detail: string, byteOffset: number | null, where: { file?: string; fix?: string } = {}): void {
    this.checks.push({ name, ok: false, detail });
    this.findings.push(
      finding(`snapshot-${name}`, 'error', `${this.file}: ${detail}`, {
        file: where.file ?? this.file,
        byteOffset,
        namesPlace: where.file === undefined && byteOffset === null,
        fix: where.fix ?? TAKE_ANOTHER,
      }),
    );
  }

  /** Compares the position or id in the name of a file with the one in its content. */
  checkName(named: string, content: string): void {
    if (named === content) return this.pass('name', 'the name agrees with the content');
    const fix = 'Put the file back under the name its content asks for';
    this.fail('name', `the name says ${named}, the content ${content}`, 0, { fix });
  }

  /** Records a check that could not be made. */
  unknown(name: string, detail: string, fix: string): void {
    this.checks.push({ name, ok: null, detail });
    this.findings.push(
      finding('snapshot-unverifiable', 'warn', `${this.file}: ${detail}`, { file: this.file, namesPlace: true, fix }),
    );
  }

  /** Records a check that this tool can never make. */
  skip(name: typeof SEALED_CHECK, why: string): void {
    this.checks.push({ name, ok: null, detail: `not checked: ${why}` });
  }

  note(rule: string, severity: 'info' | 'warn', message: string, fix: string): void {
    this.findings.push(finding(rule, severity, `${this.file}: ${message}`, { file: this.file, namesPlace: true, fix }));
  }
}

/** A snapshot is bad if any check failed, and unverifiable if any check could not be made. */
function verdictFromChecks(checks: readonly CheckLine[]): SnapshotFileReport['verdict'] {
  if (checks.some((check) => check.ok === false)) return 'bad';
  return checks.length === 0 || checks.some(({ name, ok }) => ok === null && name !== SEALED_CHECK)
    ? 'unverifiable'
    : 'verified';
}

/** The result of verifying a snapshot on its own, without comparing it with a log. */
export interface Verified {
  report: SnapshotFileReport;
  findings: Finding[];
  origin?: SnapshotOrigin;
}

/** A report in which only the path, the format and the size are known. */
export function blankReport(path: string, format: SnapshotFileReport['format'], bytes: number): SnapshotFileReport {
  return {
    path,
    format,
    verdict: 'unverifiable',
    term: null,
    index: null,
    bytes,
    checks: [],
    entriesPast: null,
    confState: null,
    parts: [],
    state: null,
    formatVersion: null,
    takenAt: null,
  };
}

export function concluded(report: SnapshotFileReport, list: CheckList, isUnconfirmed = false): Verified {
  const verdict = verdictFromChecks(list.checks);
  const judged = { ...report, verdict, checks: list.checks, ...(isUnconfirmed && { isUnconfirmed }) };
  return { report: judged, findings: [...list.findings, ...unconfirmedFindings(judged)] };
}

export const UNCONFIRMED = 'snapshot-unconfirmed';

export function unconfirmedFindings({ isUnconfirmed, path }: SnapshotFileReport): Finding[] {
  if (isUnconfirmed !== true) return [];
  const message = `${basename(path)}: no majority confirmed this snapshot, so it may lack writes that were acknowledged before it was taken`;
  const fix = 'Keep your earlier backups, and take another one when the cluster has a leader';
  return [finding(UNCONFIRMED, 'warn', message, { file: path, namesPlace: true, fix })];
}

/** Adds a check to a finished report, and judges it again. */
export function withCheck(report: SnapshotFileReport, check: CheckLine): SnapshotFileReport {
  const checks = [...report.checks, check];
  return { ...report, checks, verdict: verdictFromChecks(checks) };
}

/** The check that needs a key which was not given. */
export const ENCRYPTED_CHECK = 'encrypted';

/** Whether a snapshot passed all checks, apart from those that need its encryption key. */
export function isWholeCopy({ verdict, checks }: SnapshotFileReport): boolean {
  return (
    verdict === 'verified' || (checks.length > 0 && checks.every(({ name, ok }) => ok ?? name === ENCRYPTED_CHECK))
  );
}
