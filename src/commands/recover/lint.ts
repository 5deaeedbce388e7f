import type { Answer } from '../../cli/answer.ts';
import type { OpenedPlan } from '../../cli/case-command.ts';
import { caseFlags, planArg } from '../../cli/case-flags.ts';
import { PlanCommand } from '../../cli/plan-command.ts';
import { toolCommand } from '../../cli/quote.ts';
import { findingLines } from '../../cli/render/screen.ts';
import { counted } from '../../cli/render/words.ts';
import { shortPlanId } from '../../engine/model/plan.ts';
import { lintPlan } from '../../engine/workflows/recover/plan/lint.ts';

/** What `recover lint` answers. */
export interface LintReport {
  planId: string;
  file: string;
  digest: string;
  ok: boolean;
}

export default class RecoverLint extends PlanCommand<LintReport> {
  static override summary = 'Check that a plan file is complete and unedited';
  static override description = `Checks the plan only; recover apply checks whether the data still matches it. Exit 3
when something is wrong, 4 when the plan was edited or comes from a newer version.`;
  static override examples = ['<%= config.bin %> recover lint', '<%= config.bin %> recover lint plan.json --json'];
  static override args = { plan: planArg };
  static override flags = { ...caseFlags };

  protected about([{ plan, file, words }]: [OpenedPlan]): Answer<LintReport> {
    const findings = lintPlan(plan);
    const errors = findings.filter((finding) => finding.severity === 'error').length;
    const ok = errors === 0;
    const name = `plan ${shortPlanId(plan)}`;
    return {
      data: { planId: plan.planId, file, digest: plan.digest, ok },
      findings,
      next: ok ? [toolCommand('recover show', ...words), toolCommand('recover rehearse', ...words)] : [],
      *screen(style) {
        yield ok
          ? `${style.good('ok')}  ${name} is complete and consistent, sha256 ${plan.digest.slice(0, 16)}`
          : `${style.bad('bad')}  ${name}: ${counted(errors, 'problem')}`;
        yield* findingLines(findings, style);
      },
    };
  }
}
