// Fills the record of an incident from the answer of `recover run`.
import path from 'node:path';
import type { ReportEvent } from '../../../model/drill-record.ts';
import { showList, showTime } from '../../../model/measure-words.ts';
import type { ReportPage } from '../../../model/report-page.ts';
import type { HostAction, HostRow, RunEvent, RunReport, RunStep } from '../../../model/run-report.ts';
import { hideSecretsIn } from '../../../model/secrets.ts';
import { listFacts } from '../../../report/parts.ts';
import type { Incident, Phase, StateChange } from './incident.ts';
import { listKubernetesTasks } from './plan-details.ts';
import { hashArtefacts, type PlanFiles, readPlanOfRun } from './read-case.ts';
import { describeOpenChecks, passed, sentence } from './words.ts';

const STEP_TITLES: Readonly<Partial<Record<RunStep, string>>> = {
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

/** What was decided for a host. The list of steps shows whether it was carried out. */
const ROLES: Readonly<Partial<Record<HostAction, string>>> = {
  keep: 'left running',
  start: 'start on its own data',
  recover: 'source of the recovery',
  restore: 'restore the snapshot here',
  rejoin: 'set its data aside, then join',
  join: 'join as a new member',
  missing: 'left out',
};

const STATES: Readonly<Record<RunReport['state'], Incident['state']>> = {
  preview: 'previewed',
  partial: 'begun',
  done: 'begun',
  undone: 'undone',
};

/** The answer of a run, with what only its journal shows. */
export type ReportedRun = RunReport & { readonly isUndoing?: true };

/** The plan and its results are added if the case has them. */
export async function incidentFromRun(given: ReportedRun): Promise<Incident> {
  const run = hideSecretsIn(given);
  const problems: string[] = [];
  const planFiles = await readPlanOfRun(given, problems);
  const artefacts = planFiles?.artefacts ?? (await hashArtefacts(given.caseDir, null, problems));
  return {
    recordedBy: 'run',
    state: STATES[run.state],
    heading: buildHeading(run),
    summary: {
      broke: sentence(run.summary),
      done: whatWasDone(run),
      proven: whatIsProven(run, planFiles),
      notTested: whatWasNotTested(run, planFiles),
      remains: whatRemains(run),
    },
    wasOutage: wasOutage(run),
    beganMs: Date.parse(run.startedAt),
    servingMs: run.servingAt === null ? null : Date.parse(run.servingAt),
    fullStrengthMs: run.fullStrengthAt === null ? null : Date.parse(run.fullStrengthAt),
    endMs: findEndMs(run),
    loss: { verdict: run.loss.verdict, sentences: describeLoss(run) },
    restored: run.state !== 'undone' && isDone(run, 'restore') ? run.restored : undefined,
    voters: hasCountedVoters(run) ? run.voters : null,
    hosts: run.hosts.map(({ host, member, endpoint, dataDir, version, found, action }) => ({
      host,
      member,
      address: endpoint,
      dataDir,
      version,
      found,
      role: ROLES[action] ?? action,
    })),
    phases: listPhases(run.events),
    members: run.hosts.map((row) => ({ name: row.host, changes: listStateChanges(run, row) })),
    commands: [],
    events: listRunEvents(run.events),
    tasks: planFiles === null || isDone(run, 'restart-clients') ? [] : listKubernetesTasks(planFiles.plan),
    planFiles,
    provenance: listFacts({
      case: path.resolve(run.caseDir),
      'plan id': planFiles?.plan.planId,
      'plan digest': planFiles?.plan.digest,
      clock: "the operator's machine, in UTC, unless another clock is named",
    }),
    artefacts,
    problems: [...problems, ...(planFiles?.problems ?? [])],
  };
}

function buildHeading(run: RunReport): Incident['heading'] {
  return {
    verdict: judge(run),
    title: titleOf(run),
    id: path.basename(path.resolve(run.caseDir)),
    date: showTime(run.startedAt),
    facts: listFacts({
      product: run.fork ?? run.product,
      cluster: run.clusterId,
      'confirmed by': run.operators.join(', ') || null,
    }),
    failure: run.state === 'done' ? null : { text: whyNotDone(run), step: null },
  };
}

function judge(run: ReportedRun): ReportPage['verdict'] {
  if (run.state === 'done') return 'RECOVERED';
  const serves = hasCountedVoters(run) ? isServing(run) : wasLastSeenServing(run);
  return run.state === 'partial' && serves ? 'PARTLY RECOVERED' : 'NOT RECOVERED';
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
function wasOutage({ situation, hosts, voters }: RunReport): boolean {
  if (situation === 'healthy') return false;
  if (situation === 'replace') return !hosts.some(({ action }) => action === 'keep');
  return situation !== 'start' || hosts.filter(({ action }) => action === 'keep').length * 2 <= voters.wanted;
}

function titleOf(run: RunReport): string {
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
function hasCountedVoters({ state, voters, events, isUndoing }: ReportedRun): boolean {
  if (isUndoing) return false;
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
  return Object.hasOwn(STEP_TITLES, step) ? (STEP_TITLES[step] ?? step) : step;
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

function findEndMs({ events, startedAt, fullStrengthAt }: RunReport): number | null {
  if (events.length === 0) return null;
  const ends = events.map((event) => Date.parse(event.endedAt ?? event.startedAt));
  return ends.reduce((most, atMs) => Math.max(most, atMs), Date.parse(fullStrengthAt ?? startedAt));
}

/** Consecutive events of one step are one phase. */
function listPhases(events: readonly RunEvent[]): Phase[] {
  const phases: Phase[] = [];
  for (const { step, startedAt, endedAt, status } of events) {
    if (status === 'skipped') continue;
    const phase = {
      name: step,
      fromMs: Date.parse(startedAt),
      toMs: Date.parse(endedAt ?? startedAt),
      ok: status === 'done',
    };
    const last = phases.at(-1);
    if (last?.name === step && last.ok && phase.ok) last.toMs = Math.max(last.toMs, phase.toMs);
    else phases.push(phase);
  }
  return phases;
}

/** A run does not record who led, so every member that serves is shown as a voter. */
function listStateChanges(run: RunReport, row: HostRow): StateChange[] {
  const changes: StateChange[] = [{ state: row.action === 'keep' ? 'voter' : 'down', atMs: Date.parse(run.startedAt) }];
  const isConcerned = ({ host, step }: RunEvent): boolean =>
    host === null ? step === 'start' && ['start', 'recover', 'restore'].includes(row.action) : host === row.host;
  for (const { step, startedAt, endedAt, status } of run.events.filter(isConcerned)) {
    if (status === 'skipped') continue;
    const isRebuilding = step === 'apply' || step === 'restore' || step === 'join';
    const isUp = status === 'done' && (step === 'start' || step === 'join');
    if (isRebuilding) changes.push({ state: 'rebuilding', atMs: Date.parse(startedAt) });
    if (isRebuilding || isUp || (step === 'stop' && status === 'done'))
      changes.push({ state: isUp ? 'voter' : 'down', atMs: Date.parse(endedAt ?? startedAt) });
  }
  return changes;
}

function describeLoss({ state, loss }: RunReport): string[] {
  if (state === 'undone')
    return ['Writes made between the recovery and its undo are only in the data that was set aside.'];
  return loss.lines.map(sentence);
}

function doneEvents({ events }: RunReport, step: RunStep): RunEvent[] {
  return events.filter((event) => event.step === step && event.status === 'done');
}

function isDone(run: RunReport, step: RunStep): boolean {
  return run.events.findLast((event) => event.step === step)?.status === 'done';
}

/** Only steps that were completed are named. */
function whatWasDone(run: RunReport): string {
  const say = (step: RunStep, words: (on: string, hosts: string) => string): string[] => {
    const events = doneEvents(run, step);
    const hosts = showList([...new Set(events.flatMap(({ host }) => host ?? []))]);
    return events.length === 0 ? [] : [words(hosts === '' ? '' : ` on ${hosts}`, hosts)];
  };
  const parts = [
    ...say('stop', (on) => `The service was stopped${on}.`),
    ...say('backup', (on) => `The data${on} was backed up.`),
    ...say('apply', (on) => `The member${on} was made a cluster of one.`),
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

function whatIsProven(run: RunReport, files: PlanFiles | null): string {
  const parts: string[] = [];
  const hasRehearsed = files?.rehearsal == null ? isDone(run, 'rehearse') : files.rehearsal.verdict === 'pass';
  if (hasRehearsed) parts.push('Before the change, a real server started on a recovered copy of the data.');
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
    if (!isDone(run, 'rehearse') || files?.rehearsal?.verdict === 'unverifiable')
      parts.push(`No rehearsal on a copy passed${why('rehearse')}.`);
    if (!isDone(run, 'verify')) parts.push(`The data of the running cluster was not verified${why('verify')}.`);
    parts.push(...describeOpenChecks(files?.verification?.checks ?? run.restored?.checks));
  }
  if (run.situation !== 'restore') parts.push('No restore from a backup was tried.');
  parts.push('No member was crashed or restarted as a test. Application owners still have to check their own data.');
  return parts.join(' ');
}

function whatRemains(run: ReportedRun): string {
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
