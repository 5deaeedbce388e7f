// `recover apply` and the other single steps work on a directory, and have no record beside the servers. What they
// have left in a case is read here as if a run had taken those steps.
import { lossTimeWords } from '../../../cluster/pick/loss-time.ts';
import { counted, showList } from '../../../model/measure-words.ts';
import { calledIn, formerMemberId } from '../../../model/plan.ts';
import { APPLIED } from '../../../model/report-page.ts';
import type { HostRow, RunEvent, RunReport, RunStep } from '../../../model/run-report.ts';
import { canBeAsked, ownTools } from '../../../operations/install/plan/plan-product.ts';
import { isVerb, type PlanFiles } from './read-case.ts';
import { isDone, type ReportedRun, sentence } from './statement.ts';

/** @param undo The command that undoes the plan. */
export function readSingleSteps(files: PlanFiles, undo = files.plan.rollback.command): ReportedRun {
  const { plan, transcript, verification } = files;
  const events = listEvents(files);
  const isUndone = isDone({ events }, 'take-back');
  const seen = events.filter(({ step }) => step === 'verify' || step === 'join');
  const isUnverifiable = isDone({ events }, 'apply') && !isUndone && verification === null && !canBeAsked(plan);
  const failure = describeFailure(files, events, isUnverifiable);
  const healthy = countVoters(files, seen.length);
  const unfinished = files.events.length === 0 ? 'preview' : 'partial';
  return {
    state: isUndone ? 'undone' : failure === null ? 'done' : unfinished,
    situation: 'recover',
    summary: describeCause(plan),
    confirm: '',
    product: plan.product ?? plan.store,
    clusterId: plan.cluster.clusterId,
    source: plan.source,
    loss: describeLoss(files),
    risks: listRemaining(files, events, healthy, undo),
    hosts: listMembers(files, events),
    caseDir: files.caseDir,
    planFile: null,
    operators: [...new Set(transcript.flatMap(({ by }) => by || []))],
    events,
    startedAt: events[0]?.startedAt ?? plan.createdAt,
    servingAt: seen[0]?.endedAt ?? null,
    fullStrengthAt: (healthy >= plan.targetMembers && seen[Math.max(1, plan.targetMembers) - 1]?.endedAt) || null,
    voters: { healthy, wanted: plan.targetMembers },
    byHand: { verdict: failure === null ? 'RECOVERED' : isUnverifiable ? APPLIED : 'NOT RECOVERED', failure },
  };
}

function describeCause(plan: PlanFiles['plan']): string {
  const dead = plan.dead.map(calledIn(plan));
  const lost = `${showList(dead)} ${dead.length === 1 ? 'was' : 'were'} lost permanently, which stopped the cluster`;
  const stopped = dead.length > 0 ? lost : 'The cluster had stopped and could not start again by itself';
  return plan.salvage === undefined ? stopped : `${stopped}. ${plan.why.loss.why}`;
}

/** Only the last apply counts. A verification from before it says nothing about the result. */
function listEvents(files: PlanFiles): RunEvent[] {
  const { plan, transcript, events: lines } = files;
  const events: RunEvent[] = [];
  const add = (step: RunStep, host: string | null, fromMs: number, toMs: number, more?: Partial<RunEvent>): void => {
    const [startedAt, endedAt] = [new Date(fromMs).toISOString(), new Date(toMs).toISOString()];
    events.push({ step, host, startedAt, endedAt, status: 'done', detail: '', ...more });
  };
  const msOf = (event: string): number => Date.parse(lines.findLast((line) => line.event === event)?.at ?? '');
  const [plannedMs, beginMs, appliedMs] = [Date.parse(plan.createdAt), msOf('begin'), msOf('applied')];
  const beganMs = [...transcript, ...lines].reduce((least, { at }) => Math.min(least, Date.parse(at)), plannedMs);
  add('plan', null, beganMs, plannedMs);
  if (lines.length === 0) return events;

  const failed = lines.findLast(({ event }) => event === 'failed');
  const detail = failed === undefined ? '' : `: ${failed.step ?? 'a step'} failed, ${failed.detail}`;
  if (lines.some(({ event, step }) => event === 'done' && step === 'backup'))
    add('backup', plan.source, beginMs, beginMs);
  if (appliedMs > 0) add('apply', plan.source, beginMs, appliedMs);
  else add('apply', plan.source, beginMs, msOf('failed') || beginMs, { status: 'failed', detail });
  const undoneMs = msOf('undone') >= (appliedMs || 0) ? msOf('undone') : Infinity;
  let lastMs = transcript
    .flatMap((line) => (line.exit === 0 && isVerb(line, 'verify') ? Date.parse(line.at) + line.durationMs : []))
    .find((endMs) => endMs >= appliedMs && endMs <= undoneMs);
  if (lastMs !== undefined) {
    add('verify', plan.source, appliedMs, lastMs);
    const voters = (Date.parse(files.seen?.at ?? '') >= appliedMs ? listOthers(files) : [])
      .flatMap(({ name, since }) => (since ? { name, ms: Date.parse(since) } : []))
      .sort((a, b) => a.ms - b.ms);
    for (const { name, ms } of voters) add('join', name, lastMs, (lastMs = Math.max(lastMs, ms)));
  }
  if (undoneMs < Infinity) add('take-back', plan.source, msOf('undo') || undoneMs, undoneMs);
  return events;
}

function nameOfSource(plan: PlanFiles['plan']): string {
  return calledIn(plan)(formerMemberId(plan) ?? plan.outcome.memberId ?? plan.source);
}

/** The members that were last seen beside the source, whose server may go by another name than its data. */
function listOthers({ plan, seen }: PlanFiles) {
  return (seen?.members ?? []).filter(({ id, name }) => id !== plan.outcome.memberId && name !== nameOfSource(plan));
}

/** Cases of earlier versions have only the numbers of the verification. Zero if nothing was counted. */
function countVoters({ verification, seen }: PlanFiles, sightings: number): number {
  const listed = seen?.members.filter(({ since }) => since !== null).length ?? 0;
  if (sightings === 0 || verification?.verdict !== 'verified') return 0;
  if (listed > 0 || verification.voters === null) return Math.min(sightings, listed);
  return Math.floor(verification.voters / 2) + 1 + (verification.failuresTolerated ?? 0);
}

function describeFailure({ plan, verification, transcript }: PlanFiles, events: RunEvent[], isUnverifiable: boolean) {
  const step = transcript.findLastIndex(({ exit }) => exit !== 0) + 1 || null;
  const plain = (text: string) => ({ text, step: null });
  const apply = events.find((event) => event.step === 'apply');
  if (apply === undefined) return plain('The plan has not been applied.');
  if (isDone({ events }, 'take-back')) return plain('The recovery was undone: the original files are in place again.');
  if (apply.status !== 'done') return { text: `The plan was begun and is not finished${apply.detail}.`, step };
  if (isUnverifiable)
    return plain(
      `This tool cannot query ${plan.product ?? plan.store} clusters. Record a check of your own as the proof: recover verify --check <command>.`,
    );
  if (verification === null) return plain('The plan was applied; the running result has not been verified.');
  const { verdict, checks } = verification;
  const failed = checks.find(({ ok }) => ok === false);
  const why = failed === undefined ? '' : `: ${[failed.name, failed.detail].filter(Boolean).join(', ')}`;
  if (verdict === 'failed') return { text: `The running result did not pass its checks${why}.`, step };
  const open = checks.flatMap(({ ok, name }) => (ok === null ? name : [])).join(', ');
  if (verdict === 'unverifiable')
    return { text: `The plan was applied, but these checks could not be made: ${open}.`, step };
  const isCurrent = isDone({ events }, 'verify');
  return isCurrent ? null : plain('The last good recover verify is older than the last apply: run it again.');
}

function describeLoss({ plan, lossTimes }: PlanFiles): RunReport['loss'] {
  const { verdict, inDoubt, statement } = plan.why.loss;
  const dropped = plan.keepTo < (inDoubt?.to ?? 0) ? [`The entries after ${plan.keepTo} were dropped.`] : [];
  if (verdict === 'none') return { verdict: dropped.length > 0 ? 'possible' : 'none', lines: dropped };
  const time = (lossTimes && lossTimeWords(plan.source, lossTimes)) ?? 'The case has no time of day for the loss.';
  return { verdict: verdict === 'certain' ? verdict : 'possible', lines: [sentence(statement), ...dropped, time] };
}

/** The members before the recovery, and those that have joined since under other names. */
function listMembers(files: PlanFiles, events: readonly RunEvent[]): HostRow[] {
  const { plan, events: lines } = files;
  const called = calledIn(plan);
  const before = new Map(plan.cluster.members.map(({ id, addresses }) => [called(id), addresses[0] ?? null]));
  const all = new Map([...before, ...listOthers(files).map(({ name, address }) => [name, address] as const)]);
  if (!all.has(nameOfSource(plan))) all.set(nameOfSource(plan), null);
  return [...all].map(([member, endpoint]) => {
    const isSource = member === nameOfSource(plan);
    const host = isSource ? plan.source : member;
    const disk = plan.why.ranking.find(({ label }) => label === host);
    const dataDir = (isSource && (lines.findLast((line) => line.dataDir)?.dataDir ?? plan.dataDir)) || disk?.path;
    const unread = plan.dead.map(called).includes(member) ? 'lost' : before.has(member) ? 'not read' : 'new';
    const found = disk === undefined ? unread : `data read: ${disk.health}`;
    const joined = events.some((event) => event.host === host) ? 'join' : 'missing';
    const action = isSource ? 'recover' : plan.outcome.voters.map(called).includes(member) ? 'start' : joined;
    return { host, member, endpoint, dataDir: dataDir ?? null, version: null, found, action };
  });
}

function listRemaining({ plan, verification }: PlanFiles, events: RunEvent[], healthy: number, undo: string) {
  if (isDone({ events }, 'take-back'))
    return ['The cluster still has no majority. Start its other voters, or find more disks and run recover pick again'];
  if (!events.some(({ step }) => step === 'apply')) return ['Apply the plan: recover apply'];
  if (!isDone({ events }, 'apply')) return ['Finish it with recover apply --execute, or go back with recover undo'];
  const check = canBeAsked(plan) ? 'Run recover verify' : `Check the cluster with ${ownTools(plan)}`;
  const fenced = plan.fences.map(({ member }) => calledIn(plan)(member));
  return [
    verification === null && `${check} before clients come back`,
    healthy > 0 &&
      healthy < plan.targetMembers &&
      `The cluster was last seen with ${counted(healthy, 'healthy voter')}${healthy < 3 ? ', so one more failure stops it' : ''}. ` +
        `Add members one at a time, up to ${plan.targetMembers}, then run recover verify again to record it`,
    fenced.length > 0 && `Never start ${showList(fenced)} with the old data`,
    `The way back: ${undo}, until ${plan.rollback.until}`,
  ].filter((each) => each !== false);
}
