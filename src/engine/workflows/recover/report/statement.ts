import type { CheckLine } from '../../../model/check-line.ts';
import { showDuration } from '../../../model/measure-words.ts';
import { calledIn, type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { canBeAsked, ownTools } from '../plan-product.ts';
import { keepsVoters } from '../targets.ts';
import type { CaseRecord } from './case-record.ts';
import { isTakenBack, type Moments } from './moments.ts';

/** What broke, what was done, what is proven, what is not, and what remains: one sentence each, from the case alone. */
export function statementOf(record: CaseRecord, moments: Moments, undo: string): string[] {
  return [
    broke(record.plan, moments),
    done(record, moments),
    proven(record, moments),
    notProven(record, moments),
    remains(record, moments, undo),
  ];
}

function broke(plan: RecoveryPlan, moments: Moments): string {
  const { cluster, source } = plan;
  const dead = plan.dead.map(calledIn(plan));
  const voters = cluster.members.filter((member) => member.role === 'voter').length;
  const lost = `${listed(dead)} ${dead.length === 1 ? 'was' : 'were'} lost permanently, which stopped the cluster.`;
  const stopped = dead.length > 0 && voters > 0 ? lost : 'The cluster had stopped and could not start again by itself.';
  const isRebuilt = moments.appliedMs !== null && !isTakenBack(moments);
  return `${stopped} ${isRebuilt ? `It was rebuilt from ${source}.` : `${source} was chosen to rebuild it from.`}`;
}

function done({ plan }: CaseRecord, moments: Moments): string {
  const { applyMs, appliedMs } = moments;
  const short = shortPlanId(plan);
  if (applyMs === null) return `Plan ${short} was made but not applied: no data was changed.`;
  if (isTakenBack(moments)) return `Plan ${short} was applied and then undone: the original files are back in place.`;
  if (appliedMs === null)
    return `Plan ${short} is partly applied: finish it with recover apply --execute, or go back with recover undo.`;
  const deed = keepsVoters(plan) ? 'All voters got new addresses' : `${plan.source} was made a cluster of one`;
  const id =
    plan.newClusterId === null ? 'The cluster id stays the same' : `The new cluster id is ${plan.newClusterId}`;
  return `${deed} in ${showDuration(appliedMs - applyMs)}, after a verified backup (plan ${short}). ${id}.`;
}

function proven({ plan, verification, rehearsal }: CaseRecord, moments: Moments): string {
  const rehearsed = rehearsal === null ? '' : ` ${REHEARSED[rehearsal.verdict]}`;
  if (isTakenBack(moments)) return `The restored files are identical to the backup (SHA-256).${rehearsed}`;
  const { verdict, proof, statement } = plan.why.loss;
  const loss = `Loss ${verdict} (${proof.replaceAll('-', ' ')}): ${sentence(statement)}`;
  const checked =
    verification === null
      ? 'The running cluster was not verified.'
      : `The running cluster passed ${passed(verification.checks)}.`;
  return `${loss} ${checked}${rehearsed}`;
}

const REHEARSED: Readonly<Record<NonNullable<CaseRecord['rehearsal']>['verdict'], string>> = {
  pass: 'The rehearsal on a copy passed.',
  fail: 'The rehearsal on a copy failed.',
  unverifiable: 'The rehearsal on a copy could not start a server.',
};

function notProven({ plan, rehearsal }: CaseRecord, moments: Moments): string {
  if (isTakenBack(moments))
    return 'Writes that clients made between apply and undo are not in these files: recover undo kept them apart.';
  const { quorum, loss } = plan.why;
  const { missing, inDoubt } = loss;
  const parts: string[] = [];
  if (loss.verdict !== 'none' && missing === null) parts.push(sentence(loss.why));
  if (loss.verdict !== 'none' && missing !== null) {
    const unread = quorum.voters - quorum.surveyed;
    const who = unread === 1 ? 'the voter whose disk was not read' : `the ${unread} voters whose disks were not read`;
    parts.push(`Writes from entry ${missing.from} on are missing if only ${who} held them.`);
  }
  if (inDoubt !== null) {
    const which = inDoubt.entries === 1 ? `Entry ${inDoubt.from}` : `Entries ${inDoubt.from} to ${inDoubt.to}`;
    const fate = plan.inDoubt === 'keep' ? 'kept' : 'dropped';
    parts.push(
      `${which} may or may not have been confirmed to a client, and ${inDoubt.entries === 1 ? 'was' : 'were'} ${fate}.`,
    );
  }
  if (rehearsal === null) parts.push('The plan was not rehearsed.');
  parts.push('Application owners still have to check their own data.');
  return parts.join(' ');
}

function remains(record: CaseRecord, moments: Moments, undo: string): string {
  const { plan, verification } = record;
  if (isTakenBack(moments))
    return (
      `The cluster still has no majority. Start whichever of ${listed(votersOf(plan))} can run again, ` +
      'or find more disks and run recover pick again.'
    );
  if (moments.appliedMs === null) return 'Apply the plan: recover apply.';
  const parts: string[] = [];
  if (verification === null && canBeAsked(plan)) parts.push('Run recover verify before clients come back.');
  if (verification === null && !canBeAsked(plan))
    parts.push(`Check the cluster with ${ownTools(plan)} before clients come back.`);
  if (verification?.failuresTolerated === 0) {
    const voters = verification.voters === 1 ? 'one voter' : `${verification.voters ?? 'these'} voters`;
    parts.push(`With ${voters} no member may fail: add members one at a time, up to ${plan.targetMembers}.`);
  }
  if (plan.fences.length > 0)
    parts.push(`Never start ${listed(plan.fences.map((fence) => calledIn(plan)(fence.member)))} with the old data.`);
  parts.push(`The way back: ${undo}, until ${plan.rollback.until}.`);
  return parts.join(' ');
}

function votersOf(plan: RecoveryPlan): string[] {
  const voters = plan.cluster.members
    .filter((member) => member.role === 'voter')
    .map(({ id }) => calledIn(plan)(id))
    .sort();
  return voters.length === 0 ? [plan.source] : voters;
}

/** `8 of 8 checks`, `7 of 8 checks; 1 could not be made`. */
function passed(checks: readonly CheckLine[]): string {
  const open = checks.filter((check) => check.ok === null).length;
  const held = checks.filter((check) => check.ok === true).length;
  return `${held} of ${checks.length} checks${open === 0 ? '' : `; ${open} could not be made`}`;
}

function listed(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
