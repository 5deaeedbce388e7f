import fs from 'node:fs';
import path from 'node:path';
import { type PlannedCopy, type RecoveryPlan, sealPlan } from '../../../model/plan.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { Journal } from '../apply/journal.ts';
import { unlessDenied } from '../apply/volumes.ts';
import { findWorkArea } from '../apply/work-area.ts';

/**
 * The plan of one of the further disks, as if it had been made for that disk alone: what carries out, checks and undoes
 * a plan takes it as it is. Equal plans give equal ones, digest included, so that an apply that was cut off finds its
 * journal again.
 */
export function planForCopy(plan: RecoveryPlan, copy: PlannedCopy): RecoveryPlan {
  const { copies: _, digest: __, ...shared } = plan;
  const { label, serverId: ___, ...own } = copy;
  return sealPlan({ ...shared, ...own, source: label });
}

/** The plan of each disk, the source first. */
export function plansPerMember(plan: RecoveryPlan): RecoveryPlan[] {
  return [plan, ...(plan.copies ?? []).map((copy) => planForCopy(plan, copy))];
}

/** The plan of the disk at `dataDir`: one of the copies where it lies there or is called so, else the plan as it is. */
export function planAt(plan: RecoveryPlan, dataDir: string | undefined): RecoveryPlan {
  if (dataDir === undefined || plan.copies === undefined) return plan;
  const place = realPath(dataDir);
  // After a disk was moved, only its journal says which of the plans was applied to it.
  const lines = unlessDenied(() => Journal.read(findWorkArea(place).journal, REAL_FILES).lines, []);
  const begun = lines.filter((line) => line.plan === plan.planId).findLast((line) => line.event === 'begin');
  const applied = plansPerMember(plan).find(({ digest }) => digest === begun?.digest);
  if (applied !== undefined) return applied;
  const copy =
    plan.copies.find((copy) => copy.dataDir === place) ??
    plan.copies.find((copy) => copy.dataDir === null && copy.label === path.basename(place));
  return copy === undefined ? plan : planForCopy(plan, copy);
}

function realPath(place: string): string {
  try {
    return fs.realpathSync(place);
  } catch {
    return path.resolve(place);
  }
}
