import path from 'node:path';
import type { DrillStep } from '../../../model/drill-record.ts';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import type { LossVerdict } from '../../../model/pick-report.ts';
import type { KeyFact, ReportPage, ReportTile } from '../../../model/report-page.ts';
import type { RestoredBackup, RunReport } from '../../../model/run-report.ts';
import { AGE_BOUNDS, describeSnapshot, describeState, findAgeMs } from '../../../report/backup-words.ts';
import { renderHtml } from '../../../report/html.ts';
import { listFacts, plainTile } from '../../../report/parts.ts';
import { NOT_MEASURED, RPO_TITLE, RTO_TITLE } from '../../../report/words.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { incidentFromRun } from './from-run.ts';
import type { Incident } from './incident.ts';
import { describeDecision, listResultChecks } from './plan-details.ts';
import { RUN_PAGE } from './read-case.ts';
import { buildTimeline } from './timeline.ts';
import { TIME_WORDS } from './words.ts';

const DAY_MS = 86_400_000;

/** Explains why the time of a recovery is shorter than its outage. */
const OUTAGE_BEGAN_EARLIER =
  'The outage began earlier, at a time that this tool did not observe. ' +
  'Add that time before you compare with your recovery time objective (RTO).';

/** @param tool The version that writes the report. */
export function buildPage(incident: Incident, tool?: string): ReportPage {
  const { summary, planFiles, events, restored } = incident;
  return {
    kind: 'recovery',
    ...incident.heading,
    tiles: [...buildTimeTiles(incident), buildLossTile(incident), buildVotersTile(incident)],
    ...(restored && { keyFacts: listBackupFacts(restored) }),
    statement: [summary.broke, summary.done, summary.proven, summary.notTested, summary.remains],
    measures: [
      { name: RTO_TITLE, value: describeTimes(incident) },
      { name: RPO_TITLE, value: describeLoss(incident) },
    ],
    hosts: incident.hosts,
    timeline: buildTimeline(incident),
    ...(events && { events }),
    objectives: [],
    decision: planFiles === null ? [] : describeDecision(planFiles.plan),
    steps: listSteps(incident),
    checks:
      planFiles === null ? [...(restored?.checks ?? [])] : listResultChecks(planFiles, incident.state === 'undone'),
    followUps: listFollowUps(incident),
    trend: null,
    provenance: [
      ...listFacts({ 'report by': tool && `raft-inspector ${tool}` }),
      ...incident.provenance,
      ...incident.problems.map((value) => ({ name: 'left out', value })),
    ],
    artefacts: incident.artefacts,
    source: planFiles === null ? null : { name: 'Plan', text: planFiles.planText },
    controls: [],
  };
}

export async function buildRunPage(run: RunReport, tool?: string): Promise<ReportPage> {
  return buildPage(await incidentFromRun(run), tool);
}

/**
 * Writes the report of a run into its case, in place of the report of an earlier attempt, and returns its path. Call it
 * after `run.json` is written, because the report holds the digest of that file.
 */
export async function writeRunReport(report: RunReport, tool?: string): Promise<string> {
  const file = path.join(report.caseDir, RUN_PAGE);
  replaceDurably(REAL_FILES, file, renderHtml(await buildRunPage(report, tool)), 0o600);
  return file;
}

function listBackupFacts(restored: RestoredBackup): KeyFact[] {
  return [
    { name: 'Backup', value: describeSnapshot(restored), sha256: restored.sha256 },
    { name: 'Restored', value: `The state of ${describeState({ ...restored, ...restored.asOf })}` },
  ];
}

/** How old the restored state was when the recovery began, with the words that qualify it. Null if that is not known. */
function findRestoredAge({ restored, beganMs }: Incident): { age: string; bound: string } | null {
  const ageMs = restored === undefined ? null : findAgeMs(restored.asOf, beganMs);
  return ageMs === null ? null : { age: showDuration(ageMs), bound: AGE_BOUNDS[restored?.asOf.bound ?? 'exact'] };
}

function showElapsed({ beganMs }: Incident, untilMs: number): string {
  return showDuration(Math.max(0, untilMs - beganMs));
}

function buildTimeTiles(incident: Incident): ReportTile[] {
  const { state, servingMs, fullStrengthMs } = incident;
  const { since, notReached } = TIME_WORDS[incident.recordedBy].tile;
  const after = (atMs: number | null): string =>
    atMs === null || state !== 'begun' ? NOT_MEASURED : showElapsed(incident, atMs);
  return [
    incident.wasOutage
      ? plainTile(RTO_TITLE, after(servingMs), null, since)
      : plainTile(RTO_TITLE, 'none', null, 'a majority was serving'),
    plainTile('Back to full strength', after(fullStrengthMs), null, fullStrengthMs === null ? notReached : since),
  ];
}

/**
 * Only the disks of a majority of several voters prove something about the whole incident. A start, a replacement and
 * the recovery of an only voter compare what the hosts hold by then, which an earlier attempt may have cut short.
 */
function coversWholeIncident({ planFiles }: Incident): boolean {
  const voters = planFiles?.plan.cluster.members.filter(({ role }) => role === 'voter') ?? [];
  return voters.length > 1;
}

function buildLossTile(incident: Incident): ReportTile {
  const { state, loss } = incident;
  const { verdict } = loss;
  if (state !== 'begun') return plainTile(RPO_TITLE, NOT_MEASURED, null);
  if (verdict === 'none' && !coversWholeIncident(incident))
    return plainTile(RPO_TITLE, verdict, null, 'of the writes that the hosts held');
  const restored = verdict === 'none' ? null : findRestoredAge(incident);
  if (restored !== null)
    return plainTile(
      RPO_TITLE,
      restored.age,
      verdict === 'certain' ? false : null,
      `${restored.bound}the age of the restored state`,
    );
  const isKnown = verdict === 'none' || verdict === 'certain';
  return plainTile(RPO_TITLE, verdict, isKnown ? verdict === 'none' : null, 'of acknowledged writes');
}

function buildVotersTile({ recordedBy, state, voters }: Incident): ReportTile {
  if (voters === null || state === 'undone') return plainTile('Healthy voters', NOT_MEASURED, null);
  const isFull = voters.healthy >= voters.wanted;
  // After single commands, the operator may have added members that the case knows nothing about.
  const isKnown = isFull || recordedBy === 'run';
  const note = TIME_WORDS[recordedBy].tile.counted;
  return plainTile('Healthy voters', `${voters.healthy} of ${voters.wanted}`, isKnown ? isFull : null, note);
}

function describeTimes(incident: Incident): string {
  const { wasOutage, beganMs, servingMs, fullStrengthMs } = incident;
  const words = TIME_WORDS[incident.recordedBy].sentence;
  const at = (atMs: number): string => `${showTime(atMs)}, after ${showElapsed(incident, atMs)}`;
  const parts = [`${words.began} at ${showTime(beganMs)}.`];
  if (!wasOutage) parts.push('A majority was serving then.');
  else if (servingMs === null) parts.push('The cluster was not seen to serve again.');
  else parts.push(`${words.serving} at ${at(servingMs)}.`);
  if (fullStrengthMs !== null) parts.push(`${words.fullStrength} at ${at(fullStrengthMs)}.`);
  if (wasOutage) parts.push(OUTAGE_BEGAN_EARLIER);
  return parts.join(' ');
}

function describeLoss(incident: Incident): string {
  const { state, loss } = incident;
  if (state === 'undone') return loss.sentences.join(' ');
  const restored = findRestoredAge(incident);
  const age =
    restored === null
      ? []
      : [
          `The restored state was ${restored.bound}${restored.age} old when the recovery began. Any outage before that is included, so the lost writes may cover less.`,
        ];
  return [lossVerdictWords(loss.verdict, coversWholeIncident(incident)), ...age, ...loss.sentences].join(' ');
}

/** Opens the paragraph about the loss. */
function lossVerdictWords(verdict: LossVerdict, isWhole: boolean): string {
  if (verdict === 'none' && !isWhole)
    return (
      'The cluster keeps every write that its hosts held when this recovery began. ' +
      'That does not show whether writes were lost earlier in the incident.'
    );
  if (verdict === 'none') return 'No acknowledged write is lost, which meets any recovery point objective (RPO).';
  return `Acknowledged writes ${verdict === 'certain' ? 'are' : 'may be'} lost, which counts against your recovery point objective (RPO).`;
}

function listSteps({ commands, beganMs }: Incident): DrillStep[] {
  return commands.map((line, at) => ({
    n: at + 1,
    command: line.command,
    atMs: Date.parse(line.at) - beganMs,
    durationMs: line.durationMs,
    exit: line.exit,
    by: 'hand',
    ok: line.exit === 0,
  }));
}

function listFollowUps({ state, tasks, planFiles }: Incident): ReportPage['followUps'] {
  if (planFiles === null || state === 'undone') return [];
  const { createdAt } = planFiles.plan;
  return tasks.map(({ id, text, seenDoneMs }) => ({
    id,
    text,
    owner: null,
    openedAt: createdAt.slice(0, 10),
    due: null,
    state: seenDoneMs === null ? 'open' : 'closed',
    ageDays: Math.max(0, Math.floor((Date.now() - Date.parse(createdAt)) / DAY_MS)),
    fate: seenDoneMs === null ? 'to be confirmed by a person' : `seen ${showTime(seenDoneMs)}`,
  }));
}
