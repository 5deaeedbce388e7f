// The verdict on a recovery, and the five paragraphs with which its report opens.
import path from 'node:path';
import type { CheckLine } from '../../../model/check-line.ts';
import type { ReportEvent } from '../../../model/drill-record.ts';
import { showList } from '../../../model/measure-words.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { RunEvent, RunReport, RunStep } from '../../../model/run-report.ts';
import { keepsVoters } from '../../../operations/install/plan/targets.ts';
import type { PlanFiles } from './read-case.ts';

type Judgement = Pick<ReportPage, 'verdict' | 'failure'>;

/** The answer of a run, with what only its journal shows. */
export interface ReportedRun extends RunReport {
  readonly isUndoing?: true;
  /** Set if single steps have made the recovery. Their `risks` are all that remains to be done. */
  readonly byHand?: Judgement;
}

const STEP_TITLES: Readonly<Record<RunStep, string>> = {
  stop: 'stop the service',
  backup: 'back up the data',
  plan: 'make the plan',
  rehearse: 'rehearse on a copy',
  apply: 'apply the plan',
  restore: 'restore the snapshot',
  fence: 'keep the old member from starting',
  block: 'block the old voters',
  'step-down': 'move the leadership',
  start: 'start the service',
  verify: 'verify the result',
  'restart-clients': 'restart the clients',
  'set-aside': 'set the old data aside',
  remove: 'remove the member',
  join: 'join the cluster',
  check: 'check the cluster',
  compare: "compare the source's values with its log",
  'take-back': 'put the original files back',
};

export function judge(run: ReportedRun): Judgement {
  if (run.byHand !== undefined) return run.byHand;
  if (run.state === 'done') return { verdict: 'RECOVERED', failure: null };
  const serves = hasCountedVoters(run) ? isServing(run) : wasLastSeenServing(run);
  const verdict = run.state === 'partial' && serves ? 'PARTLY RECOVERED' : 'NOT RECOVERED';
  return { verdict, failure: { text: whyNotDone(run), step: null } };
}

export function summarise(run: ReportedRun, files: PlanFiles | null): ReportPage['statement'] {
  const proofs = [whatWasDone(run, files), whatIsProven(run, files), whatWasNotTested(run, files)] as const;
  return [sentence(run.summary), ...proofs, whatRemains(run)];
}

/** Whether the cluster was seen to serve, and nothing since has rebuilt it again or found fault with it. */
function wasLastSeenServing({ servingAt, events, isUndoing }: ReportedRun): boolean {
  if (servingAt === null || isUndoing) return false;
  const later = events.filter(({ startedAt, endedAt }) => Date.parse(endedAt ?? startedAt) > Date.parse(servingAt));
  const hasFailed = (step: RunStep): boolean => later.findLast((event) => event.step === step)?.status === 'failed';
  const isRebuiltAgain = later.some(({ step }) => ['backup', 'plan', 'apply', 'restore'].includes(step));
  return !isRebuiltAgain && !hasFailed('verify') && !hasFailed('check');
}

function isServing(run: RunReport): boolean {
  return run.voters.healthy > 0 && (run.servingAt !== null || !wasOutage(run));
}

/** Whether the cluster did not serve when the run began. */
export function wasOutage({ situation, hosts, voters }: RunReport): boolean {
  if (situation === 'healthy') return false;
  if (situation === 'replace') return !hosts.some(({ action }) => action === 'keep');
  return situation !== 'start' || hosts.filter(({ action }) => action === 'keep').length * 2 <= voters.wanted;
}

export function titleOf(run: RunReport, files: PlanFiles | null): string {
  if (files !== null && keepsVoters(files.plan)) return 'New addresses for all voters';
  const { situation, source, fork: product = run.product } = run;
  const from = source === null ? '' : ` from ${situation === 'restore' ? path.basename(source) : source}`;
  return {
    healthy: `Check of the ${product} cluster`,
    start: `Restart of ${product} members`,
    replace: `Replacement of ${product} members`,
    recover: `Recovery of the ${product} cluster${from}`,
    restore: `Restore of the ${product} cluster${from}`,
    conflict: `Conflict in the ${product} cluster`,
  }[situation];
}

/** A run that ends before its last check records no healthy voter, although the cluster may serve. */
export function hasCountedVoters({ state, voters, events, isUndoing, byHand }: ReportedRun): boolean {
  if (isUndoing || byHand) return voters.healthy > 0;
  const last = events.at(-1);
  return state !== 'partial' || voters.healthy > 0 || (last?.step === 'check' && last.status === 'done');
}

function describeEnd(run: RunReport): string {
  const seen = wasLastSeenServing(run) ? 'The cluster was seen to serve. ' : '';
  if (!hasCountedVoters(run)) return `${seen}The run is not finished, and has not counted the healthy voters.`;
  return `${isServing(run) ? 'The cluster serves, but only' : 'The cluster does not serve:'} ${votersWords(run)}.`;
}

function votersWords({ voters: { healthy, wanted } }: RunReport): string {
  return `${healthy} of ${wanted} voters ${healthy === 1 ? 'was' : 'were'} healthy`;
}

function whyNotDone(run: ReportedRun): string {
  if (run.isUndoing) return 'The undo of the recovery is not finished, so the servers may be stopped.';
  if (run.state === 'preview') return 'The recovery was not carried out.';
  if (run.state === 'undone') return 'The recovery was undone.';
  const last = run.events.at(-1);
  const state = describeEnd(run);
  if (last === undefined || last.status === 'done' || last.status === 'skipped') return state;
  const step = `The step "${stepTitle(last.step)}"${last.host === null ? '' : ` on ${last.host}`}`;
  return `${state} ${last.status === 'failed' ? sentence(`${step} failed: ${last.detail}`) : `${step} was interrupted.`}`;
}

function stepTitle(step: RunStep): string {
  return Object.hasOwn(STEP_TITLES, step) ? STEP_TITLES[step] : step;
}

export function listRunEvents(events: readonly RunEvent[]): ReportEvent[] {
  return events.map(({ step, host, startedAt, endedAt, status, detail }) => ({
    at: startedAt,
    durationMs: endedAt === null ? null : Math.max(0, Date.parse(endedAt) - Date.parse(startedAt)),
    host,
    what: stepTitle(step),
    status,
    detail,
  }));
}

export function isDone({ events }: Pick<RunReport, 'events'>, step: RunStep): boolean {
  return events.findLast((event) => event.step === step)?.status === 'done';
}

function doneEvents({ events }: RunReport, step: RunStep): RunEvent[] {
  return events.filter((event) => event.step === step && event.status === 'done');
}

/** Only steps that were completed are named. */
function whatWasDone(run: RunReport, files: PlanFiles | null): string {
  const { plan } = files ?? {};
  const newId = plan?.newClusterId == null ? '' : ` The new cluster id is ${plan.newClusterId}.`;
  const say = (step: RunStep, words: (on: string, hosts: string) => string): string[] => {
    const events = doneEvents(run, step);
    const hosts = showList([...new Set(events.flatMap(({ host }) => host ?? []))]);
    return events.length === 0 ? [] : [words(hosts === '' ? '' : ` on ${hosts}`, hosts)];
  };
  const parts = [
    ...say('stop', (on) => `The service was stopped${on}.`),
    ...say('backup', (on) => `The data${on} was backed up.`),
    ...say('apply', (on) =>
      plan && keepsVoters(plan)
        ? `The data${on} got the new addresses.`
        : `The member${on} was made a cluster of one.${newId}`,
    ),
    // The undo of single steps is recorded as the same step.
    ...(run.state === 'undone' ? [] : say('take-back', (on) => `The original files were put back${on}.`)),
    ...say('restore', (on) => `The snapshot ${run.source ?? ''} was restored${on}.`),
    ...say('start', (on) => `The service was started${on}.`),
    ...say('fence', (_, hosts) => `${hosts} could not be reached, and got the stop mark.`),
    ...say('restart-clients', (on) => `Programs that cache the data were restarted${on}.`),
    ...say('set-aside', (on) => `The old data${on} was set aside, and not deleted.`),
    ...say('join', (_, hosts) => `${hosts || 'The other members'} joined the cluster.`),
  ];
  if (run.state === 'undone') parts.push('Then the recovery was undone, which put the earlier data and settings back.');
  return parts.join(' ') || 'No step that changes a host was completed.';
}

function hasRehearsed(run: RunReport, files: PlanFiles | null): boolean {
  return files?.rehearsal == null ? isDone(run, 'rehearse') : files.rehearsal.verdict === 'pass';
}

function whatIsProven(run: RunReport, files: PlanFiles | null): string {
  const parts: string[] = [];
  if (hasRehearsed(run, files)) parts.push('A real server started on a recovered copy of the data.');
  if (run.state === 'undone') return parts.join(' ') || 'Nothing about the running cluster.';
  if (files?.verification != null) parts.push(`The recovered member passed ${passed(files.verification.checks)}.`);
  if (run.restored?.checks.length) parts.push(`The restored data passed ${passed(run.restored.checks)}.`);
  if (hasCountedVoters(run)) parts.push(`At the end, ${votersWords(run)}.`);
  return parts.join(' ') || 'Nothing about the running cluster.';
}

function whatWasNotTested(run: RunReport, files: PlanFiles | null): string {
  const parts: string[] = [];
  const why = (step: RunStep): string => {
    const detail = run.events.findLast((event) => event.step === step)?.detail ?? '';
    return detail === '' ? '' : ` (${detail})`;
  };
  if (run.situation === 'recover' || run.situation === 'restore') {
    if (!hasRehearsed(run, files)) parts.push(`No rehearsal on a copy passed${why('rehearse')}.`);
    if (!isDone(run, 'verify')) parts.push(`The data of the running cluster was not verified${why('verify')}.`);
    const open = (files?.verification?.checks ?? run.restored?.checks ?? []).filter(({ ok }) => ok === null);
    if (open.length > 0) parts.push(`These checks could not be made: ${open.map(({ name }) => name).join(', ')}.`);
  }
  if (run.situation !== 'restore') parts.push('No restore from a backup was tried.');
  parts.push('No member was crashed or restarted as a test. Application owners still have to check their own data.');
  return parts.join(' ');
}

function whatRemains(run: ReportedRun): string {
  if (run.byHand !== undefined) return run.risks.map(sentence).join(' ');
  if (run.isUndoing) return 'Run recover undo again to finish it.';
  if (run.state === 'undone')
    return 'The cause of the incident is not resolved. Run recover run again to see the choices.';
  const parts: string[] = [];
  const missing = run.hosts.filter(({ action }) => action === 'missing').map(({ host }) => host);
  if (run.state !== 'done') {
    const when = missing.length === 0 ? '' : ` when ${showList(missing)} can be used`;
    parts.push(`Run the same command again${when}.`);
  }
  parts.push(...run.risks.map(sentence));
  for (const { pod, commands } of run.missingPods ?? [])
    if (commands.length > 0)
      parts.push(
        `If the node of ${pod} is switched off and permanently lost, give the pod a new volume: ${commands.join(' && ')}`,
      );
  if ((['apply', 'restore', 'set-aside'] as const).some((step) => doneEvents(run, step).length > 0))
    parts.push(
      'The earlier data is still on the hosts. Never start a server on it, and delete it only when it is no longer needed.',
    );
  return parts.join(' ') || 'Nothing.';
}

/** `8 of 8 checks`, `7 of 8 checks; 1 could not be made`. */
function passed(checks: readonly CheckLine[]): string {
  const open = checks.filter((check) => check.ok === null).length;
  const held = checks.filter((check) => check.ok === true).length;
  return `${held} of ${checks.length} checks${open === 0 ? '' : `; ${open} could not be made`}`;
}

export function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
