import { type DoctorCheck, checkStatus, overallState } from '../engine/workflows/doctor/check.ts';
import { EXIT, type ExitCode } from '../engine/errors.ts';
import { finding, type Finding } from '../engine/model/finding.ts';

export function checkExits(checks: readonly DoctorCheck[]): ExitCode[] {
  return overallState(checks) === 'unverified' ? [EXIT.unverifiable] : [];
}

/** What failed as errors and what deserves a look as warnings, under the ids of the checks. */
export function checkFindings(checks: readonly DoctorCheck[]): Finding[] {
  return checks
    .filter((check) => check.isUnread === true || ['wrong', 'warning'].includes(checkStatus(check)))
    .map(({ name, ok, detail, fix = '' }) =>
      finding(`doctor-${name}`, ok === false ? 'error' : 'warn', `${name}: ${detail}`, { fix }),
    );
}

/** A report as `--json` prints it, without the fields of its checks that only steer the screen and the next commands. */
export function publicReport<Report extends { readonly checks: readonly DoctorCheck[] }>(report: Report): Report {
  return { ...report, checks: report.checks.map(({ fixCommand: _command, isUnknown: _unknown, ...check }) => check) };
}
