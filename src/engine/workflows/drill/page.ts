import { SNAPSHOT_REHEARSAL } from '../../model/drill-names.ts';
import type { DrillObjective, DrillRecord, FollowUp } from '../../model/drill-record.ts';
import type { ReportPage, ReportTile } from '../../model/report-page.ts';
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
import { listFacts, plainTile } from '../../report/parts.ts';

const VERDICTS = { pass: 'PASS', fail: 'FAIL', 'could-not-run': 'COULD NOT RUN' } as const;
const TILE_TITLES: Partial<Record<DrillObjective['name'], string>> = {
  rtoMs: RTO_TITLE,
  rpoMs: RPO_TITLE,
  rpoLost: 'Lost writes (RPO)',
  replicaLag: 'Entries behind at the end',
};
const DAY_MS = 86_400_000;
const SHOWN_RUNS = 8;
const SHOWN_QUARTERS = 6;

/** Builds the report of a drill. Earlier drills supply the changes, the trend and the history of the follow-ups. */
export function pageOfDrill(record: DrillRecord, past: readonly DrillRecord[]): ReportPage {
  const earlier = past
    .filter((drill) => drill.drillId !== record.drillId && drill.startedAt < record.startedAt)
    .sort((a, b) => a.startedAt.localeCompare(b.startedAt));
  const before = earlier.findLast((drill) => isSameDrill(drill, record)) ?? null;
  const title = record.title || record.scenario;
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
      engine: `${record.engine}, ${describeSize(record)}`,
      [record.backup === undefined ? 'cluster' : 'label']: record.cluster?.id,
      'run by': record.provenance.find(({ name }) => name === 'initiator')?.value,
      seed: record.seed || null,
    }),
    failure: describeFailure(record),
    tiles: buildTiles(record, before),
    statement: record.statement,
    measures: record.backup === undefined ? describeMeasures(record) : [],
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
    source: record.backup === undefined ? { name: 'Drill file', text: record.drillFile } : null,
    controls: record.controls,
  };
}

function describeSize({ nodes, cluster, backup }: DrillRecord): string {
  return cluster === null || backup !== undefined
    ? `${counted(nodes, 'process', 'processes')} on one machine`
    : `your own ${counted(nodes, 'member')}`;
}

/** Spells out the two figures that a recovery plan promises. */
function describeMeasures({ verdict, rtoMs, rpoMs, rpo, objectives, timeline }: DrillRecord): ReportPage['facts'] {
  if (verdict === 'could-not-run') return [];
  const limit = (name: DrillObjective['name']): string | null => {
    const found = objectives.find((objective) => objective.name === name);
    return found === undefined ? null : objectiveValue(name, found.limit);
  };
  const against = (name: DrillObjective['name'], title: string, unit = ''): string =>
    limit(name) === null ? `No ${title} was set.` : `The ${title} is ${limit(name)}${unit}.`;
  const rto = objectives.find(({ name }) => name === 'rtoMs');
  const between = rto === undefined ? '' : ` (${rto.from} → ${rto.to})`;
  const time = rtoMs === null ? 'Not measured.' : `Service was back after ${objectiveValue('rtoMs', rtoMs)}${between}.`;
  const loss =
    rpo.lost === null
      ? 'Not measured.'
      : `${rpo.lost === 0 ? 'None' : rpo.lost} of ${counted(rpo.acknowledged, 'acknowledged write')} ${rpo.lost > 1 ? 'were' : 'was'} lost.`;
  const span = rpoMs ? ` The loss covers the last ${objectiveValue('rpoMs', rpoMs)} before the disaster.` : '';
  const point = 'recovery point objective (RPO)';
  const allowed = limit('rpoMs') === null ? against('rpoLost', point, ' lost writes') : against('rpoMs', point);
  const began =
    rtoMs === null
      ? ''
      : `The first fault was at ${showTime(Date.parse(timeline.zeroAt) + (timeline.ticks.find(({ kind }) => kind === 'fault')?.atMs ?? 0))}. `;
  return [
    { name: RTO_TITLE, value: `${began}${time} ${against('rtoMs', 'recovery time objective (RTO)')}` },
    { name: RPO_TITLE, value: `${loss}${span} ${allowed}` },
  ];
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
      ratio: limit === null || measured === null ? null : limit > 0 ? measured / limit : ratioToZeroLimit,
      ok: objective?.ok ?? null,
      change: measured === null || last === null ? null : changeWords(name, measured, last),
    };
  };
  if (record.backup !== undefined) return [tile('rtoMs', (run) => run.rtoMs), ...backupTiles(record, record.backup)];
  return [
    tile('rtoMs', (run) => run.rtoMs),
    tile('rpoLost', (run) => run.rpo.lost),
    // A drill that measures the loss in time has no election.
    record.objectives.some(({ name }) => name === 'rpoMs')
      ? tile('rpoMs', (run) => run.rpoMs ?? null)
      : tile('electionMs', (run) => run.electionMs),
    tile('replicaLag', (run) => run.replicaLag),
  ];
}

/** The age of the snapshot is how much a restore at that moment would have lost. */
function backupTiles({ startedAt, checks }: DrillRecord, backup: NonNullable<DrillRecord['backup']>): ReportTile[] {
  const ageMs = Date.parse(startedAt) - Date.parse(backup.takenAt ?? '');
  return Object.entries({
    'Age of the snapshot': ageMs >= 0 ? showDuration(ageMs) : NOT_MEASURED,
    'Size of the snapshot': showSize(backup.bytes),
    'Checks passed': `${checks.filter(({ ok }) => ok === true).length} of ${checks.length}`,
  }).map(([name, measured]) => plainTile(name, measured, null));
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
    formatQuarter(new Date(Date.UTC(year, month - 1 - 3 * (SHOWN_QUARTERS - 1 - at))).toISOString()),
  );
  // The last run of a quarter counts, so a failure that was fixed and drilled again shows as a pass.
  const cells = new Map(
    runs.map((run) => {
      const cell = { scenario: drillName(run), quarter: formatQuarter(run.startedAt), verdict: run.verdict };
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
        limitMs: run.objectives.find(({ name }) => name === 'rtoMs')?.limit ?? null,
        verdict: run.verdict,
      })),
    scenarios: [...new Set([drillName(record), ...runs.map(drillName).sort()])],
    quarters,
    cells: [...cells.values()].filter((cell) => quarters.includes(cell.quarter)),
  };
}

type DrilledOn = Pick<DrillRecord, 'scenario' | 'engine' | 'nodes' | 'cluster'>;

/** Runs are comparable only if they have the same scenario, product, size and cluster. */
export function isSameDrill(a: DrilledOn, b: DrilledOn): boolean {
  return a.scenario === b.scenario && a.engine === b.engine && a.nodes === b.nodes && a.cluster?.id === b.cluster?.id;
}

/** For example `quorum-loss-3`, `quorum-loss-3 (etcd)`, or `failover (etcd 51ae4641)` on the operator's cluster. */
export function drillName({ scenario, engine, cluster }: Omit<DrilledOn, 'nodes'>): string {
  const id = scenario === SNAPSHOT_REHEARSAL ? cluster?.id : cluster?.id.slice(0, 8);
  const where = [engine === DEFAULT_KIND && id === undefined ? [] : engine, id ?? []].flat();
  return where.length === 0 ? scenario : `${scenario} (${where.join(' ')})`;
}

function formatQuarter(rfc3339: string): string {
  return `${rfc3339.slice(0, 4)} Q${Math.ceil(Number(rfc3339.slice(5, 7)) / 3)}`;
}
