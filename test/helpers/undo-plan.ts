import type { UndoReport } from '../../src/engine/model/apply-report.ts';
import type { RecoveryPlan } from '../../src/engine/model/plan.ts';
import { prepareUndo } from '../../src/engine/workflows/recover/apply/undo.ts';
import type { ApplyOptions } from '../../src/engine/workflows/recover/apply/work-area.ts';
import type { LocalWorld } from '../../src/engine/workflows/recover/apply/world.ts';

/** Undoes the plan unless a check refuses it. */
export async function undoPlan(plan: RecoveryPlan, options: ApplyOptions, world?: LocalWorld): Promise<UndoReport> {
  return (await prepareUndo(plan, options, world)).run();
}
