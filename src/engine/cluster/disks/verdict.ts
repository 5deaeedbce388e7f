import { assess, type Assessment } from '../../model/assessment.ts';
import type { Finding } from '../../model/finding.ts';
import type { MemberReport } from '../../model/member-report.ts';
import type { Evidence } from '../../model/evidence.ts';
import { storeNamed } from '../../products/index.ts';

/** Judges a member by the rules of its store. All commands use this, so that they agree with each other. */
export function assessMember(report: MemberReport, findings: readonly Finding[]): Assessment {
  return assess(report, findings, storeNamed(report.store).reading.findingEffects);
}

/**
 * What is wrong with a member, or null, as all read-only commands report it. A log or a database can also be inspected
 * on its own, so it is not a fault that a member cannot start from it. Warnings are not faults either.
 */
export function findFault(report: MemberReport, findings: readonly Finding[]): string | null {
  const isSound = ['ok', 'torn-tail', 'encrypted'].includes(report.health);
  if (isSound && report.serverStarts !== false && findings.every((finding) => finding.severity !== 'error'))
    return null;
  return assessMember({ ...report, startable: { ok: true } }, findings).whyNotWhole;
}

/** Whether the state file is missing or damaged, even if the server can rebuild it. */
export function isStateDamaged({ report, findings }: { report: MemberReport; findings: readonly Finding[] }): boolean {
  return assessMember(report, findings).isStateLost || findings.some(({ rule }) => rule === 'state-damaged');
}

/** Names the files with entries that a server has cut from its own log, as sentences. */
export function describeCutFiles({ report, findings }: Pick<Evidence, 'report' | 'findings'>): string[] {
  const effects = storeNamed(report.store).reading.findingEffects;
  return findings
    .filter(({ rule, severity }) => severity !== 'info' && effects[rule]?.holdsCutWrites === true)
    .map(
      ({ file, message }) =>
        `On ${report.label}, ${message}. Such entries may have been acknowledged, so keep ${file ?? 'that file'}.`,
    );
}
