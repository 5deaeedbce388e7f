// The parts of a report that only an incident with a plan has.
import type { CheckLine } from '../../../model/check-line.ts';
import { kubernetesSteps } from '../../../model/kubernetes.ts';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import { calledIn, type RecoveryPlan } from '../../../model/plan.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import { listFacts } from '../../../report/parts.ts';
import type { PlanFiles } from './read-case.ts';
import { isDone, type ReportedRun } from './statement.ts';

const DAY_MS = 86_400_000;

export function describePlan(run: ReportedRun, files: PlanFiles): Partial<ReportPage> {
  const isUndone = run.state === 'undone';
  return {
    decision: describeDecision(files.plan),
    checks: listResultChecks(files, isUndone),
    followUps: isUndone ? [] : listFollowUps(run, files.plan),
    source: { name: 'Plan', text: files.planText },
  };
}

/** The facts and decisions at the time of planning, as the screens show them. */
function describeDecision(plan: RecoveryPlan): string[] {
  const { loss, ranking, quorum } = plan.why;
  const width = Math.max(6, ...ranking.map((member) => member.label.length));
  const rows = ranking.map((member) => {
    const last = member.lastEntry.index > 0 ? `${member.lastEntry.term}/${member.lastEntry.index}` : '-';
    const rank = member.disqualified === null ? String(member.rank) : '-';
    const place = member.label === plan.source ? '*' : rank;
    const cells = [
      member.label.padEnd(width),
      last.padStart(14),
      member.health.padEnd(10),
      member.disqualified ?? member.reason,
    ];
    return `  ${place}  ${cells.join('  ')}`;
  });
  const missing = quorum.needed > 0 ? `, ${quorum.needed} more would prove it` : '';
  const voters = `${quorum.voters} voters, quorum ${quorum.quorum}, ${quorum.surveyed} read${missing}`;
  const lifted = plan.overrides.map((rule) => `${rule.rule} by ${rule.by} at ${rule.at}`);
  return [
    `SOURCE ${plan.source}  LOSS ${loss.verdict.toUpperCase()} (${loss.proof.replaceAll('-', ' ')})  ${voters}`,
    ...rows,
    `  Meaning   ${loss.statement}`,
    `  Why       ${loss.why}`,
    `  Log kept  up to entry ${plan.keepTo}${doubtWords(plan)}`,
    `  Facts     ${plan.facts.length === 0 ? 'none given by the operator' : plan.facts.join(' ')}`,
    `  Overrides ${lifted.length === 0 ? 'none' : lifted.join('; ')}`,
    ...(plan.madeBy === undefined ? [] : [`  Made by   ${plan.madeBy} at ${plan.createdAt}`]),
    ...plan.notes.map((note, at) => `  ${at === 0 ? 'Notes   ' : '        '}  ${note}`),
  ];
}

function doubtWords({ why, keepTo, inDoubt }: RecoveryPlan): string {
  const doubt = why.loss.inDoubt;
  if (doubt === null) return ', nothing in doubt';
  const cut = inDoubt === 'drop' ? 'dropped' : `kept up to ${keepTo}`;
  const fate = keepTo >= doubt.to ? 'kept' : cut;
  return `; in doubt ${doubt.from === doubt.to ? doubt.from : `${doubt.from}-${doubt.to}`}, ${fate}`;
}

/** The checks of the running result, the steps of the apply, and the checks of the rehearsal. */
function listResultChecks({ rehearsal, verification, events }: PlanFiles, isUndone: boolean): CheckLine[] {
  const steps = events
    .filter((line) => line.event === 'done' || line.event === 'undo-done')
    .map((line): CheckLine => ({
      name: `${line.event === 'done' ? 'apply' : 'undo'}: ${line.step ?? ''}`,
      ok: true,
      detail: line.detail,
    }));
  const notRun = { name: 'verify', ok: null, detail: 'recover verify was not run' };
  const verified = verification === null ? [notRun] : withPrefix('verify', verification.checks);
  // After an undo, earlier checks of the running result no longer apply.
  return [...(isUndone ? [] : verified), ...steps, ...listRehearsalChecks(rehearsal)];
}

function listRehearsalChecks(rehearsal: PlanFiles['rehearsal']): CheckLine[] {
  if (rehearsal === null) return [{ name: 'rehearsal', ok: null, detail: 'the plan was not rehearsed' }];
  const ok = rehearsal.verdict === 'unverifiable' ? null : rehearsal.verdict === 'pass';
  const parts = [rehearsal.server, rehearsal.detail, showDuration(rehearsal.durationMs)];
  const detail = parts.filter((part) => part !== null && part !== '').join(', ');
  return [{ name: 'rehearsal', ok, detail }, ...withPrefix('rehearsal', rehearsal.checks)];
}

function withPrefix(prefix: string, checks: readonly CheckLine[]): CheckLine[] {
  return checks.map((check) => ({ ...check, name: `${prefix}: ${check.name}` }));
}

/** What the plan leaves to people. A run fences and adds the other members itself. */
function listFollowUps(run: ReportedRun, plan: RecoveryPlan): ReportPage['followUps'] {
  const called = calledIn(plan);
  const task = (id: string, text: string, seenAt: string | null = null): ReportPage['followUps'][number] => ({
    id,
    text,
    owner: null,
    openedAt: plan.createdAt.slice(0, 10),
    due: null,
    state: seenAt === null ? 'open' : 'closed',
    ageDays: Math.max(0, Math.floor((Date.now() - Date.parse(plan.createdAt)) / DAY_MS)),
    fate: seenAt === null ? 'to be confirmed by a person' : `seen ${showTime(seenAt)}`,
  });
  const { fences = [], joins = [] } = run.byHand === undefined ? {} : plan;
  const restarts =
    plan.kubernetes === undefined || isDone(run, 'restart-clients') ? [] : kubernetesSteps(plan.kubernetes);
  return [
    ...fences.map(({ member, action }, at) => task(`fence-${at + 1}`, `${called(member)}: ${action}`)),
    ...restarts.map((text, at) => task(`kubernetes-${at + 1}`, text)),
    ...joins.map(({ member }, at) => {
      const seenAt = run.events.find(({ step, host }) => step === 'join' && host === called(member))?.endedAt;
      const text = `${called(member)} joins with an empty directory, one member at a time`;
      return task(`join-${at + 1}`, text, seenAt ?? run.fullStrengthAt);
    }),
  ];
}

export function listProvenance({ plan, verification, events }: PlanFiles): ReportPage['provenance'] {
  return listFacts({
    'plan by': `raft-inspector ${plan.tool}`,
    method: plan.target,
    'plan id': plan.planId,
    'plan digest': plan.digest,
    backup: events[0]?.backup,
    'verified at': verification?.endpoints.join(', ') || null,
    ...Object.fromEntries(plan.evidence.map(({ label, digest }) => [`evidence ${label}`, digest])),
    'growing files': 'a digest over the first bytes: head -c <bytes> <file> | sha256sum',
  });
}
