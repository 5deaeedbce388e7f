import path from 'node:path';
import type { Rebuild } from '../../../cluster/situation/facts.ts';
import type { RecoveryPlan } from '../../../model/plan.ts';
import { readPlanText } from '../case/case-files.ts';
import { parsePlan } from '../plan/plan-file.ts';
import { targetNamed } from '../targets.ts';
import type { HostDisk } from './disks.ts';

// Hosts that were missing during a rebuild come back with the data of the old cluster, unless someone has added them
// to the new one in the meantime.

/** The plan of a rebuild, or null if it restored a snapshot. */
export async function readRebuildPlan(caseDir: string, { from }: Rebuild): Promise<RecoveryPlan | null> {
  if (!('plan' in from)) return null;
  const file = path.join(caseDir, from.plan);
  return parsePlan(readPlanText(file), file);
}

/** Whether a disk of the old cluster may hold writes of clients that a plan did not keep. */
export async function mayHoldLaterWrites({ evidence, reading }: HostDisk, plan: RecoveryPlan): Promise<boolean> {
  if (reading === null || evidence.report.log.firstIndex > plan.keepTo + 1) return true;
  const target = await targetNamed(plan.target).load();
  for (const record of reading.records({ from: plan.keepTo + 1 })) {
    if (record.type === 'damage') return true;
    if (!['noop', 'confChange'].includes(record.kind) && target.isHousekeeping?.(record.data) !== true) return true;
  }
  return false;
}
