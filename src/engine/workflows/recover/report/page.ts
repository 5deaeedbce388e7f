// The one reader that makes the report of a recovery.
import path from 'node:path';
import { showDuration, showTime } from '../../../model/measure-words.ts';
import type { ReportPage, ReportTile } from '../../../model/report-page.ts';
import type { HostAction, RunReport } from '../../../model/run-report.ts';
import { hideSecretsIn } from '../../../model/secrets.ts';
import { AGE_BOUNDS, describeSnapshot, describeState, findAgeMs } from '../../../report/backup-words.ts';
import { renderHtml } from '../../../report/html.ts';
import { listFacts, plainTile } from '../../../report/parts.ts';
import { NOT_MEASURED, RPO_TITLE, RTO_TITLE } from '../../../report/words.ts';
import { replaceDurably } from '../../../system/durable.ts';
import { REAL_FILES } from '../../../system/file-ops.ts';
import { describePlan, listProvenance } from './plan-details.ts';
import { hashArtefacts, type PlanFiles, readPlanOfRun, RUN_PAGE } from './read-case.ts';
import {
  hasCountedVoters,
  isDone,
  judge,
  listRunEvents,
  type ReportedRun,
  sentence,
  summarise,
  titleOf,
  wasOutage,
} from './statement.ts';
import { buildTimeline } from './timeline.ts';

/** What was decided for a host. The list of steps shows whether it was carried out. */
const ROLES: Readonly<Record<HostAction, string>> = {
  keep: 'left running',
  start: 'start on its own data',
  wait: 'left running, and waited for',
  recover: 'source of the recovery',
  restore: 'restore the snapshot here',
  rejoin: 'set its data aside, then join',
  join: 'join as a new member',
  missing: 'left out',
};

/**
 * @param tool The version that writes the report.
 * @param planFiles Those of single steps. For a run, they are read here if its case has a plan.
 */
export async function buildRunPage(given: ReportedRun, tool?: string, planFiles?: PlanFiles): Promise<ReportPage> {
  const problems: string[] = [];
  const files = planFiles ?? (await readPlanOfRun(given, problems));
  const artefacts = files?.artefacts ?? (await hashArtefacts(given.caseDir, null, problems));
  const restored = given.state !== 'undone' && isDone(given, 'restore') ? given.restored : undefined;
  const run = hideSecretsIn({ ...given, restored }) as ReportedRun;
  const isByHand = run.byHand !== undefined;
  const commands = planFiles?.transcript ?? [];
  const loss = describeLoss(run, files);
  return {
    kind: 'recovery',
    ...judge(run),
    title: titleOf(run, files),
    id: path.basename(path.resolve(run.caseDir)),
    date: showTime(run.startedAt),
    facts: listFacts({
      product: run.fork ?? run.product,
      cluster: run.clusterId,
      [isByHand ? 'run by' : 'confirmed by']: run.operators.join(', ') || null,
    }),
    tiles: [...buildTimeTiles(run), loss.tile, buildVotersTile(run)],
    ...(run.restored && {
      keyFacts: [
        { name: 'Backup', value: describeSnapshot(run.restored), sha256: run.restored.sha256 },
        { name: 'Restored', value: `The state of ${describeState({ ...run.restored, ...run.restored.asOf })}` },
      ],
    }),
    statement: summarise(run, files),
    measures: [
      { name: RTO_TITLE, value: describeTimes(run) },
      { name: RPO_TITLE, value: loss.text },
    ],
    hosts: run.hosts.map(({ host, member, endpoint: address, dataDir, version, found, action }) => {
      return { host: isByHand ? null : host, member, address, dataDir, version, found, role: ROLES[action] };
    }),
    timeline: buildTimeline(run, commands),
    ...(!isByHand && { events: listRunEvents(run.events) }),
    objectives: [],
    decision: [],
    steps: commands.map(({ at, command, durationMs, exit }, n) => {
      const atMs = Date.parse(at) - Date.parse(run.startedAt);
      return { n: n + 1, command, atMs, durationMs, exit, by: 'hand', ok: exit === 0 };
    }),
    checks: [...(run.restored?.checks ?? [])],
    followUps: [],
    trend: null,
    provenance: [
      ...listFacts({ 'report by': tool && `raft-inspector ${tool}`, case: path.resolve(run.caseDir) }),
      ...(files === null ? [] : listProvenance(files)),
      { name: 'clock', value: "the operator's machine, in UTC, unless another clock is named" },
      ...[...problems, ...(files?.problems ?? [])].map((value) => ({ name: 'left out', value })),
    ],
    artefacts,
    source: null,
    controls: [],
    ...(files && describePlan(run, files)),
  };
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

const isInEffect = ({ state }: RunReport): boolean => state === 'done' || state === 'partial';

function showElapsed({ startedAt }: RunReport, at: string): string {
  return showDuration(Math.max(0, Date.parse(at) - Date.parse(startedAt)));
}

function buildTimeTiles(run: RunReport): ReportTile[] {
  const tile = (name: string, at: string | null): ReportTile =>
    plainTile(
      name,
      at !== null && isInEffect(run) ? showElapsed(run, at) : NOT_MEASURED,
      null,
      'from the start of the recovery',
    );
  return [
    wasOutage(run) ? tile(RTO_TITLE, run.servingAt) : plainTile(RTO_TITLE, 'none', null, 'a majority was serving'),
    tile('Back to full strength', run.fullStrengthAt),
  ];
}

function buildVotersTile(run: ReportedRun): ReportTile {
  if (!hasCountedVoters(run) || run.state === 'undone') return plainTile('Healthy voters', NOT_MEASURED, null);
  const { healthy, wanted } = run.voters;
  // After single steps, the operator may have added members that the case knows nothing about.
  const isFull = healthy >= wanted || (run.byHand === undefined ? false : null);
  return plainTile('Healthy voters', `${healthy} of ${wanted}`, isFull, 'when last seen');
}

function describeTimes(run: RunReport): string {
  const { servingAt, fullStrengthAt } = run;
  const when = (at: string): string => `${showTime(at)}, after ${showElapsed(run, at)}`;
  const parts = [`The recovery began at ${showTime(run.startedAt)}.`];
  if (!wasOutage(run)) parts.push('A majority was serving then.');
  else if (servingAt === null) parts.push('The cluster was not seen to serve again.');
  else parts.push(`The cluster was seen to serve again at ${when(servingAt)}.`);
  if (fullStrengthAt !== null) parts.push(`It was seen with all its voters at ${when(fullStrengthAt)}.`);
  if (wasOutage(run))
    parts.push(
      'The outage began earlier, at a time that this tool did not observe.',
      'Add that time before you compare with your recovery time objective (RTO).',
    );
  return parts.join(' ');
}

function describeLoss(run: RunReport, files: PlanFiles | null): { tile: ReportTile; text: string } {
  const { state, loss, restored } = run;
  const say = (measured: string, ok: boolean | null, note: string, ...sentences: string[]) => ({
    tile: isInEffect(run) ? plainTile(RPO_TITLE, measured, ok, note) : plainTile(RPO_TITLE, NOT_MEASURED, null),
    text: [...sentences, ...(state === 'undone' ? [] : loss.lines.map(sentence))].join(' '),
  });
  if (state === 'undone')
    return say('', null, '', 'Writes made between the recovery and its undo are only in the data that was set aside.');
  // Only the disks of a majority of several voters prove something about the whole incident. A start, a replacement and
  // the recovery of an only voter compare what the hosts hold by then, which an earlier attempt may have cut short.
  const isWhole = (files?.plan.cluster.members.filter(({ role }) => role === 'voter').length ?? 0) > 1;
  const note = 'of acknowledged writes';
  if (loss.verdict === 'none' && isWhole)
    return say('none', true, note, 'No acknowledged write is lost, which meets any recovery point objective (RPO).');
  if (loss.verdict === 'none')
    return say(
      'none',
      null,
      'of the writes that the hosts held',
      'The cluster keeps every write that its hosts held when this recovery began.',
      'That does not show whether writes were lost earlier in the incident.',
    );
  const ok = loss.verdict === 'certain' ? false : null;
  const lost = `Acknowledged writes ${ok === false ? 'are' : 'may be'} lost, which counts against your recovery point objective (RPO).`;
  const ageMs = restored === undefined ? null : findAgeMs(restored.asOf, Date.parse(run.startedAt));
  if (restored === undefined || ageMs === null) return say(loss.verdict, ok, note, lost);
  const [age, bound] = [showDuration(ageMs), AGE_BOUNDS[restored.asOf.bound]];
  const old = `The restored state was ${bound}${age} old when the recovery began. Any outage before that is included, so the lost writes may cover less.`;
  return say(age, ok, `${bound}the age of the restored state`, lost, old);
}
