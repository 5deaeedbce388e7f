import { RESTORE_DRILL, SNAPSHOT_REHEARSAL } from '../../model/drill-names.ts';
import type { DrillObjective, DrillRecord, DrillRestore, FollowUp } from '../../model/drill-record.ts';
import { nameRepository, type RepositoryPlace } from '../../model/proof.ts';
import type { ReportPage, ReportTile, TrendPoint } from '../../model/report-page.ts';
import { DEFAULT_KIND } from '../../products/index.ts';
import {
  changeWords,
  missedWords,
  NOT_MEASURED,
  objectiveTitle,
  objectiveValue,
  RPO_TITLE,
  RTO_TITLE,
} from '../../report/words.ts';
import { counted, showDuration, showSize, showTime } from '../../model/measure-words.ts';
import { AGE_BOUNDS, findAgeMs } from '../../report/backup-words.ts';
import { listFacts, plainTile } from '../../report/parts.ts';
import { DAY_MS, nameQuarter } from './period.ts';
import { describeProblem, listRealChecks, listRestoreFacts } from './restore-facts.ts';

const VERDICTS = { pass: 'PASS', fail: 'FAIL', 'could-not-run': 'COULD NOT RUN' } as const;
const TILE_TITLES: Partial<Record<DrillObjective['name'], string>> = {
  rtoMs: RTO_TITLE,
  rpoMs: RPO_TITLE,
  rpoLost: 'Lost writes (RPO)',
  replicaLag: 'Entries behind at the end',
};
const SHOWN_RUNS = 8;
const SHOWN_QUARTERS = 6;

/** Builds the report of a drill. Earlier drills supply the changes, the trend and the history of the follow-ups. */
export function pageOfDrill(record: DrillRecord, past: readonly DrillRecord[]): ReportPage {
  const earlier = past
    .filter((drill) => drill.drillId !== record.drillId && drill.startedAt < record.startedAt)
    .sort((a, b) => a.startedAt.localeCompare(b.startedAt));
  const before = earlier.findLast((drill) => isSameDrill(drill, record)) ?? null;
  const title = record.title || record.scenario;
  const { restore } = record;
  const isOfBackup = (record.backup ?? restore) !== undefined;
  return {
    kind: 'drill',
    verdict: VERDICTS[record.verdict],
    title,
    id: record.drillId,
    date: `${new Date(record.startedAt).toISOString().slice(0, 16).replace('T', ' ')} UTC`,
    facts: listFacts({
      scenario: title === record.scenario ? null : record.scenario,
      service: record.service,
      environment: record.environment,
      ...describeSubject(record),
      'run by': findOperator(record),
      seed: record.seed || null,
    }),
    failure: describeFailure(restore === undefined ? record : { ...record, problem: describeProblem(record) }),
    tiles: buildTiles(record, before),
    ...(restore !== undefined && { keyFacts: listRestoreFacts(record, restore), isFolded: true }),
    statement: record.statement,
    measures: isOfBackup ? [] : describeMeasures(record),
    ...(record.hosts !== undefined && { hosts: record.hosts }),
    ...(record.events !== undefined && { events: record.events }),
    ...(record.leaderLoss !== undefined && { leaderLoss: record.leaderLoss }),
    timeline: record.timeline,
    objectives: record.objectives,
    decision: record.decision,
    steps: record.steps,
    checks: record.checks,
    followUps: trackFollowUps(record, before),
    trend: buildTrend([...earlier, record], record),
    provenance: record.provenance,
    artefacts: record.artefacts,
    source: isOfBackup ? null : { name: 'Drill file', text: record.drillFile },
    controls: record.controls,
  };
}

export function findOperator({ provenance }: DrillRecord): string | undefined {
  return provenance.find(({ name }) => name === 'initiator')?.value;
}

/** The key facts of a restore drill say what it has restored, and where. */
function describeSubject(record: DrillRecord): Record<string, string | undefined> {
  const { engine, restore, backup, cluster, durationMs } = record;
  if (restore !== undefined)
    return { product: engine, 'total time': durationMs > 0 ? objectiveValue('rtoMs', durationMs) : undefined };
  return { engine: `${engine}, ${describeSize(record)}`, [backup === undefined ? 'cluster' : 'label']: cluster?.id };
}

function describeSize({ nodes, cluster, backup }: DrillRecord): string {
  return cluster === null || backup !== undefined
    ? `${counted(nodes, 'process', 'processes')} on one machine`
    : `your own ${counted(nodes, 'member')}`;
}

/** Spells out the two figures that a recovery plan promises. */
function describeMeasures(record: DrillRecord): ReportPage['facts'] {
  const { verdict, rtoMs, rpoMs, objectives, timeline } = record;
  if (verdict === 'could-not-run') return [];
  const find = (wanted: DrillObjective['name']) => objectives.find(({ name }) => name === wanted);
  const against = (name: DrillObjective['name'], title: string, unit = ''): string => {
    const objective = find(name);
    if (objective === undefined) return `No ${title} was set.`;
    const limit = `${objectiveValue(name, objective.limit)}${unit}`;
    return objective.isDefault ? `No ${title} was set. The tool's default is ${limit}.` : `The ${title} is ${limit}.`;
  };
  const rto = find('rtoMs');
  const between = rto === undefined ? '' : ` (${rto.from} → ${rto.to})`;
  const time = rtoMs === null ? 'Not measured.' : `Service was back after ${objectiveValue('rtoMs', rtoMs)}${between}.`;
  const span = rpoMs ? ` The loss covers the last ${objectiveValue('rpoMs', rpoMs)} before the disaster.` : '';
  const point = 'recovery point objective (RPO)';
  const allowed = find('rpoMs') === undefined ? against('rpoLost', point, ' lost writes') : against('rpoMs', point);
  const began =
    rtoMs === null
      ? ''
      : `The first fault was at ${showTime(Date.parse(timeline.zeroAt) + (timeline.ticks.find(({ kind }) => kind === 'fault')?.atMs ?? 0))}. `;
  return [
    { name: RTO_TITLE, value: `${began}${time} ${against('rtoMs', 'recovery time objective (RTO)')}` },
    { name: RPO_TITLE, value: `${describeLoss(record)}${span} ${allowed}` },
  ];
}

function describeLoss({ rpo: { lost, acknowledged }, writesBeforeOutage, kill }: DrillRecord): string {
  if (lost === null) return 'Not measured.';
  return [
    `${lost === 0 ? 'None' : lost} of ${counted(acknowledged, 'acknowledged write')} ${lost > 1 ? 'were' : 'was'} lost.`,
    writesBeforeOutage === undefined ? [] : `${writesBeforeOutage} of them preceded the outage.`,
    kill === 'one-by-one' && lost === 0 ? 'That was to be expected, because the members died one after the other.' : [],
  ]
    .flat()
    .join(' ');
}

function describeFailure({
  leaderLoss,
  verdict,
  problem,
  steps,
  objectives,
  checks,
}: DrillRecord): ReportPage['failure'] {
  if (verdict === 'pass') return null;
  const missed = objectives.find((objective) => !objective.ok);
  const check = checks.find(({ ok }) => ok === false);
  const ofCheck = check && `Check failed: ${check.name}${check.detail === '' ? '' : `, ${check.detail}`}.`;
  const ofObjective = missed && `${missedWords(missed, leaderLoss)}.`;
  const text = problem ?? ofCheck ?? ofObjective ?? 'No reason was recorded.';
  return { text, step: steps.find((step) => !step.ok)?.n ?? null };
}

function buildTiles(record: DrillRecord, before: DrillRecord | null): ReportTile[] {
  const tile = (name: DrillObjective['name'], read: (run: DrillRecord) => number | null): ReportTile => {
    const objective = record.objectives.find((objective) => objective.name === name);
    // Zero lost writes is not a measurement if nothing was written. The objective records whether there was one.
    const measured = objective === undefined ? read(record) : objective.measured;
    const last = before === null ? null : read(before);
    const limit = objective?.limit ?? null;
    const ratioToZeroLimit = (measured ?? 0) > 0 ? 2 : 0;
    return {
      name: TILE_TITLES[name] ?? objectiveTitle(name, record.leaderLoss),
      measured: measured === null ? NOT_MEASURED : objectiveValue(name, measured),
      limit: limit === null ? null : objectiveValue(name, limit),
      ...(objective?.isDefault && { isDefault: true }),
      ratio: limit === null || measured === null ? null : limit > 0 ? measured / limit : ratioToZeroLimit,
      ok: objective?.ok ?? null,
      change: measured === null || last === null ? null : changeWords(name, measured, last),
    };
  };
  if (record.restore !== undefined) {
    const measures = [tile('rtoMs', (run) => run.rtoMs), tile('rpoMs', (run) => run.rpoMs ?? null)];
    return [...measures, checksTile(record), contentTile(record.restore)];
  }
  const atRisk = record.writesBeforeOutage;
  if (record.backup !== undefined) return [tile('rtoMs', (run) => run.rtoMs), ...backupTiles(record, record.backup)];
  return [
    tile('rtoMs', (run) => run.rtoMs),
    {
      ...tile('rpoLost', (run) => run.rpo.lost),
      ...(atRisk !== undefined && { note: `of ${atRisk} before the outage` }),
    },
    // A drill that measures the loss in time has no election.
    record.objectives.some(({ name }) => name === 'rpoMs')
      ? tile('rpoMs', (run) => run.rpoMs ?? null)
      : tile('electionMs', (run) => run.electionMs),
    tile('replicaLag', (run) => run.replicaLag),
  ];
}

/** The age of the restored state is how much a restore at that moment would have lost. */
function backupTiles(record: DrillRecord, { reached, takenAt, bytes }: NonNullable<DrillRecord['backup']>) {
  const ageMs = findAgeMs(reached ?? { time: takenAt }, Date.parse(record.startedAt));
  const age = ageMs === null ? NOT_MEASURED : showDuration(ageMs);
  const bound = AGE_BOUNDS[reached?.bound ?? 'exact'];
  const log = reached?.replayed
    ? `and ${counted(reached.replayed, 'log entry', 'log entries')}`
    : 'no log was replayed';
  return [
    plainTile(
      `Age of the ${reached ? 'restored state' : 'snapshot'}`,
      age,
      null,
      `${bound}its age when the rehearsal began`,
    ),
    plainTile('Size of the snapshot', showSize(bytes), null, reached ? log : ''),
    checksTile(record),
  ];
}

function checksTile(record: DrillRecord): ReportTile {
  const checks = listRealChecks(record);
  const count = (wanted: boolean | null): number => checks.filter(({ ok }) => ok === wanted).length;
  if (checks.length === 0) return plainTile('Checks passed', NOT_MEASURED, null, 'none was run');
  const note = `${count(false) || 'none'} failed${count(null) === 0 ? '' : `, ${count(null)} not run`}`;
  return plainTile('Checks passed', `${count(true)} of ${checks.length}`, count(false) === 0 ? null : false, note);
}

/** The number of keys says more about a copy than its size does. */
function contentTile({ keys, snapshot }: DrillRestore): ReportTile {
  const size = snapshot === null ? NOT_MEASURED : showSize(snapshot.bytes);
  if (keys === null) return plainTile('Size of the snapshot', size, null, snapshot === null ? '' : 'as it is stored');
  return plainTile('Keys restored', String(keys), null, snapshot === null ? '' : `from a snapshot of ${size}`);
}

/** Returns the follow-ups of this drill, and the open ones of the previous drill that it no longer lists. */
function trackFollowUps(record: DrillRecord, before: DrillRecord | null): ReportPage['followUps'] {
  const endMs = Date.parse(record.startedAt) + record.durationMs;
  const last = new Map(before?.followUps.map((followUp) => [followUp.id, followUp]));
  const describeFate = ({ id, state }: FollowUp): string => {
    const old = last.get(id);
    if (old === undefined) return 'new';
    if (state === 'open') return 'carried over from the last drill';
    return old.state === 'closed' ? 'closed before' : 'closed since the last drill';
  };
  const gone = [...last.values()].filter(
    ({ id, state }) => state === 'open' && !record.followUps.some((followUp) => followUp.id === id),
  );
  return [
    ...record.followUps.map((followUp) => ({ ...followUp, fate: describeFate(followUp) })),
    ...gone.map((followUp) => ({ ...followUp, fate: 'open in the last drill, not listed in this one' })),
  ].map((row) => ({ ...row, ageDays: Math.max(0, Math.floor((endMs - Date.parse(row.openedAt)) / DAY_MS)) || 0 }));
}

/** @param runs This run and all earlier ones, oldest first. */
function buildTrend(runs: readonly DrillRecord[], record: DrillRecord): ReportPage['trend'] {
  const [year, month] = [Number(record.startedAt.slice(0, 4)), Number(record.startedAt.slice(5, 7))];
  const quarters = Array.from({ length: SHOWN_QUARTERS }, (_, at) =>
    nameQuarter(Date.UTC(year, month - 1 - 3 * (SHOWN_QUARTERS - 1 - at))),
  );
  // The last run of a quarter counts, so a failure that was fixed and drilled again shows as a pass.
  const cells = new Map(
    runs.map((run) => {
      const cell = { scenario: drillName(run), quarter: nameQuarter(Date.parse(run.startedAt)), verdict: run.verdict };
      return [`${cell.scenario}\n${cell.quarter}`, cell];
    }),
  );
  return {
    points: runs
      .filter((run) => isSameDrill(run, record))
      .slice(-SHOWN_RUNS)
      .map((run) => ({
        id: run.drillId,
        date: run.startedAt.slice(0, 10),
        rtoMs: run.rtoMs,
        ...findRtoLimit(run),
        verdict: run.verdict,
      })),
    scenarios: [...new Set([drillName(record), ...runs.map(drillName).sort()])],
    quarters,
    cells: [...cells.values()].filter((cell) => quarters.includes(cell.quarter)),
  };
}

export function findRtoLimit({ objectives }: DrillRecord): Pick<TrendPoint, 'limitMs' | 'isDefault'> {
  const objective = objectives.find(({ name }) => name === 'rtoMs');
  return { limitMs: objective?.limit ?? null, ...(objective?.isDefault && { isDefault: true }) };
}

export type DrilledOn = Pick<DrillRecord, 'scenario' | 'engine' | 'nodes' | 'cluster'> & {
  readonly proof?: { readonly repository: RepositoryPlace | null } | undefined;
};

/** Identifies the repository that a run is evidence of. */
export function findRepository({ proof }: Pick<DrilledOn, 'proof'>): string | null {
  return proof?.repository == null ? null : nameRepository(proof.repository);
}

/** Runs are comparable only if they have the same scenario, product, size, and repository or cluster. */
export function isSameDrill(a: DrilledOn, b: DrilledOn): boolean {
  const isSameSubject = (findRepository(a) ?? a.cluster?.id) === (findRepository(b) ?? b.cluster?.id);
  return a.scenario === b.scenario && a.engine === b.engine && a.nodes === b.nodes && isSameSubject;
}

/** For example `quorum-loss-3`, `quorum-loss-3 (etcd)`, or `failover (etcd 51ae4641)` on the operator's cluster. */
export function drillName({ scenario, engine, cluster, proof }: Omit<DrilledOn, 'nodes'>): string {
  const isLabel = scenario === SNAPSHOT_REHEARSAL || scenario === RESTORE_DRILL;
  const id = proof?.repository?.location ?? (isLabel ? cluster?.id : cluster?.id.slice(0, 8));
  const where = [engine === DEFAULT_KIND && id === undefined ? [] : engine, id ?? []].flat();
  return where.length === 0 ? scenario : `${scenario} (${where.join(' ')})`;
}
