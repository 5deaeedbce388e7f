import { canonicalDigest } from './evidence.ts';
import { isRecord } from './is-record.ts';
import { nameOf } from './member-report.ts';
import type { RecoveryPlan } from './plan-schema.ts';

export type * from './plan-schema.ts';

/** The short name of a plan on screens and in paths. */
export function shortPlanId(plan: { readonly planId: string }): string {
  return plan.planId.slice(0, 6);
}

/** How to start the server on the result. The first line is the instruction, and the others explain it. */
export function startHints({ steps }: Pick<RecoveryPlan, 'steps'>): string[] {
  const start = steps.find((step) => step.kind === 'swap')?.after?.['start'];
  return Array.isArray(start) ? start.filter((hint) => typeof hint === 'string') : [];
}

/** The revision that the plan raises the store to; null if it does not raise it. */
export function bumpedRevision({ parameters }: Pick<RecoveryPlan, 'parameters'>): number | null {
  const bump = parameters['bump'];
  return isRecord(bump) && typeof bump['revision'] === 'number' ? bump['revision'] : null;
}

/** The id that the source had before, if the plan gives it a new one. */
export function formerMemberId({ parameters }: Pick<RecoveryPlan, 'parameters'>): string | null {
  const from = parameters['from'];
  return isRecord(from) && typeof from['memberId'] === 'string' ? from['memberId'] : null;
}

/** Returns a function that turns a member's name or id in the plan into the name that operators know. */
export function calledIn({ cluster }: Pick<RecoveryPlan, 'cluster'>): (member: string) => string {
  return (member) => nameOf(member, cluster.members);
}

/** Seals a plan with its digest. */
export function sealPlan(body: Omit<RecoveryPlan, 'digest'>): RecoveryPlan {
  return { ...body, digest: canonicalDigest(body) };
}
