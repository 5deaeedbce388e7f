import fs from 'node:fs';
import path from 'node:path';
import type { ApplyRefusal } from '../engine/model/apply-report.ts';
import { type Finding, finding } from '../engine/model/finding.ts';
import { keepsVoters } from '../engine/workflows/recover/targets.ts';
import type { RecoveryPlan } from '../engine/model/plan.ts';

/** Why a recovery must be confirmed. It always must: the result is a cluster of one, which tolerates no failure. */
export function severeReason(plan: RecoveryPlan): string {
  const { verdict } = plan.why.loss;
  const rules = [...new Set(plan.overrides.map((override) => override.rule))];
  return [
    ...(verdict === 'none' ? [] : [`the loss is ${verdict}`]),
    ...(rules.length === 0 ? [] : [`${rules.join(', ')} was overridden`]),
    keepsVoters(plan) ? 'it changes the addresses of all voters' : 'it makes a cluster of one, of which none may fail',
  ].join('; ');
}

/** Whether a data directory belongs to a practice cluster, where no confirmation is needed. */
export function isLabMember(dataDir: string): boolean {
  return fs.existsSync(path.join(path.dirname(dataDir), 'lab.json'));
}

export function refusalFindings(refusals: readonly ApplyRefusal[], member: string): Finding[] {
  return refusals.map((refusal) =>
    finding(refusal.rule, 'error', refusal.message, { member, fix: refusal.hint.replaceAll('\n', ' ') }),
  );
}
