import path from 'node:path';
import { presentAddress } from '../../../cluster/situation/addresses.ts';
import { type Health, worstLoss } from '../../../cluster/verdicts.ts';
import type { CheckLine } from '../../../model/check-line.ts';
import type { Forecast } from '../../../model/forecast.ts';
import { kubernetesSteps } from '../../../model/kubernetes.ts';
import { showList } from '../../../model/measure-words.ts';
import type { HostRow, RunReport, RunStep } from '../../../model/run-report.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { orElse } from '../../../system/or-else.ts';
import { pathExists } from '../../../system/permission.ts';
import type { ReportedRun } from '../report/statement.ts';
import { writeRunReport } from '../report/page.ts';
import { RUN_FILE } from '../report/read-case.ts';
import { findNewWord } from './attestation.ts';
import { type Course, NO_BLOCKS } from './course.ts';
import { describePlaces, listGivenUp, previewGivenUp } from './given-up.ts';
import { type JournalLine, RunJournal } from './journal.ts';
import { readOldEnding } from './old-case.ts';
import { describeMissingPods, listMissingPods, servesThroughMissing } from './on-orchestrator.ts';
import type { RunOptions } from './options.ts';
import { describeEarlierPods, describeReturningVoters } from './returning-voters.ts';
import { isRewind } from './target.ts';
import { describeStoredValues } from './stored-values.ts';
import type { Survey } from './survey.ts';
import { describeSilence } from './unseen-hosts.ts';
import { judgeTarget } from './target-members.ts';

/** Describes a course for the operator who has to confirm it. */
export function previewCourse(
  { course, forecast }: { readonly course: Course; readonly forecast: Forecast },
  survey: Survey,
  journal: RunJournal,
  options: RunOptions,
): Omit<RunReport, 'startedAt'> {
  const earlier = journal.isOpen ? journal.all('confirmed').map(({ preview }) => preview) : [];
  const rows = listHosts(course, survey, options);
  const order = options.hosts.map(({ name }) => name);
  // An even number of names means that one host takes the place of another.
  const named = order.length - (order.length % 2 === 0 ? 1 : 0);
  const wanted =
    options.targetMembers ?? Math.max(earlier[0]?.voters.wanted ?? course.voters, survey.hosts.length, named);
  const { extraMembers, notes } = judgeTarget(course, survey.missing.length, options.targetMembers);
  const givenUp = previewGivenUp(course);
  const { risks, oldVoters, missingPods } = describeAbsent(course, survey, journal);
  return {
    state: 'preview',
    situation: course.situation,
    summary: course.summary,
    confirm: findNewWord(course, forecast, journal, options) ?? chooseWord(earlier, course, order),
    product: survey.hosts[0]?.server.product.name ?? '',
    fork: survey.hosts.find(({ server }) => server.fork !== undefined)?.server.fork,
    clusterId: earlier[0]?.clusterId ?? course.clusterId,
    source: course.source,
    ...describeRewind(course, journal, options),
    loss: { verdict: course.loss.verdict, lines: [...course.loss.lines, ...describePlaces(givenUp)] },
    givenUp,
    ...(course.salvage && { salvage: course.salvage }),
    ...(course.offersSalvage && { offersSalvage: true }),
    risks: [...course.risks, ...risks, ...notes],
    ...(missingPods && { missingPods }),
    ...describeRemovals(extraMembers),
    oldVoters: course.oldVoters && {
      ...course.oldVoters,
      warning: oldVoters,
      ...(survey.workload && { mayBePods: true }),
    },
    ...describeBlocks(course),
    followUps: forecast.followUps,
    obstacles: forecast.obstacles.map(({ message, hint }) => ({ message, hint })),
    edits: forecast.edits,
    ...(course.procedure && { installer: course.procedure }),
    storedValues: describeStoredValues(journal.caseDir),
    hosts: rows.sort((a, b) => order.indexOf(a.host) - order.indexOf(b.host)),
    caseDir: journal.caseDir,
    planFile: null,
    operators: [],
    events: [],
    servingAt: null,
    fullStrengthAt: null,
    voters: { healthy: course.health?.healthyVoters ?? 0, wanted },
  };
}

function describeRemovals(extraMembers: readonly string[]): Pick<RunReport, 'extraMembers' | 'extraMember'> {
  return extraMembers.length === 0 ? {} : { extraMembers, extraMember: extraMembers[0] };
}

/** A rebuild changes the cluster id, and the same command must be able to continue afterwards. */
function chooseWord(earlier: readonly RunReport[], { clusterId, memberId }: Course, hosts: readonly string[]): string {
  return earlier.at(-1)?.confirm ?? clusterId ?? memberId ?? hosts.toSorted()[0] ?? '';
}

/** A run that is continued has the state that was confirmed. */
function describeRewind({ replay }: Course, journal: RunJournal, options: RunOptions): Pick<RunReport, 'rewind'> {
  const planned = isRewind(options) ? replay?.asOf : undefined;
  const rewind = planned ?? (journal.rebuild === null ? undefined : journal.binding?.preview.rewind);
  return rewind === undefined ? {} : { rewind };
}

/** The advice about the hosts that cannot be reached, and about old voters without a host. */
function describeAbsent(course: Course, survey: Survey, journal: RunJournal) {
  const isChanging = course.situation !== 'conflict';
  const pods = listMissingPods(survey, servesThroughMissing(course, survey));
  // The advice for pods takes the place of that for machines.
  if (pods.length > 0)
    return { risks: describeMissingPods(pods, course.source !== null), oldVoters: [], missingPods: isChanging && pods };
  const missing = survey.missing.map(({ host }) => host);
  const oldVoters = describeOldVoters(course, survey);
  const isUnexplained = oldVoters.length === 0 && missing.some((host) => journal.mayHoldOldData(host));
  const advice = isChanging ? describeMissing(missing, isUnexplained) : [];
  return { risks: [...describeSilence(survey.missing), ...oldVoters, ...advice], oldVoters };
}

function describeBlocks({ blocks: { added, uneven } = NO_BLOCKS, oldVoters }: Course): Partial<RunReport> {
  return {
    ...((added.length > 0 || oldVoters) && { blocks: added }),
    ...(uneven.length > 0 && { unevenBlocks: uneven }),
  };
}

function listHosts(course: Course, { missing }: Survey, { access }: RunOptions): HostRow[] {
  const unknown = { member: null, endpoint: null, dataDir: null, version: null };
  return [
    ...course.hosts.map(({ host, action, found, move, isRunning }): HostRow => ({
      host: host.name,
      member: host.identity.name ?? host.state?.name ?? null,
      endpoint: access.endpoint(host.server),
      peerAddress: move?.to ?? presentAddress(host) ?? undefined,
      dataDir: host.server.data.dataDir,
      version: host.state?.version ?? null,
      found,
      action: isRunning ? 'wait' : action,
    })),
    ...missing.map(({ host }): HostRow => ({ host, ...unknown, found: 'not reachable', action: 'missing' })),
  ];
}

function describeOldVoters({ oldVoters, hosts, procedure, blocks }: Course, { workload }: Survey): string[] {
  const product = hosts[0]?.host.server.product;
  if (oldVoters === null || product === undefined) return [];
  const { voters, formerCount, rebuild } = oldVoters;
  if (procedure !== undefined)
    return [
      `The old voters ${showList(voters.map(({ id, name }) => name ?? id))} are not among the hosts that answer. If ` +
        `their machines still exist, keep ${procedure.title} from running there until their data has been set aside. ` +
        'A majority of them would serve the old cluster again.',
    ];
  const facts = { product, voters, formerVoterCount: formerCount, rebuild };
  if (workload !== undefined) return [describeEarlierPods(facts, workload.title)];
  if (voters.every(({ addresses }) => addresses.length === 0))
    return [
      `No host shows where the old voters ${showList(voters.map(({ id, name }) => name ?? id))} are. If their ` +
        'machines still exist and are not among these hosts, keep them switched off until their data has been set ' +
        `aside. ${product.recovery.returningVoters[rebuild].effect}`,
    ];
  return describeReturningVoters(facts, blocks?.kept ?? []);
}

function describeMissing(missing: readonly string[], mayHoldOldData: boolean): string[] {
  if (missing.length === 0) return [];
  const [they, them] = missing.length === 1 ? ['it', 'it'] : ['they', 'them'];
  const sentences = [
    `${showList(missing)} cannot be reached, and may still be running.`,
    ...(mayHoldOldData ? [`Keep ${them} from reaching the new cluster, because ${they} may hold the old one.`] : []),
    `When ${they} can be reached, run this command again to add ${them} back.`,
  ];
  return [sentences.join(' ')];
}

/** The whole incident so far. Its situation and loss are those of the rebuild, if there was one. */
export function incidentReport(journal: RunJournal, state: RunReport['state'], health: Health | null): RunReport {
  const confirmed = journal.all('confirmed');
  const previews = confirmed.map(({ preview }) => preview);
  const [first, last] = [previews[0], previews.at(-1)] as [RunReport, RunReport];
  const rebuilt = journal.all('rebuild').at(-1);
  const { deciding: main = first, later } = journal.previews;
  const hostNames = [...new Set([main, ...previews].flatMap(({ hosts }) => hosts.map(({ host }) => host)))];
  // A host is shown as it was first found, unless it could not be reached then.
  const hosts = hostNames.flatMap((name) => {
    const rows = [main, ...previews].flatMap((preview) => preview.hosts.filter(({ host }) => host === name));
    return rows.find(({ action }) => action !== 'missing') ?? rows.slice(0, 1);
  });
  // Hosts that came back later may have shown more of what was lost.
  const losses = [
    ...(rebuilt === undefined ? [main] : journal.all('rebuild')),
    ...previews.filter((preview) => preview.source === null || later.includes(preview)),
    ...confirmed.flatMap(({ earlierLoss }) => (earlierLoss === undefined ? [] : { loss: earlierLoss })),
  ];
  const givenUp = state === 'undone' ? [] : listGivenUp(journal);
  const formerPlaces = previews.flatMap((preview) => describePlaces(preview.givenUp ?? []));
  const { verdict, lines } = worstLoss(losses.map(({ loss }) => loss));
  const loss = {
    verdict,
    lines: [...lines.filter((line) => !formerPlaces.includes(line)), ...describePlaces(givenUp)],
  };
  const notChecked = health?.notChecked == null ? [] : [health.notChecked];
  const from = rebuilt?.rebuild.from;
  return {
    ...main,
    owedCheck: undefined,
    state,
    ...describeRestored(journal),
    loss,
    givenUp,
    risks: state === 'undone' ? [] : [...new Set([...remainingRisks(journal, state, last), ...notChecked])],
    oldVoters: last.oldVoters ?? null,
    missingPods: state === 'partial' ? last.missingPods : undefined,
    storedValues: describeStoredValues(journal.caseDir),
    hosts,
    caseDir: journal.caseDir,
    planFile: from !== undefined && 'plan' in from ? path.join(journal.caseDir, from.plan) : null,
    operators: [...new Set(confirmed.map(({ by }) => by))],
    events: journal.events,
    startedAt: first.startedAt,
    servingAt: journal.all('serving').at(-1)?.at ?? null,
    fullStrengthAt: (journal.all('full-strength').at(-1) ?? journal.all('done').at(-1))?.at ?? null,
    voters: { healthy: health?.healthyVoters ?? 0, wanted: last.voters.wanted },
  };
}

function describeRestored(journal: RunJournal): Pick<RunReport, 'restored'> {
  const { lines } = journal;
  const rebuilt = journal.all('rebuild', lines).at(-1);
  if (rebuilt?.rebuild.backup === undefined) return {};
  const at = lines.indexOf(rebuilt);
  const checksIn = (part: JournalLine[], step: RunStep, prefix: string): CheckLine[] =>
    (journal.all('checked', part).findLast((line) => line.step === step)?.checks ?? []).map(({ name, ok, detail }) => ({
      name: `${prefix}: ${name}`,
      ok,
      detail,
    }));
  // The checks of an earlier attempt may have been about another backup.
  const begun = lines.findLastIndex((line, n) => n < at && line.event === 'confirmed');
  const checks = [
    ...checksIn(lines.slice(at), 'verify', 'verify'),
    ...checksIn(lines.slice(begun, at), 'rehearse', 'rehearsal'),
  ];
  return { restored: { ...rebuilt.rebuild.backup, checks } };
}

/** What the operator still has to know or do after the steps. */
function remainingRisks(journal: RunJournal, state: RunReport['state'], last: RunReport): string[] {
  const rebuild = journal.all('rebuild').at(-1)?.rebuild;
  const notes = rebuild?.notes ?? [];
  const owesRestart = rebuild?.isKubernetes === true && journal.all('clients-restarted').length === 0;
  return [
    ...(state === 'partial' ? last.risks.filter((risk) => !notes.includes(risk)) : (last.oldVoters?.warning ?? [])),
    ...notes,
    ...journal.all('confirmed').flatMap(({ preview }) => preview.followUps ?? []),
    ...(owesRestart ? kubernetesSteps({ revision: 'bumped' }).map((step) => `${step}.`) : []),
  ];
}

/** How far the run of a journal has got, or null if it has none. Every report of a run is made from this. */
export function readIncident(journal: RunJournal): ReportedRun | null {
  const { lines } = journal;
  if (lines.length === 0) return null;
  if (journal.isUndoing) return { ...incidentReport(journal, 'partial', null), risks: [], isUndoing: true };
  if (journal.all('undone').length > 0) return incidentReport(journal, 'undone', null);
  const report = incidentReport(journal, journal.all('done').length > 0 ? 'done' : 'partial', null);
  const lastCommand = lines.slice(lines.findLastIndex(({ event }) => event === 'confirmed'));
  const [ended = readOldEnding(report)] = journal.all('ended', lastCommand);
  const { healthy, risks, missingPods } = ended;
  return { ...report, risks, missingPods, voters: { ...report.voters, healthy } };
}

/** @throws {CorruptDataError} If the journal of a run that has ended is damaged. Its plan alone would tell another story. */
export function readLatestReport(caseDir: string): ReportedRun | null {
  const read = (): ReportedRun | null => readIncident(new RunJournal(caseDir));
  return pathExists(path.join(caseDir, RUN_FILE)) ? read() : orElse(read, null);
}

/** Keeps the report in the case, as data and as a page. */
export async function keepReport(report: RunReport, tool?: string): Promise<void> {
  replaceDurably(REAL_FILES, path.join(report.caseDir, RUN_FILE), `${JSON.stringify(report, null, 2)}\n`, 0o600);
  await writeRunReport(report, tool);
}
