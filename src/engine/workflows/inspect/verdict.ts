import { assess, type Assessment } from '../../model/assessment.ts';
import type { Finding } from '../../model/finding.ts';
import type { MemberReport } from '../../model/member-report.ts';
import { storeNamed } from '../../products/index.ts';

/** Judges a member by the rules of its store. All commands use this, so that they agree with each other. */
export function assessMember(report: MemberReport, findings: readonly Finding[]): Assessment {
  return assess(report, findings, storeNamed(report.store).reading.findingEffects);
}

/**
 * What is wrong with a disk, null when nothing is: the one judgement, as every looking command gives it. A lone log or
 * database can be looked at too, and that no member starts from a part alone is no fault of it; nor is what only has to
 * be set right before a start, a warning.
 */
export function faultOf(report: MemberReport, findings: readonly Finding[]): string | null {
  const isSound = ['ok', 'torn-tail', 'encrypted'].includes(report.health);
  if (isSound && report.serverStarts !== false && findings.every((finding) => finding.severity !== 'error'))
    return null;
  return assessMember({ ...report, startable: { ok: true } }, findings).whyNotWhole;
}

/** Whether the file with the state is missing or damaged, even if the server can build it again. */
export function isStateDamaged({ report, findings }: { report: MemberReport; findings: readonly Finding[] }): boolean {
  return assessMember(report, findings).isStateLost || findings.some(({ rule }) => rule === 'state-damaged');
}
