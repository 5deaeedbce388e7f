// Judges a restore drill, and builds its record.
import { hash } from 'node:crypto';
import os from 'node:os';
import { OWN_CHECK_PREFIX, RESTORE_DRILL } from '../../../model/drill-names.ts';
import type { DrillObjective, DrillRecord, DrillRestore, FollowUp, ReportHost } from '../../../model/drill-record.ts';
import { asSentence, counted, showDuration, showList, showSize, showTime } from '../../../model/measure-words.ts';
import { hideSecretsIn } from '../../../model/secrets.ts';
import { operatorName } from '../../../operations/steps/operator.ts';
import { listFacts } from '../../../report/parts.ts';
import { describeObjectives } from '../../../report/words.ts';
import { carryFollowUps, decideVerdict } from '../record.ts';
import { buildTimeline, type Recorder } from '../timeline.ts';
import { listLimits, type RestoreRequest } from './request.ts';
import { RESTORE_TITLE } from './scenario.ts';

/** What an attempt has learnt. */
interface Observed {
  readonly drillId: string;
  readonly hosts: ReportHost[];
  readonly recorder: Recorder;
  readonly restore: DrillRestore;
  readonly product: string;
  readonly notTested: readonly string[];
  readonly passedAtMs: number | null;
}

/** Why the drill did not run to its end. */
export interface Failure {
  readonly verdict: 'fail' | 'could-not-run';
  readonly problem: string;
}

interface Ending {
  readonly rpoMs: number | null;
  readonly failure: Failure | null;
  readonly lastFollowUps: readonly FollowUp[];
}

export function buildRestoreRecord(observed: Observed, request: RestoreRequest, ending: Ending): DrillRecord {
  const { drillId, recorder, restore, hosts, passedAtMs } = observed;
  const { file, text } = request.source;
  const { failure, rpoMs } = ending;
  const endMs = recorder.nowMs();
  const rtoMs = passedAtMs === null ? null : Math.round(passedAtMs);
  const objectives = failure?.verdict === 'could-not-run' ? [] : judgeObjectives(request, { rtoMs, rpoMs });
  const { verdict, problem } = failure ?? decideVerdict(recorder.checks, objectives);
  const judged = { verdict, problem };
  const record: DrillRecord = {
    drillId,
    scenario: RESTORE_DRILL,
    engine: observed.product,
    seed: file.seed ?? '',
    ...judged,
    rtoMs,
    ...(rpoMs !== null && { rpoMs }),
    rpo: { acknowledged: 0, lost: null, duplicated: null },
    objectives,
    phases: recorder.phases.map(({ name, fromMs, toMs, ok }) => ({
      name,
      startedAt: new Date(recorder.startedAt.getTime() + fromMs).toISOString(),
      durationMs: Math.round((toMs ?? endMs) - fromMs),
      ok,
    })),
    checks: recorder.checks,
    followUps: carryFollowUps(file, ending.lastFollowUps),
    version: 1,
    tool: request.tool,
    startedAt: recorder.startedAt.toISOString(),
    durationMs: Math.round(endMs),
    title: file.title ?? RESTORE_TITLE,
    service: file.service,
    environment: file.environment,
    nodes: Math.max(1, hosts.length),
    // The files of one directory are the backups of one cluster, whose drills can be compared.
    cluster: { id: request.repo ?? restore.source.replace(/[^/:]*$/, '*'), command: request.command },
    restore,
    ...(restore.point !== 'latest' && { isChosenPoint: true }),
    electionMs: null,
    ...(hosts.length > 0 && { hosts }),
    ...(recorder.events.length > 0 && { events: recorder.events.toSorted((a, b) => a.at.localeCompare(b.at)) }),
    failureRatePercent: null,
    replicaLag: null,
    statement: writeStatement(observed, { ...judged, objectives, rtoMs, ...(rpoMs !== null && { rpoMs }) }),
    timeline: { ...buildTimeline(recorder, [], endMs), writes: [] },
    steps: [],
    decision: [],
    drillFile: text,
    provenance: listFacts({
      tool: `raft-inspector ${request.tool}`,
      command: request.command,
      host: `${os.hostname()}, ${os.type()} ${os.release()} ${os.arch()}`,
      initiator: operatorName(),
    }),
    artefacts: [{ name: 'drill.yaml', sha256: hash('sha256', text) }],
    controls: file.controls,
  };
  // The drill file has to match its hash.
  return { ...hideSecretsIn(record), drillFile: text };
}

const POINTS = {
  rtoMs: { from: 'the download begins', to: 'the checks have passed', clock: 'monotonic clock of the drill process' },
  rpoMs: {
    from: 'the last moment that the backup is proven to cover',
    to: 'the download begins',
    clock: 'clocks of the machine that made the backup, and of this one',
  },
} as const;

function judgeObjectives(request: RestoreRequest, measured: Record<keyof typeof POINTS, number | null>) {
  return listLimits(request).map((limit): DrillObjective => {
    const value = measured[limit.name];
    return { ...limit, ...POINTS[limit.name], measured: value, ok: value !== null && value <= limit.limit };
  });
}

type Judged = Pick<DrillRecord, 'verdict' | 'problem' | 'objectives' | 'rtoMs' | 'rpoMs'>;

/** The five sentences of a report: what was broken, done, proven and not tested, and whether the objectives held. */
function writeStatement({ restore, recorder, notTested }: Observed, judged: Judged): string[] {
  const own = recorder.checks.filter(({ name }) => name.startsWith(OWN_CHECK_PREFIX));
  const isProven = judged.rtoMs !== null && !recorder.checks.some(({ ok }) => ok === false);
  const checked = own.length === 0 ? '' : `, and ${counted(own.length, 'check')} of your own passed against it`;
  const gaps = [
    ...notTested,
    ...(own.length === 0 && isProven ? ['No application was tested, because no check was given.'] : []),
    ...(restore.point === 'latest' ? [] : ['The newest state was not restored, so the RPO rests on the listing.']),
    'The time to notice a disaster, to get the machines and keys, and to redirect the clients is not included.',
  ];
  return [
    `Nothing was broken. The drill assumes that ${restore.source} is all that is left of the cluster.`,
    describeWork(restore),
    isProven
      ? `The copy served${checked}.`
      : asSentence(`it is not proven that the cluster can be restored: ${judged.problem}`),
    gaps.join(' '),
    describeFigures(judged),
  ];
}

function describeWork({ snapshot, reached, place, cleanUp }: DrillRestore): string {
  if (snapshot === null) return 'The backup could not be opened.';
  const taken = snapshot.takenAt === null ? '' : `, taken at ${showTime(snapshot.takenAt)}`;
  const log = reached?.replayed ? ` and ${counted(reached.replayed, 'entry', 'entries')} of the log after it` : '';
  const where = place.kind === 'local' ? 'one server on this machine' : showList(place.names);
  const restored = `The drill used a snapshot (${showSize(snapshot.bytes)}${taken})${log} for a restore onto ${where}.`;
  return `${restored} ${asSentence(cleanUp.detail)}`;
}

function describeFigures({ objectives, rtoMs, rpoMs }: Judged): string {
  if (rtoMs === null) return 'No recovery time was measured.';
  const loss = rpoMs === undefined ? '' : ` A disaster would have lost the last ${showDuration(rpoMs)} at most.`;
  return `The recovery took ${showDuration(rtoMs)}.${loss} ${describeObjectives(objectives)}`;
}
