import { Args } from '@oclif/core';
import type { Answer } from '../../cli/frame/base-command.ts';
import { type OpenedPlan, caseFlags, PlanCommand } from '../../cli/recover/case-command.ts';
import { planDiffScreen } from '../../cli/render/plan.ts';
import { diffPlans, type PlanDifference } from '../../engine/workflows/recover/plan/diff.ts';

/** What `recover diff` answers. */
export interface PlanDiffReport {
  a: string;
  b: string;
  equal: boolean;
  differences: PlanDifference[];
}

export default class RecoverDiff extends PlanCommand<PlanDiffReport> {
  static override summary = 'Show the differences between two plans';
  static override description = `Ignores the ids, creation times and digests of the plans. Exits 0 whether or not they
differ.`;
  static override examples = ['case-8c6d8b45/plan.json case-8c6d8b45/plan-2.json', '5c2e91 77a0b3 --json'];
  static override commonFlags = ['case', 'json'];
  static override args = {
    a: Args.string({ required: true, description: "A plan file, or the start of a plan's id" }),
    b: Args.string({ required: true, description: 'The other plan' }),
  };
  static override flags = { ...caseFlags };

  protected about([{ plan: a }, { plan: b }]: [OpenedPlan, OpenedPlan]): Answer<PlanDiffReport> {
    const differences = diffPlans(a, b);
    return {
      data: { a: a.planId, b: b.planId, equal: differences.length === 0, differences },
      screen: (style) => planDiffScreen([a, b], differences, style),
    };
  }
}
