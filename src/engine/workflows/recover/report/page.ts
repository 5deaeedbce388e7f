import type { CheckLine } from '../../../model/check-line.ts';
import type { DrillStep } from '../../../model/drill-record.ts';
import { showDuration } from '../../../model/measure-words.ts';
import { kubernetesSteps } from '../../../model/kubernetes.ts';
import { calledIn, type RecoveryPlan, shortPlanId } from '../../../model/plan.ts';
import { canBeAsked } from '../plan-product.ts';
import { keepsVoters } from '../targets.ts';
import { APPLIED, type ReportPage, type ReportTile } from '../../../model/report-page.ts';
import type { CaseRecord } from './case-record.ts';
import { isTakenBack, lastRun, type Moments, momentsOf } from './moments.ts';
import { statementOf } from './statement.ts';
import { timelineOf } from './timeline.ts';

const DAY_MS = 86_400_000;

/**
 * The report of a real recovery: everything its case directory tells, and nothing else. `tool` is the version that
 * writes it, `undo` the way back as it is typed.
 */
export function pageOfRecovery(
  record: CaseRecord,
  tool: string,
  undo = record.plan.rollback.command,
  now = new Date(),
): ReportPage {
  const { plan } = record;
  const moments = momentsOf(record);
  const failure = failureOf(record, moments);
  return {
    kind: 'recovery',
    verdict: failure === null ? 'RECOVERED' : isOnlyApplied(record, moments) ? APPLIED : 'NOT RECOVERED',
    title: keepsVoters(plan) ? 'New addresses for all voters' : `${plan.source} as a cluster of one`,
    id: shortPlanId(plan),
    date: `${new Date(moments.beganMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`,
    facts: [
      { name: 'store', value: plan.product ?? plan.store },
      {
        name: 'cluster',
        value:
          plan.newClusterId === null
            ? (plan.cluster.clusterId ?? 'no id in this store')
            : `${plan.cluster.clusterId ?? 'no id'} → ${plan.newClusterId}`,
      },
      { name: 'target', value: plan.target },
      { name: 'data', value: dataDirectory(record) ?? 'an archive' },
    ],
    failure,
    tiles: tilesOf(record, moments),
    statement: statementOf(record, moments, undo),
    timeline: timelineOf(record, moments),
    objectives: [],
    decision: decisionOf(plan),
    steps: stepsOf(record, moments),
    checks: checksOf(record, moments),
    followUps: isTakenBack(moments) ? [] : followUpsOf(plan, now),
    trend: null,
    provenance: provenanceOf(record, tool),
    artefacts: record.artefacts,
    source: { name: 'Plan', text: record.planText },
    controls: [],
  };
}

/** Applied, and there is nothing that could tell whether it works: this tool does not speak to such clusters. */
function isOnlyApplied({ plan, verification }: CaseRecord, moments: Moments): boolean {
  return moments.appliedMs !== null && !isTakenBack(moments) && verification === null && !canBeAsked(plan);
}

function failureOf(record: CaseRecord, moments: Moments): ReportPage['failure'] {
  const { applyMs, appliedMs, verifiedMs } = moments;
  const { verification, transcript } = record;
  const step = transcript.findLastIndex((line) => line.exit !== 0);
  const at = step === -1 ? null : step + 1;
  if (applyMs === null) return { text: 'The plan has not been applied.', step: null };
  if (isTakenBack(moments))
    return { text: 'The recovery was undone: the original files are in place again.', step: null };
  if (appliedMs === null) {
    const failed = lastRun(record.events).findLast((line) => line.event === 'failed');
    const why = failed === undefined ? '' : `: ${failed.step ?? 'a step'} failed, ${failed.detail}`;
    return { text: `The plan was begun and is not finished${why}.`, step: at };
  }
  if (isOnlyApplied(record, moments)) {
    const name = record.plan.product ?? record.plan.store;
    const way = 'Record a check of your own as the proof: recover verify --check <command>';
    return { text: `This tool cannot query ${name} clusters. ${way}.`, step: null };
  }
  if (verification === null)
    return { text: 'The plan was applied; the running result has not been verified.', step: null };
  if (verification.verdict === 'failed') {
    const failed = verification.checks.find((check) => check.ok === false);
    const why =
      failed === undefined ? '' : `: ${[failed.name, failed.detail].filter((part) => part !== '').join(', ')}`;
    return { text: `The running result did not pass its checks${why}.`, step: at };
  }
  return verifiedMs === null
    ? { text: 'The last good recover verify is older than the last apply: run it again.', step: null }
    : null;
}

function tilesOf({ plan, verification }: CaseRecord, moments: Moments): ReportTile[] {
  const { beganMs, applyMs, appliedMs, verifiedMs } = moments;
  const { loss } = plan.why;
  const isBack = isTakenBack(moments);
  const tile = (name: string, measured: string, ok: boolean | null): ReportTile => ({
    name,
    measured,
    limit: null,
    ratio: null,
    ok,
    change: null,
  });
  const mayFail = isBack ? null : (verification?.failuresTolerated ?? null);
  return [
    tile('Recovered in', verifiedMs === null ? '–' : showDuration(verifiedMs - beganMs), null),
    tile('Data changed in', applyMs === null || appliedMs === null ? '–' : showDuration(appliedMs - applyMs), null),
    isBack
      ? tile('Loss', '–', null)
      : tile('Loss', loss.verdict, loss.verdict === 'none' ? true : loss.verdict === 'certain' ? false : null),
    tile(
      'May fail now',
      mayFail === null ? '–' : mayFail === 0 ? 'none' : String(mayFail),
      mayFail === null ? null : mayFail > 0 ? true : null,
    ),
  ];
}

/** What was known and chosen when the plan was made, in lines as its screens show it. */
function decisionOf(plan: RecoveryPlan): string[] {
  const { loss, ranking, quorum } = plan.why;
  const width = Math.max(6, ...ranking.map((member) => member.label.length));
  const rows = ranking.map((member) => {
    const last = member.lastEntry.index > 0 ? `${member.lastEntry.term}/${member.lastEntry.index}` : '-';
    const place = member.label === plan.source ? '*' : member.disqualified === null ? String(member.rank) : '-';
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
    `  Means     ${loss.statement}`,
    `  Why       ${loss.why}`,
    `  Kept to   ${plan.keepTo}${doubtWords(plan)}`,
    `  Said      ${plan.facts.length === 0 ? 'nothing: the disks alone decided' : plan.facts.join(' ')}`,
    `  Lifted    ${lifted.length === 0 ? 'no rule' : lifted.join('; ')}`,
    ...(plan.madeBy === undefined ? [] : [`  Made by   ${plan.madeBy} at ${plan.createdAt}`]),
    ...plan.notes.map((note, at) => `  ${at === 0 ? 'Notes   ' : '        '}  ${note}`),
  ];
}

function doubtWords({ why, keepTo, inDoubt }: RecoveryPlan): string {
  const doubt = why.loss.inDoubt;
  if (doubt === null) return ', nothing in doubt';
  const fate = keepTo >= doubt.to ? 'kept' : inDoubt === 'drop' ? 'dropped' : `kept up to ${keepTo}`;
  return `; in doubt ${doubt.from === doubt.to ? doubt.from : `${doubt.from}-${doubt.to}`}, ${fate}`;
}

function stepsOf({ transcript }: CaseRecord, { beganMs }: Moments): DrillStep[] {
  return transcript.map((line, at) => ({
    n: at + 1,
    command: line.command,
    atMs: Date.parse(line.at) - beganMs,
    durationMs: line.durationMs,
    exit: line.exit,
    by: 'hand',
    ok: line.exit === 0,
  }));
}

function checksOf({ rehearsal, verification, events }: CaseRecord, moments: Moments): CheckLine[] {
  const prefixed = (prefix: string, checks: readonly CheckLine[]): CheckLine[] =>
    checks.map((check) => ({ ...check, name: `${prefix}: ${check.name}` }));
  const steps = lastRun(events)
    .filter((line) => line.event === 'done' || line.event === 'undo-done')
    .map((line): CheckLine => ({
      name: `${line.event === 'done' ? 'apply' : 'undo'}: ${line.step ?? ''}`,
      ok: true,
      detail: line.detail,
    }));
  const rehearsed: CheckLine[] =
    rehearsal === null
      ? [{ name: 'rehearsal', ok: null, detail: 'the plan was not rehearsed' }]
      : [
          {
            name: 'rehearsal',
            ok: rehearsal.verdict === 'unverifiable' ? null : rehearsal.verdict === 'pass',
            detail: [rehearsal.server, rehearsal.detail, showDuration(rehearsal.durationMs)]
              .filter((part) => part !== null && part !== '')
              .join(', '),
          },
          ...prefixed('rehearsal', rehearsal.checks),
        ];
  // What ran before the undo is no longer there: its checks say nothing of what is.
  const verified: CheckLine[] = isTakenBack(moments)
    ? []
    : verification === null
      ? [{ name: 'verify', ok: null, detail: 'recover verify was not run' }]
      : prefixed('verify', verification.checks);
  return [...verified, ...steps, ...rehearsed];
}

/** What is left to people: nobody can see from a case that it was done. */
function followUpsOf(plan: RecoveryPlan, now: Date): ReportPage['followUps'] {
  const called = calledIn(plan);
  const openedAt = plan.createdAt.slice(0, 10);
  const ageDays = Math.max(0, Math.floor((now.getTime() - Date.parse(plan.createdAt)) / DAY_MS));
  const row = (id: string, text: string): ReportPage['followUps'][number] => ({
    id,
    text,
    owner: null,
    openedAt,
    due: null,
    state: 'open',
    ageDays,
    fate: 'to be confirmed by a person',
  });
  return [
    ...plan.fences.map((fence, at) => row(`fence-${at + 1}`, `${called(fence.member)}: ${fence.action}`)),
    ...(plan.kubernetes === undefined ? [] : kubernetesSteps(plan.kubernetes)).map((step, at) =>
      row(`kubernetes-${at + 1}`, step),
    ),
    ...plan.joins.map((join, at) =>
      row(`join-${at + 1}`, `${called(join.member)} joins with an empty directory, one member at a time`),
    ),
  ];
}

function provenanceOf(record: CaseRecord, tool: string): ReportPage['provenance'] {
  const { plan, verification, events, problems } = record;
  const run = lastRun(events);
  const backup = run.find((line) => line.event === 'begin')?.backup ?? null;
  const by = [...new Set(record.transcript.map((line) => line.by).filter((name) => name !== ''))];
  return [
    { name: 'report by', value: `raft-inspector ${tool}` },
    { name: 'plan by', value: `raft-inspector ${plan.tool}` },
    { name: 'plan id', value: plan.planId },
    { name: 'plan digest', value: plan.digest },
    ...(by.length === 0 ? [] : [{ name: 'initiator', value: by.join(', ') }]),
    ...(backup === null ? [] : [{ name: 'backup', value: backup }]),
    ...(verification === null || verification.endpoints.length === 0
      ? []
      : [{ name: 'verified at', value: verification.endpoints.join(', ') }]),
    ...plan.evidence.map((file) => ({ name: `evidence ${file.label}`, value: file.digest })),
    { name: 'clock', value: "times are this host's own, UTC" },
    { name: 'growing files', value: 'a digest over the first bytes: head -c <bytes> <file> | sha256sum' },
    ...problems.map((problem) => ({ name: 'left out', value: problem })),
  ];
}

function dataDirectory({ plan, events }: CaseRecord): string | null {
  return events.findLast((line) => line.dataDir !== null)?.dataDir ?? plan.dataDir;
}
