import type { Answer } from '../../cli/frame/base-command.ts';
import { type OpenedPlan, caseFlags, planArg, PlanCommand } from '../../cli/recover/case-command.ts';
import { planScreen } from '../../cli/render/plan.ts';
import type { RecoveryPlan } from '../../engine/model/plan.ts';
import { recordedEvents } from '../../engine/operations/install/status.ts';
import { lintPlan } from '../../engine/operations/install/plan/lint.ts';
import { planCommand, undoCommand } from '../../engine/operations/install/plan/commands.ts';
import { formatCommand, withFlags } from '../../engine/model/command.ts';
import { sourcePlace } from '../../engine/operations/install/plan/source-place.ts';
import { PermissionError } from '../../engine/errors.ts';
import { unlessThrown } from '../../engine/system/or-else.ts';

export default class RecoverShow extends PlanCommand<RecoveryPlan> {
  static override summary = 'Show what a plan changes, file by file';
  static override description = `Reads only the plan, not the data. It shows the voters before and after, what happens
to entries in doubt, each file that changes, which members to fence, and how to undo the plan. --verbose adds the
reasons, the steps for adding members again, the evidence and the digests.`;
  static override examples = ['', 'plan.json --verbose', '5c2e91 --case case-8c6d8b45'];
  static override commonFlags = ['case', 'verbose'];
  static override args = { plan: planArg };
  static override flags = { ...caseFlags };

  protected about([{ plan, name, caseDir }]: [OpenedPlan]): Answer<RecoveryPlan> {
    // A plan that was made from an archive runs on the unpacked directory, which usually has the member's name.
    const data = sourcePlace(plan) === null ? plan.source : undefined;
    const into = sourcePlace(plan) === null ? `${plan.source}-recovered` : undefined;
    // The plan itself is shown even to a user who may not read the journal.
    const events = unlessThrown(PermissionError, () => recordedEvents(plan, caseDir), []);
    const last = events.findLast(({ event }) => event === 'applied' || event === 'undone');
    // A plan for several members is applied to one after the other.
    const isApplied = last?.event === 'applied' && plan.copies === undefined;
    return {
      data: plan,
      findings: lintPlan(plan),
      next: isApplied
        ? [planCommand('recover status', name), planCommand('recover report', name)]
        : [
            withFlags(planCommand('recover rehearse', name), { data }),
            withFlags(planCommand('recover apply', name), { data, into }),
          ],
      screen: (style) =>
        planScreen(plan, style, new Date(), formatCommand(undoCommand(plan, name)), this.globals.redact),
    };
  }
}
